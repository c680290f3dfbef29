{{- if .Values.monitoring.enabled }}
{{- $name := include "flowfabric.name" . }}
{{- $labels := merge (include "flowfabric.labels" (list . "monitoring") | fromYaml) .Values.monitoring.labels | toYaml }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "flowfabric.labels" (list . "server") | nindent 6 }}
  endpoints:
    - port: http
      interval: 15s
      honorLabels: true # some metrics have their own label named namespace
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ include "flowfabric.prometheusJob" . }}}
      {{- with .Values.monitoring.existingSecret }}
      authorization:
        credentials: {name: {{ quote . }}, key: FF_API_TOKEN}
      {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec: {{- .Files.Get "files/alerts.yaml" | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  labels: {{- $labels | nindent 4 }}
    grafana_dashboard: "1"
data:
  flowfabric.json: | {{- .Files.Get "files/grafana-dashboard.json" | nindent 4 }}
{{- end }}
