# See doc/guides/kubernetes.md.

# The image of ff-server and ff. The tag defaults to the chart's version.
image:
  repository: flowfabric
  tag: ""
imagePullSecrets: []

# Labels and annotations of every pod, including those of the schema jobs.
podLabels: {}
podAnnotations: {}
# Adds or replaces fields of every pod's security context, such as {fsGroup: 1000}, and keeps the others.
podSecurityContext: {}

store:
  # Required. A Secret whose key FF_STORE_URL has the URL of PostgreSQL or Valkey.
  existingSecret: ""

access:
  # Required. A Secret whose key access.json has the access file.
  existingSecret: ""

server:
  replicas: 2
  # Each value is a string, or the content of a valueFrom, such as {secretKeyRef: {name: shop, key: token}}.
  env: {}
  # Secrets and ConfigMaps whose keys become variables, such as [{secretRef: {name: shop}}]. The chart's own variables
  # and env take precedence. The schema jobs use them too.
  envFrom: []
  resources:
    requests: {cpu: 250m, memory: 256Mi}
  podLabels: {}
  podAnnotations: {}
  # Adds or replaces whole fields of the pod's spec, such as nodeSelector. The schema jobs use it too.
  # A securityContext here replaces the chart's, so prefer podSecurityContext.
  podSpec: {}
  # Mounts of the volumes in podSpec, such as the certificate of the database's CA. The schema jobs use them too.
  volumeMounts: []

schema:
  # Run `ff schema` before each installation and upgrade.
  job: true
  # A Secret whose FF_STORE_URL connects as the tables' owner. Defaults to store.existingSecret.
  existingSecret: ""
  # Run `ff schema upgrade` after each upgrade. Use it with `helm upgrade --wait`. You can't roll back afterwards.
  raise: false

# Each entry becomes a Deployment. Its pods get the servers' URL in FF_URL.
workers: {}
#  video:
#    image: shop:1.0                                     # required
#    command: [python, -m, flowfabric, work, "shop:app"] # required
#    graceSeconds: 30
#    minReadySeconds: 20 # how long a new pod must stay ready before an old one stops
#    args: []       # an empty list omits --grace, for a program that has no such option
#    probes: false  # for a program that serves none, such as `ff work`
#    replicas: 1    # ignored with autoscaling
#    autoscaling: {queue: video, slots: 8, min: 0, max: 20}
#    # env, envFrom, resources, podLabels, podAnnotations, podSpec and volumeMounts work as they do for the server.

monitoring:
  # Create a ServiceMonitor and a PrometheusRule for the Prometheus Operator, and a ConfigMap for Grafana's sidecar.
  enabled: false
  # The labels by which your Prometheus selects them.
  labels: {}
  # Required if enabled. A Secret whose key FF_API_TOKEN is an unlimited token with the scope read.
  existingSecret: ""
  # Where KEDA sends its queries. Required for autoscaling.
  prometheusUrl: ""
  # Changes to the rules in files/alerts.yaml, by alert name. `false` omits a rule, and `rules: false` omits them all.
  # For example: {FlowFabricWorkFails: {for: 30m, labels: {team: shop}}, FlowFabricAbsent: false}
  rules:

ingress:
  enabled: false
  host: ""
  className: ""
  # Set to false only if another proxy in front of the ingress controller terminates TLS.
  tls: true
  # A Secret with the host's certificate. Without one, the ingress controller uses its default certificate.
  tlsSecret: ""
  # These are for ingress-nginx. The guide lists what another controller needs.
  annotations:
    nginx.ingress.kubernetes.io/proxy-body-size: 64m
    nginx.ingress.kubernetes.io/proxy-read-timeout: "3660" # the longest wait is an hour
    nginx.ingress.kubernetes.io/enable-access-log: "false" # the URL of a stream can contain a token
