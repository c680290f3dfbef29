{{/* Takes a worker and its grace period. A worker that misses --grace or SIGTERM repeats steps in each rollout. */}}
{{- define "flowfabric.workerArgs" -}}
{{- $worker := first . -}}
{{- $args := $worker.args | default list -}}
{{- if or $args (not (hasKey $worker "args")) -}}
  {{- $line := concat $worker.command $args | join " " -}}
  {{- if regexMatch `^(\S*/)?(npm|npx|(ba|da|a)?sh -[a-z]*c) ` $line -}}
    {{- fail (printf "The worker command %q may not pass on SIGTERM and --grace. Start the worker directly, as with node_modules/.bin/flowfabric. If your command handles both, set args: []." $line) -}}
  {{- else if regexMatch ` --grace[ =]` $line -}}
    {{- fail (printf "The worker command %q has --grace. Set graceSeconds instead, which also sets the pod's termination period." $line) -}}
  {{- end -}}
  {{- $args = append $args (printf "--grace=%ds" (last .)) -}}
{{- end -}}
{{ toJson $args }}
{{- end -}}

{{- define "flowfabric.workerPod" -}}
{{- $worker := last . -}}
{{- $grace := dig "graceSeconds" 30 $worker | int -}}
{{- $env := dict "FF_URL" (printf "http://%s:9090" (include "flowfabric.name" (first .))) "FF_WORKER_HEALTH_ADDR" ":9091" -}}
terminationGracePeriodSeconds: {{ add $grace 15 }} # the worker releases its remaining runs after the grace period
containers:
  - name: worker
    image: {{ quote $worker.image }}
    command: {{ toJson $worker.command }}
    args: {{ include "flowfabric.workerArgs" (list $worker $grace) }}
    env: {{ include "flowfabric.env" (list $env $worker.env) }}
    envFrom: {{ $worker.envFrom | default list | toJson }}
    ports: [{name: http, containerPort: 9091}]
    resources: {{ $worker.resources | default dict | toJson }}
    securityContext: {{ include "flowfabric.containerSecurity" false }}
    volumeMounts: {{ $worker.volumeMounts | default list | toJson }}
    {{- if dig "probes" true $worker }}
    {{- include "flowfabric.probes" . | nindent 4 }}
    {{- end }}
{{- end -}}

{{- range $key, $worker := .Values.workers }}
{{- $name := printf "%s-%s" (include "flowfabric.name" $) $key }}
{{- $labels := include "flowfabric.labels" (list $ (printf "worker-%s" $key)) }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  {{- if not $worker.autoscaling }}
  replicas: {{ dig "replicas" 1 $worker }}
  {{- end }}
  minReadySeconds: {{ dig "minReadySeconds" 20 $worker }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 25%}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata: {{- include "flowfabric.podMetadata" (list $ $labels $worker) | nindent 6 }}
    spec: {{- include "flowfabric.podSpec" (list $ (include "flowfabric.workerPod" (list $ $worker)) $worker.podSpec) | nindent 6 }}
{{- with $worker.autoscaling }}
{{- if gt (int .min) (int .max) }}
  {{- fail (printf "workers.%s.autoscaling.min is %d, but must be at most max, which is %d." $key (int .min) (int .max)) }}
{{- end }}
{{- /* One Prometheus may scrape several releases, and only the chart's ServiceMonitor has a known job label. */}}
{{- $job := ternary (printf "job=%q" (include "flowfabric.prometheusJob" $)) `job!=""` $.Values.monitoring.enabled }}
---
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  scaleTargetRef:
    name: {{ $name }}
  minReplicaCount: {{ .min | default 0 }}
  maxReplicaCount: {{ .max }}
  pollingInterval: 15
  cooldownPeriod: 300
  triggers:
    - type: prometheus
      metadata:
        serverAddress: {{ required "Set monitoring.prometheusUrl, which autoscaling needs." $.Values.monitoring.prometheusUrl | quote }}
        # Every server reports the whole store. The last line returns 0 for a queue that has no series.
        query: >-
          sum(max by (state) (ff_queue_runs{ {{- $job }}, queue={{ quote .queue }}, state=~"waiting|active"}))
          - (max(ff_queue_paused_runs{ {{- $job }}, queue={{ quote .queue }}}) or vector(0))
          or 0 * max(ff_queue_runs{ {{- $job }}})
        threshold: {{ quote .slots }}
        ignoreNullValues: "false" # without metrics, report an error instead of scaling to zero
{{- end }}
{{- end }}
