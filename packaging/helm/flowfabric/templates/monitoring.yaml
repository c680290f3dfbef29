{{/* Takes the root context, and returns the alert rules with the changes in monitoring.rules. */}}
{{- define "flowfabric.rules" -}}
{{- $spec := .Files.Get "files/alerts.yaml" | fromYaml -}}
{{- $changes := ternary .Values.monitoring.rules dict (kindIs "map" .Values.monitoring.rules) -}}
{{- $unknown := keys $changes -}}
{{- range $group := $spec.groups -}}
  {{- $rules := list -}}
  {{- range $rule := $group.rules -}}
    {{- $change := dig ($rule.alert | default "") true $changes -}}
    {{- $unknown = without $unknown $rule.alert -}}
    {{- if kindIs "map" $change }}{{ $rules = append $rules (mergeOverwrite $rule $change) }}
    {{- else if $change }}{{ $rules = append $rules $rule }}{{ end -}}
  {{- end -}}
  {{- $_ := set $group "rules" $rules -}}
{{- end -}}
{{- if $unknown }}{{ fail (printf "monitoring.rules has %s, but files/alerts.yaml has no such alert." (first $unknown)) }}{{ end -}}
{{ toYaml $spec }}
{{- end -}}

{{- if .Values.monitoring.enabled }}
{{- $name := include "flowfabric.name" . }}
{{- $secret := required "/metrics needs a token. Set monitoring.existingSecret to a Secret whose key FF_API_TOKEN has the scope read." .Values.monitoring.existingSecret }}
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
      authorization:
        credentials: {name: {{ quote $secret }}, key: FF_API_TOKEN}
{{- if ne (toJson .Values.monitoring.rules) "false" }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec: {{- include "flowfabric.rules" . | nindent 2 }}
{{- end }}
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
