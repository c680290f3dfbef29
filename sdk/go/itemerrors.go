package flowfabric

// This file assigns the error of a batch function to the items of the batch.

import (
	"cmp"
	"errors"
)

// splitBatchError merges the ItemErrors that err wraps. It returns nil if the whole batch has failed, which includes an
// error that belongs to no item, such as that of a commit.
func splitBatchError(err error, size int) ItemErrors {
	merged := make(ItemErrors, size)
	if merged.collect(err, nil) != nil {
		return nil
	}
	return merged
}

// collect adds the ItemErrors in err, and returns the first error that belongs to no item.
func (e ItemErrors) collect(err error, advice *retryAdvice) (other error) {
	var items ItemErrors
	if !errors.As(err, &items) {
		return err
	}
	switch wrapper := err.(type) {
	case ItemErrors:
	case *retryAdvice:
		return e.collect(wrapper.error, cmp.Or(advice, wrapper))
	case interface{ Unwrap() error }:
		return e.collect(wrapper.Unwrap(), advice)
	case interface{ Unwrap() []error }:
		for _, inner := range wrapper.Unwrap() {
			other = cmp.Or(other, e.collect(inner, advice))
		}
		return other
	}
	if len(items) != len(e) {
		return items.orNil()
	}
	for i, item := range items {
		if item != nil && advice != nil && !errors.As(item, new(*retryAdvice)) {
			item = &retryAdvice{item, advice.isFinal, advice.delay}
		}
		e[i] = cmp.Or(e[i], item)
	}
	return nil
}
