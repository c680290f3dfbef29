{{- if .Values.ingress.enabled }}
{{- $name := include "flowfabric.name" . }}
{{- $host := required "Set ingress.host to the server's public host name." .Values.ingress.host | quote }}
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $name }}
  labels: {{- include "flowfabric.labels" (list . "server") | nindent 4 }}
  annotations: {{- toYaml .Values.ingress.annotations | nindent 4 }}
spec:
  {{- with .Values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- if ne (toJson .Values.ingress.tls) "false" }}
  tls:
    - hosts: [{{ $host }}]
      {{- with .Values.ingress.tlsSecret }}
      secretName: {{ quote . }}
      {{- end }}
  {{- else if .Values.ingress.tlsSecret }}
  {{- fail "ingress.tlsSecret has no effect with ingress.tls=false. Remove one of them." }}
  {{- end }}
  rules:
    - host: {{ $host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: {name: {{ $name }}, port: {name: http}}
{{- end }}
