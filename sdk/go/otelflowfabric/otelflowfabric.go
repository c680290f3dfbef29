// Package otelflowfabric traces FlowFabric tasks and steps with OpenTelemetry.
package otelflowfabric

import (
	"context"

	"flowfabric"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Middleware creates a span for each invocation and each attempt of a step. Add it to the clients that submit runs and
// to those that run workers. For the global provider, pass otel.GetTracerProvider().
//
// An invocation continues the trace of its submitter. After a sleep, a signal wait or a manual retry, and for a batch
// with several submitters, it starts a new trace that links to them. A suspension is not an error.
func Middleware(provider trace.TracerProvider) flowfabric.Middleware {
	tracer := provider.Tracer("flowfabric", trace.WithInstrumentationVersion(flowfabric.Version))
	return func(ctx context.Context, activity *flowfabric.Activity, next func(context.Context) error) error {
		if activity.Kind == flowfabric.ActivitySubmit {
			carrier := propagation.MapCarrier{}
			if (propagation.TraceContext{}).Inject(ctx, carrier); carrier["traceparent"] != "" {
				activity.TraceParents = []string{carrier["traceparent"]}
			}
			return next(ctx)
		}
		ctx, span := startSpan(ctx, tracer, activity)
		defer span.End()
		err := next(ctx)
		if err != nil {
			span.RecordError(err)
			span.SetStatus(codes.Error, err.Error())
		}
		if activity.Outcome != "" && activity.Outcome != flowfabric.OutcomeCompleted {
			span.SetAttributes(attribute.String("flowfabric.outcome", string(activity.Outcome)))
		}
		return err
	}
}

func startSpan(ctx context.Context, tracer trace.Tracer, activity *flowfabric.Activity) (context.Context, trace.Span) {
	attributes := []attribute.KeyValue{
		attribute.String("flowfabric.task", activity.Task),
		attribute.String("flowfabric.run_id", activity.RunID),
	}
	if activity.Attempt > 0 {
		attributes = append(attributes, attribute.Int("flowfabric.attempt", activity.Attempt))
	}
	if activity.StepKey != "" {
		attributes = append(attributes, attribute.String("flowfabric.step_key", activity.StepKey))
	}
	options := []trace.SpanStartOption{trace.WithAttributes(attributes...)}
	if activity.Kind == flowfabric.ActivityStep {
		return tracer.Start(ctx, "step "+activity.Step, options...)
	}
	var submitters []trace.Link
	for _, parent := range activity.TraceParents {
		remote := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{"traceparent": parent})
		submitters = append(submitters, trace.LinkFromContext(remote))
	}
	if len(submitters) == 1 && !activity.FollowsWait {
		ctx = trace.ContextWithRemoteSpanContext(ctx, submitters[0].SpanContext)
	} else {
		options = append(options, trace.WithNewRoot(), trace.WithLinks(submitters...))
	}
	return tracer.Start(ctx, "task "+activity.Task, append(options, trace.WithSpanKind(trace.SpanKindConsumer))...)
}
