# The image of the control plane and of all nodes. Required: none is published.
image: ""
imagePullSecrets: []
# true: "helm install" first checks for a storage class and three Kubernetes nodes. This needs permission to
# list Nodes, StorageClasses and PersistentVolumes. auto: it does so if it creates the namespace.
preflight: auto

# Added to every object and pod, also in clusters. A change restarts the nodes of each cluster, one at a time.
commonLabels: {}
commonAnnotations: {}
# Merged into the template of every pod, as "kubectl patch" would. Moldau's own container is called "moldau" in each.
# control, store, nodes and clusters have further templates, which are merged in after this one.
podTemplate: {}

# The class of new volumes; empty: the default class. It should bind with WaitForFirstConsumer and allow expansion.
storageClass: ""
# The class for each KMS key that a cluster may name in encryptionAtRest. The class must encrypt with that key.
encryptedStorageClasses: {}
# The DNS suffix of Services, for the certificates.
clusterDomain: cluster.local
# A node runs on machines whose value of this label is the name of the node's subnet. "none": anywhere.
zoneLabel: topology.kubernetes.io/zone
# The user, group and fsGroup of all pods. "none" leaves them to the platform, as OpenShift requires.
userId: 10001

# Existing Secrets with the keys tls.crt, tls.key and ca.crt. Empty: a job creates each once, at the first install.
certificates:
  # For the names by which the API is reached.
  apiSecret: ""
  # With the subject CN=moldau-store, for server and client authentication, for RELEASE-store-N.NAMESPACE.svc (N: 0 to 2).
  storeSecret: ""

control:
  replicas: 2
  # Further names in the API's certificate. It is made at the first install and then kept.
  hostnames: []
  # Further options of moldau-control(8), such as {region: eu-west-1, replace-machine-after-s: 1800}.
  settings: {}
  # With these requests, the limits default to 2 CPUs and 2Gi.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  # For the pods of the control plane and of its state store.
  nodeSelector: {}
  tolerations: []
  podTemplate: {}

# The quorum of three that holds the control plane's state.
store:
  size: 1Gi
  # false: its nodes may share a machine, whose loss then stops the control plane.
  spread: true
  # With these requests, the limits default to 1 CPU and 1Gi.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  podTemplate: {}

# The brokers and quorum nodes of clusters.
nodes:
  # false: no CPU or memory is requested, and a broker has one worker.
  requestResources: true
  # For all pods, for brokers, for quorum nodes, and for channels. A change restarts those pods, and nodes one at a
  # time. For example:
  #   brokerTemplate:
  #     metadata:
  #       labels: {team: streaming}
  #     spec:
  #       containers:
  #         - name: moldau
  #           resources: {requests: {memory: 6Gi}}
  podTemplate: {}
  brokerTemplate: {}
  quorumTemplate: {}
  channelTemplate: {}
  # Merged into the spec of each pod before those. Its lists replace Moldau's, and a change restarts nothing.
  podSpec: {}
  # false: the pod of a machine that does not respond is never removed by force, so healing waits until you remove it.
  forceDelete: true
  # true: a ClusterRole lets the control plane read Nodes and PersistentVolumes, to detect deleted machines.
  # Set it with local volumes: the nodes of a deleted machine are then replaced at once.
  # With any volumes, it enables the health warning about a state store that spans too few zones.
  readMachines: false
  # offline: the storage driver expands only detached volumes, so brokers are stopped for it, one at a time.
  volumeExpansion: online

# Overrides for individual clusters, by name: labels, annotations, storageClass, and the four templates of nodes.
clusters: {}

# The bucket of backups, and of clusters with the storage mode TIERED. Without one, both are refused. The control plane
# also keeps copies of its own state there.
tieredStorage:
  bucket: ""
  # Such as https://s3.eu-central-1.amazonaws.com. It has no default.
  endpoint: ""
  region: us-east-1
  prefix: ""
  # An existing Secret whose key "credentials" holds the lines aws_access_key_id=... and aws_secret_access_key=...
  credentialsSecret: ""
  # Or a role that trusts the service accounts RELEASE-control and RELEASE-tiered-storage.
  webIdentity:
    roleArn: ""
    stsEndpoint: ""
    audience: sts.amazonaws.com
  # Or EKS Pod Identity, with an association for each of those accounts: http://169.254.170.23/v1/credentials.
  podIdentity:
    url: ""
  # Or the instance profile of the machines, which all their pods can use: http://169.254.169.254.
  instanceProfile:
    url: ""
  # An existing Secret whose key "ca.crt" contains the CA of the endpoints. Empty: the public CAs.
  caSecret: ""
  # Further rsm.config.* settings of moldau-broker.conf(5).
  settings: {}

# For channels whose request names no S3 endpoint or catalog, as MSK's requests do. Without it, those are refused.
channels:
  # An existing Secret whose key "channels.conf" is the file channel-defaults of moldau-control(8). Its other keys are
  # files in /etc/moldau/channel-defaults. After a change of channels.conf, restart the control plane.
  defaultsSecret: ""
  # An existing service account for those channels, as EKS Pod Identity or a web identity needs.
  serviceAccount: ""

# Backups of managed clusters, in the bucket of tieredStorage.
backup:
  # The interval of new clusters that specify none, such as 60000. 0: such clusters are not backed up.
  intervalMs: 0
  # An existing Secret whose key "backup.key" holds the output of "openssl rand -hex 32". Keep a copy outside Kubernetes.
  # Empty: the chart generates the Secret RELEASE-generated-backup-key, and the root access key can also decrypt the
  # copies of the control plane's state.
  keySecret: ""

# A load balancer for each broker, for clients in the same network but outside Kubernetes.
privateAccess:
  # Who may connect, such as [10.0.0.0/8], including the pods that are clients. Empty: there are no load balancers.
  sourceRanges: []
  # What a broker advertises, such as b-{broker_id}.{cluster}.kafka.example.com. Empty: its load balancer's address.
  hostname: ""
  # Annotations that make a load balancer internal. In a value, {hostname} stands for the broker's name.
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

# Restricts the ports of the state store, of replication and of each cluster's quorum to the pods that belong to them.
networkPolicy:
  enabled: true
  # Who may reach the other ports, each as the list "from" of an ingress rule. Empty: anybody.
  api: []
  clients: []
  # Without this list and without podMonitor, only the control plane reaches port 9404 of brokers and channels.
  metrics: []

# A PodMonitor of the Prometheus Operator, for the brokers of clusters with open monitoring.
podMonitor:
  enabled: false
  # Metric names to serve besides Moldau's own: strimzi (with kafka_exporter's), msk, both, or moldau for no others.
  names: [strimzi]
  # The values of the label moldau/cluster. Empty: all, and then those without open monitoring are shown as down.
  clusters: []
  interval: ""
  # A PrometheusRule that pages when all brokers of one of these clusters are down or have no pods.
  alerts: false
  # Labels by which your Prometheus selects monitors and rules.
  labels: {}
