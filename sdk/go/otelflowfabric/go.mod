module flowfabric/otelflowfabric

go 1.24

require (
	flowfabric v0.0.0
	go.opentelemetry.io/otel v1.38.0
	go.opentelemetry.io/otel/trace v1.38.0
)

replace flowfabric => ../
