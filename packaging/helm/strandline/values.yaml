# docs/operations/kubernetes.md explains these values.

# The number of brokers: 1, or at least 3. Change it with `helm upgrade`, never with `kubectl scale`.
brokers: 3

image:
  # Required: where you have pushed the image that packaging/build makes.
  repository: ""
  # The chart's appVersion by default.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

bucket:
  # s3, gs for Google Cloud Storage, or az for Azure Blob Storage.
  scheme: s3
  # Required. Anyone who can read the bucket can join the cluster.
  name: ""
  # A second bucket, for topics with replication.path=store. It shares the other values here.
  replicationName: ""
  # NAMESPACE/NAME of the release by default. Each cluster needs its own.
  prefix: ""
  # Only for s3.
  region: ""
  # The storage account, only for az.
  account: ""
  # For other stores than those of the three clouds, such as http://minio.minio:9000.
  endpoint: ""
  # A Secret with variables such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Omit it for
  # workload identity.
  existingSecret: ""

serviceAccount:
  # For workload identity, such as eks.amazonaws.com/role-arn.
  annotations: {}

# Both are fixed after the installation.
storage:
  size: 50Gi
  # A class of local or network volumes; the cluster's default if empty.
  className: ""

# A broker sizes its memory by the limit, and its threads by the CPUs that it may use.
resources:
  requests:
    cpu: 500m
    memory: 2Gi
  limits:
    memory: 2Gi

# Broker settings by name, as in docs/config.md. A change restarts the brokers.
config: {}

racks:
  # The label of a node that is the rack of its brokers. If empty, brokers do not read nodes.
  label: topology.kubernetes.io/zone
  # Consumers that set client.rack read from a replica in their own zone.
  localReads: true
  # Leave a pod pending rather than put it on a node with another broker, or in a crowded zone.
  strict: false

# TLS for clients. The certificate comes from `existingSecret`, from cert-manager if `issuerRef` has
# a name, or else from the credentials below, which cover only names within the cluster.
tls:
  enabled: false
  existingSecret: ""
  issuerRef:
    name: ""
    kind: ClusterIssuer

# Clients log in with SCRAM, and need ACLs.
auth:
  enabled: false

# Records over HTTP, on port 8082 of the service. It always has TLS and asks for a login. Without
# tls.enabled, it has the certificate of the admin port.
http:
  enabled: false

# The logins and the certificate of the admin port. A hook creates the Secret NAME-credentials once.
credentials:
  # Your own, with admin-password, prometheus-username, prometheus-password, ca.crt, tls.crt and tls.key.
  existingSecret: ""

# Brokers give clients in the cluster the names of their own services, whose addresses never change.
# If false, they give the names of their pods.
fixedAddresses: true

# How long a broker that is told to stop waits until the others can do without it.
stopWaitSeconds: 120

# Access from outside the cluster, with one address for each broker.
external:
  # none, LoadBalancer, NodePort or TLSRoute.
  type: none
  # Brokers advertise POD.DOMAIN. Without it, they advertise the address of their load balancer or node.
  domain: ""
  # The port of the load balancers, or of the gateway.
  port: 9095
  # For the services.
  annotations: {}
  loadBalancerSourceRanges: []
  # For TLSRoute: gateway listeners in passthrough mode.
  parentRefs: []
  tlsRouteApiVersion: gateway.networking.k8s.io/v1
  # The addresses of gateways or load balancers that send the PROXY protocol to the brokers.
  proxyNetworks: []
  # Allow access from outside without auth.enabled.
  allowAnonymous: false

networkPolicy:
  enabled: true
  # Peers that may connect as clients, also over HTTP, and to the schema registry and the table
  # catalog; all if empty.
  clientsFrom: []
  # Peers other than the release's own pods that may reach the admin port, such as Prometheus.
  adminFrom: []
  # Peers that may reach the listener for outside access, such as the gateway's pods; all if empty.
  # Set it with external.proxyNetworks, because any pod in those networks can name any client address.
  externalFrom: []

# These need the resources of the Prometheus operator, and Grafana's sidecar for the dashboard.
monitoring:
  enabled: false
  # The namespace of Prometheus, which the network policy admits.
  namespace: monitoring
  # Labels by which Prometheus selects the ServiceMonitor and the rules.
  labels: {}

# Topics, users, ACLs, quotas, plans, tenants and links, applied after each installation and upgrade.
apply:
  # The text of a file for `strandline apply`.
  file: ""
  prune: false
  # Secrets to mount, for use as {file: /secrets/NAME/KEY}.
  secrets: []

# Restores a cluster whose volumes are lost from its bucket, once for each id.
restore:
  id: ""
  # A date in UTC; the newest state if empty.
  at: ""
  # Also take the logins, ACLs and suspensions of that date, if an intruder has changed them.
  oldAccess: false
  allowIncomplete: false

hooks:
  # How long a hook waits for the first ready broker, or until a restart is safe.
  timeout: 3m
  # Kubernetes ends a hook after this time.
  deadlineSeconds: 3600
  # These override podAnnotations and podLabels, for example to keep a mesh's sidecar out of hooks.
  podAnnotations: {}
  podLabels: {}

clusterDomain: cluster.local
podAnnotations: {}
podLabels: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
extraEnv: []
# For files that brokers need, such as a key for the bucket or a private CA.
extraVolumes: []
extraVolumeMounts: []

# OpenShift assigns the ids itself: set these three to null there.
podSecurityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
