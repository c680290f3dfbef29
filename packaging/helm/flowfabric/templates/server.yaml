{{/* Is empty unless the user mounts a volume at /tmp. */}}
{{- define "flowfabric.serverMountsTmp" -}}
{{- range .Values.server.volumeMounts }}{{ if eq (clean .mountPath) "/tmp" }}true{{ end }}{{ end -}}
{{- end -}}

{{/* The Cluster Autoscaler doesn't remove a node whose pods have an emptyDir, unless this annotation lists the volume. */}}
{{- define "flowfabric.serverMetadata" -}}
{{- $metadata := include "flowfabric.podMetadata" (list . (include "flowfabric.labels" (list . "server")) .Values.server) | fromYaml -}}
{{- if not (include "flowfabric.serverMountsTmp" .) -}}
  {{- $key := "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes" -}}
  {{- $_ := set $metadata.annotations $key (list (get $metadata.annotations $key) "flowfabric-tmp" | compact | join ",") -}}
{{- end -}}
{{ toYaml $metadata }}
{{- end -}}

{{- define "flowfabric.serverPod" -}}
{{- $store := required "Set store.existingSecret to a Secret that has the key FF_STORE_URL." .Values.store.existingSecret -}}
{{- $access := required "Set access.existingSecret to a Secret that has the key access.json." .Values.access.existingSecret -}}
{{- $env := dict "FF_LISTEN_ADDR" "0.0.0.0:9090" "FF_ACCESS_FILE" "/etc/flowfabric/access/access.json" -}}
{{- $_ := set $env "FF_STORE_URL" (dict "secretKeyRef" (dict "name" $store "key" "FF_STORE_URL")) -}}
{{- $needsTmp := not (include "flowfabric.serverMountsTmp" .) -}}
terminationGracePeriodSeconds: 60
topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "flowfabric.labels" (list . "server") | nindent 8 }}
volumes:
  - {name: access, secret: {secretName: {{ quote $access }}}}
  {{- if $needsTmp }}
  - {name: flowfabric-tmp, emptyDir: {}} # for the search index
  {{- end }}
containers:
  - name: server
    image: {{ include "flowfabric.image" . }}
    command: [ff-server]
    # Nodes and ingress controllers keep sending new connections until they learn that the pod is terminating.
    lifecycle: {preStop: {exec: {command: [sleep, "10"]}}}
    env: {{ include "flowfabric.env" (list $env .Values.server.env) }}
    envFrom: {{ .Values.server.envFrom | default list | toJson }}
    ports: [{name: http, containerPort: 9090}]
    resources: {{ toJson .Values.server.resources }}
    securityContext: {{ include "flowfabric.containerSecurity" true }}
    volumeMounts:
      - {name: access, mountPath: /etc/flowfabric/access, readOnly: true} # with a subPath, it would never be updated
      {{- if $needsTmp }}
      - {name: flowfabric-tmp, mountPath: /tmp}
      {{- end }}
      {{- range .Values.server.volumeMounts }}
      - {{ toJson . }}
      {{- end }}
    {{- include "flowfabric.probes" . | nindent 4 }}
{{- end -}}

{{- $name := include "flowfabric.name" . -}}
{{- $labels := include "flowfabric.labels" (list . "server") -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  replicas: {{ .Values.server.replicas }}
  strategy:
    rollingUpdate: {maxUnavailable: 0, maxSurge: 1}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata: {{- include "flowfabric.serverMetadata" . | nindent 6 }}
    spec: {{- include "flowfabric.podSpec" (list . (include "flowfabric.serverPod" .) .Values.server.podSpec) | nindent 6 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports: [{name: http, port: 9090, targetPort: http}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  maxUnavailable: 1
  {{- if semverCompare ">=1.27-0" .Capabilities.KubeVersion.Version }}
  unhealthyPodEvictionPolicy: AlwaysAllow # otherwise a database outage would block the drain of a node
  {{- end }}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
