package flowfabric

import (
	"runtime"
	"slices"
	"sync"
)

const (
	maxBatchItems = 1000
	maxBatchBytes = 2 << 20
)

type batchItem interface {
	// cost returns the item's share of maxBatchItems and of maxBatchBytes.
	cost() (items, bytes int)
}

// A batcher sends items in order, one request at a time. The items that arrive in the meantime share the next commit.
type batcher[T batchItem] struct {
	send func([]T)

	mu     sync.Mutex
	queue  []T
	isBusy bool
}

func (b *batcher[T]) add(items ...T) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.queue = append(b.queue, items...)
	if !b.isBusy {
		b.isBusy = true
		go b.flush()
	}
}

func (b *batcher[T]) flush() {
	growStack()
	for {
		// Let the goroutines that are ready to run join the batch.
		for before := -1; before != b.length() && before < maxBatchItems; runtime.Gosched() {
			before = b.length()
		}
		batch := b.takeBatch()
		if len(batch) == 0 {
			return
		}
		b.send(batch)
	}
}

func (b *batcher[T]) takeBatch() []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	count := 0
	for totalItems, totalBytes := 0, 0; count < len(b.queue); count++ {
		items, bytes := b.queue[count].cost()
		totalItems, totalBytes = totalItems+items, totalBytes+bytes
		if count > 0 && (totalItems > maxBatchItems || totalBytes > maxBatchBytes) {
			break
		}
	}
	batch := slices.Clone(b.queue[:count])
	clear(b.queue[:count])
	if b.queue, b.isBusy = b.queue[count:], count > 0; !b.isBusy {
		b.queue = nil
	}
	return batch
}

func (b *batcher[T]) takeAll() []T {
	b.mu.Lock()
	defer b.mu.Unlock()
	queue := b.queue
	b.queue = nil
	return queue
}

func (b *batcher[T]) length() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.queue)
}

func (b *batcher[T]) isIdle() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.isBusy
}
