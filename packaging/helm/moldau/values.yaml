# The image of the control plane and of all nodes. Required: none is published.
image: ""
imagePullSecrets: []

# The class of all volumes; empty: the default class. It should bind with WaitForFirstConsumer and allow expansion.
storageClass: ""
# A node runs where this label has the name of its subnet. "none": anywhere.
zoneLabel: topology.kubernetes.io/zone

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
  resources:
    requests: {cpu: 100m, memory: 128Mi}

# The brokers and quorum nodes of clusters.
nodes:
  # false: no CPU or memory is requested, and a broker has one worker.
  requestResources: true
  # Merged into the spec of each pod, such as {priorityClassName: high}.
  podSpec: {}

# For clusters with public access.
publicAccess:
  serviceType: LoadBalancer # or NodePort
  # With NodePort: the name or address at which clients reach the machines.
  host: ""
  annotations: {}
