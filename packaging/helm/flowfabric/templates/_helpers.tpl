{{/* The name of the Service, and the prefix of all other names. A Job's name must fit in 63 characters. */}}
{{- define "flowfabric.name" -}}
{{- $name := ternary .Release.Name (printf "%s-flowfabric" .Release.Name) (contains "flowfabric" .Release.Name) -}}
{{- $name | trunc 56 | trimSuffix "-" -}}
{{- end }}

{{- define "flowfabric.image" -}}
{{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
{{- end }}

{{- define "flowfabric.prometheusJob" -}}
{{ .Release.Namespace }}/{{ include "flowfabric.name" . }}
{{- end }}

{{/* Takes the root context and a component. Selectors use these labels, so they must never change. */}}
{{- define "flowfabric.labels" -}}
app.kubernetes.io/name: flowfabric
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* Takes the root context, the chart's fields of a pod, and the user's podSpec. Volumes are appended. */}}
{{- define "flowfabric.podSpec" -}}
{{- $spec := merge (fromYaml (index . 1)) (include "flowfabric.podDefaults" (first .) | fromYaml) -}}
{{- range $field, $value := last . -}}
  {{- if eq $field "volumes" -}}
    {{- $value = concat (get $spec $field | default list) $value -}}
  {{- else if eq $field "containers" -}}
    {{- fail "podSpec.containers would replace the chart's container. Add a sidecar to podSpec.initContainers, with restartPolicy: Always." -}}
  {{- end -}}
  {{- $_ := set $spec $field $value -}}
{{- end -}}
{{ toYaml $spec }}
{{- end }}

{{- define "flowfabric.podDefaults" -}}
enableServiceLinks: false # a Service named ff would set FF_PORT
automountServiceAccountToken: false
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
{{- $context := dict "runAsNonRoot" true "runAsUser" 999 "runAsGroup" 999 "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := .Values.podSecurityContext }}{{ $_ := set $context $field $value }}{{ end }}
securityContext: {{ toJson $context }}
{{- end }}

{{/* Takes the root context, the labels of the selector, and the component's values. The selector's labels win. */}}
{{- define "flowfabric.podMetadata" -}}
{{- $all := (first .).Values -}}
{{- $own := last . -}}
labels: {{ merge (fromYaml (index . 1)) ($own.podLabels | default dict) ($all.podLabels | default dict) | toJson }}
annotations: {{ merge dict ($own.podAnnotations | default dict) ($all.podAnnotations | default dict) | toJson }}
{{- end }}

{{/* Takes whether the root file system is read-only. */}}
{{- define "flowfabric.containerSecurity" -}}
{allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}, readOnlyRootFilesystem: {{ . }}}
{{- end }}

{{/* Takes the chart's variables, and the user's, which replace them. */}}
{{- define "flowfabric.env" -}}
{{- $variables := first . -}}
{{- range $name, $value := last . }}{{ $_ := set $variables $name $value }}{{ end -}}
{{- $entries := list -}}
{{- range $name, $value := $variables -}}
  {{- $entries = append $entries (dict "name" $name (ternary "valueFrom" "value" (kindIs "map" $value)) $value) -}}
{{- end -}}
{{ toJson $entries }}
{{- end }}

{{/* The port can stay closed for a while, as a server opens its store or a worker imports its app. */}}
{{- define "flowfabric.probes" -}}
startupProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 150}
livenessProbe: {httpGet: {path: /healthz, port: http}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
# After a database outage, workers have at most 30 seconds to reach a server through the Service.
readinessProbe: {httpGet: {path: /readyz, port: http}, periodSeconds: 1, timeoutSeconds: 3, failureThreshold: 6}
{{- end }}
