{{- define "flowfabric.schemaPod" -}}
{{- $values := .root.Values -}}
{{- $secret := $values.schema.existingSecret | default $values.store.existingSecret -}}
{{- $env := dict "FF_STORE_URL" (dict "secretKeyRef" (dict "name" $secret "key" "FF_STORE_URL")) -}}
restartPolicy: Never
containers:
  - name: schema
    image: {{ include "flowfabric.image" .root }}
    command: {{ .command }}
    env: {{ include "flowfabric.env" (list $env $values.server.env) }}
    envFrom: {{ $values.server.envFrom | default list | toJson }}
    resources: {{ toJson $values.server.resources }}
    securityContext: {{ include "flowfabric.containerSecurity" true }}
    volumeMounts: {{ toJson $values.server.volumeMounts }}
{{- end -}}

{{- define "flowfabric.schemaJob" -}}
{{- $labels := include "flowfabric.labels" (list .root .name) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "flowfabric.name" .root }}-{{ .name }}
  labels: {{- $labels | nindent 4 }}
  annotations:
    helm.sh/hook: {{ .hook }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 4 # the retries outlast an old server's termination period
  template:
    metadata: {{- include "flowfabric.podMetadata" (list .root $labels dict) | nindent 6 }}
    spec: {{- include "flowfabric.podSpec" (list .root (include "flowfabric.schemaPod" .) .root.Values.server.podSpec) | nindent 6 }}
{{- end -}}

{{- if .Values.schema.job }}
---
{{ include "flowfabric.schemaJob" (dict "root" . "name" "schema" "hook" "pre-install,pre-upgrade" "command" "[ff, schema]") }}
{{- end }}
{{- if .Values.schema.raise }}
---
{{ include "flowfabric.schemaJob" (dict "root" . "name" "raise" "hook" "post-upgrade" "command" "[ff, schema, upgrade]") }}
{{- end }}
