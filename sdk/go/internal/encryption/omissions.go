package main

import (
	"context"
	"errors"
	"math"

	ff "flowfabric"
)

type invoice struct {
	Cents  int     `json:"cents"`
	Growth float64 `json:"growth"`
}

type invoiceRequest struct {
	Writer string `json:"writer,omitempty"`
	Shape  string `json:"shape"`
}

// omissionTasks write and read results that JSON can't hold.
func omissionTasks(client *ff.Client) []ff.AnyTask {
	write := ff.NewTask("write_go", nil, func(_ context.Context, in invoiceRequest) (any, error) {
		shapes := map[string]any{"valid": []invoice{{4200, 2}}, "part": []invoice{{4200, math.NaN()}}, "whole": math.NaN()}
		return shapes[in.Shape], nil
	})
	read := ff.NewTask("read_go", nil, func(ctx context.Context, in invoiceRequest) ([]any, error) {
		writer, request := ff.Remote[invoiceRequest, []invoice](in.Writer), invoiceRequest{Shape: in.Shape}
		ofChild := growthOf(writer.RunChild(ctx, "child", request))
		return []any{ofChild, growthOf(writer.Run(context.Background(), client, request, nil))}, nil
	})
	return []ff.AnyTask{write, read}
}

func growthOf(invoices []invoice, err error) any {
	switch {
	case errors.As(err, new(*ff.StepError)):
		return "StepFailed"
	case errors.Is(err, ff.ErrInvalid):
		return "BadValue"
	case err != nil:
		return err.Error()
	}
	return invoices[0].Growth
}
