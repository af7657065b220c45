# The image of the control plane and of all nodes. Required: none is published.
image: ""
imagePullSecrets: []

# The class of all volumes; empty: the default class. It should bind with WaitForFirstConsumer and allow expansion.
storageClass: ""
# A node runs where this label has the name of its subnet. "none": anywhere.
zoneLabel: topology.kubernetes.io/zone
# The user, group and fsGroup of all pods. "none" leaves them to the platform, as OpenShift requires.
userId: 10001

# Existing Secrets with the keys tls.crt, tls.key and ca.crt. Empty: Helm makes a CA at the first install and then keeps
# it, which needs access to the cluster. Argo CD and "helm template" have none, so set both there.
certificates:
  # For the names by which the API is reached.
  apiSecret: ""
  # With the subject CN=moldau-store, for server and client authentication, for RELEASE-store-N.NAMESPACE.svc (N: 0 to 2).
  storeSecret: ""

control:
  replicas: 2
  # Further names in the API's certificate. It is made at the first install and then kept.
  hostnames: []
  # Further options of moldau-control(8), such as {region: eu-west-1}.
  settings: {}
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  # For the pods of the control plane and of its store.
  nodeSelector: {}
  tolerations: []

# The quorum of three that holds the control plane's state.
store:
  size: 1Gi
  # false: its nodes may share a machine, whose loss then stops the control plane.
  spread: true
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# The brokers and quorum nodes of clusters.
nodes:
  # false: no CPU or memory is requested, and a broker has one worker.
  requestResources: true
  # Merged into the spec of each pod, such as {priorityClassName: high}.
  podSpec: {}
  # false: the pod of a machine that does not respond is never removed by force, and its healing waits for you.
  forceDelete: true
  # offline: the storage driver expands only detached volumes, so brokers are stopped for it, one at a time.
  volumeExpansion: online

# The bucket of backups, and of clusters with the storage mode TIERED. Without one, both are refused.
tieredStorage:
  bucket: ""
  # Such as https://s3.eu-central-1.amazonaws.com. It has no default.
  endpoint: ""
  region: us-east-1
  prefix: ""
  # An existing Secret whose key "credentials" has the lines aws_access_key_id=... and aws_secret_access_key=...
  credentialsSecret: ""
  # In its place: a role that trusts the service accounts RELEASE-control and RELEASE-tiered-storage.
  webIdentity:
    roleArn: ""
    stsEndpoint: ""
    audience: sts.amazonaws.com
  # An existing Secret whose key "ca.crt" has the authority of the endpoints. Empty: the public ones.
  caSecret: ""
  # Further rsm.config.* settings of moldau-broker.conf(5).
  settings: {}

# Backups of managed clusters, in the bucket of tieredStorage.
backup:
  # The interval of new clusters that name none, such as 60000. 0: they have no backups unless they ask for them.
  intervalMs: 0
  # An existing Secret whose key "backup.key" has the output of "openssl rand -hex 32". Keep a copy outside Kubernetes.
  # Empty: backups have no users.
  keySecret: ""

# A load balancer for each broker, for clients in the same network but outside Kubernetes.
privateAccess:
  # Who may connect, such as [10.0.0.0/8], including the pods that are clients. Empty: there are no load balancers.
  sourceRanges: []
  # What a broker advertises, such as b-{broker_id}.{cluster}.kafka.example.com. Empty: its load balancer's address.
  hostname: ""
  # Those that make a load balancer internal. In a value, {hostname} stands for the broker's name.
  annotations: {}

# For clusters with public access.
publicAccess:
  serviceType: LoadBalancer # or NodePort
  # With NodePort: the name or address at which clients reach the machines.
  host: ""
  # As in privateAccess, but without ranges anybody may connect.
  sourceRanges: []
  hostname: ""
  annotations: {}

# Closes the ports of the store, of replication and of the clusters' quorums to all pods but their own.
networkPolicy:
  enabled: true
  # Who may reach the other ports, each as the list "from" of an ingress rule. Empty: anybody.
  api: []
  clients: []
  metrics: []

# A PodMonitor of the Prometheus Operator, for the brokers of clusters with open monitoring.
podMonitor:
  enabled: false
  # Whose names to serve besides Moldau's own: strimzi (with kafka_exporter's), msk, both, or moldau for no others.
  names: [strimzi]
  # The values of the label moldau/cluster. Empty: all, and then those without open monitoring are shown as down.
  clusters: []
  interval: ""
  # Those by which your Prometheus selects monitors.
  labels: {}
