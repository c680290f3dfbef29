package integration

import (
	"context"
	"testing"
	"time"

	"flowfabric"
	"flowfabric/flowfabrictest"
	"flowfabric/otelflowfabric"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
)

func TestTracing(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	provider := trace.NewTracerProvider(trace.WithSpanProcessor(recorder))
	config := flowfabric.Config{Middleware: []flowfabric.Middleware{otelflowfabric.Middleware(provider)}}
	task := flowfabric.NewJob("order", nil, func(ctx context.Context, _ int) error {
		check(flowfabric.Do(ctx, "charge", func(ctx context.Context) error {
			_, span := provider.Tracer("app").Start(ctx, "query")
			span.End()
			return nil
		}))
		check(flowfabric.Sleep(ctx, "nap", time.Hour))
		return flowfabric.Do(ctx, "ship", func(context.Context) error { panic("boom") })
	})
	env := flowfabrictest.NewWithConfig(t, flowfabrictest.Config{Client: config, Worker: workerFor(task)})
	ctx, request := provider.Tracer("app").Start(t.Context(), "request")
	must(task.Submit(ctx, env.Client, 0, nil))
	env.Advance(time.Hour)
	eventually(t, "five spans", func() bool { return len(recorder.Ended()) == 5 })

	spans := recorder.Started()
	var names []string
	for i, span := range spans {
		names = append(names, span.Name())
		equal(t, span.Status().Code == codes.Error, i >= 4)
		if i == 0 || i == 4 {
			equal(t, span.Parent().IsValid(), false)
		} else {
			equal(t, span.Parent().SpanID(), spans[i-1].SpanContext().SpanID())
		}
	}
	equal(t, names, []string{"request", "task order", "step charge", "query", "task order", "step ship"})
	equal(t, spans[4].Links()[0].SpanContext.SpanID(), request.SpanContext().SpanID())
}
