package flowfabric_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"syscall"
	"testing"
	"time"

	ff "flowfabric"
	"flowfabric/flowfabrictest"
)

type codedError struct {
	Code       int
	Message    string
	Err, Other error
}

func (e *codedError) Error() string { return e.Message }

func (e *codedError) Is(target error) bool {
	other, ok := target.(*codedError)
	return ok && other.Code == e.Code
}

func TestSavedErrorBehavesLikeTheOriginal(t *testing.T) {
	original := errors.Join(&codedError{402, "declined", nil, io.EOF},
		&url.Error{Err: &net.DNSError{IsTimeout: true}}, &fs.PathError{Err: syscall.ENOENT})
	_, run := start(t, nil, func(context.Context) error { return original })
	for _, err := range []error{original, errorOf(run.Result(t.Context()))} {
		coded, request, path, network := new(codedError), new(url.Error), new(fs.PathError), net.Error(nil)
		equal(t, errors.As(err, &coded) && coded.Err == nil && coded.Other == io.EOF, true)
		equal(t, errors.As(err, &request) && request.Timeout() && !errors.Is(request, syscall.ENOENT), true)
		equal(t, errors.As(err, &path) && errors.Is(path, fs.ErrNotExist), true)
		equal(t, errors.As(err, &network) && network.Timeout(), true)
		equal(t, errors.Is(err, &codedError{Code: 402}), true)
		equal(t, errors.Is(err, &codedError{Code: 404}) || errors.Is(err, &fs.PathError{}), false)
	}
}

type hiddenCodeError struct {
	Code int `json:"-"`
}

func (e hiddenCodeError) Error() string { return fmt.Sprint("code ", e.Code) }

func (e hiddenCodeError) Is(target error) bool { return target == e }

func TestOmittedErrorFieldDoesNotMatchZero(t *testing.T) {
	_, run := start(t, nil, func(context.Context) error { return hiddenCodeError{2} })
	err := errorOf(run.Result(t.Context()))
	equal(t, errors.Is(err, hiddenCodeError{2}), true)
	equal(t, errors.Is(err, hiddenCodeError{0}), false)
}

func TestWrappedItemErrors(t *testing.T) {
	env := flowfabrictest.New(t)
	first, second := ff.ItemErrors{errDeclined, nil}, ff.ItemErrors{nil, errDeclined}
	for i, c := range []struct {
		err              error
		failed, retrying int
	}{
		{errors.Join(first, second), 0, 2},
		{errors.Join(ff.ItemErrors{nil, nil}, io.EOF), 0, 2},
		{ff.NonRetryable(first), 1, 0},
		{fmt.Errorf("flush: %w", first), 0, 1},
		{fmt.Errorf("%w: %w", io.EOF, first), 0, 2},
	} {
		options := ff.BatchOptions{Size: 2, Wait: time.Hour}
		task := ff.NewBatchTask(fmt.Sprint("batch", i), options, func(context.Context, []int) ([]int, error) { return nil, c.err })
		env.StartWorker(workerFor(task))
		runs, counts := must(task.SubmitMany(t.Context(), env.Client, make([]ff.Submission[int], 2))), map[ff.Status]int{}
		env.Advance(0)
		for _, run := range runs {
			counts[must(run.Describe(t.Context())).Status]++
		}
		equal(t, []int{counts[ff.StatusFailed], counts[ff.StatusRetrying]}, []int{c.failed, c.retrying})
	}
}
