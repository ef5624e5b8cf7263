# docs/guides/operating/ELASTIC.md has the steps. values.schema.json refuses keys that are not here.

# The image of make dist, by the name under which you have pushed it. It is the only required value.
image: ""
imagePullSecrets: []

# A farm of your own machines, without bids and prices. It counts only when the farm is founded.
private: true
# With true a private farm shows its log's entries to all who reach it, and not only to its members.
publicLog: false

# With true the chart founds no farm. Its first coordinator waits for gavel restore.
# Without it, the chart refuses to install beside the keys of a farm whose volumes are gone.
restore: false

# The end of the names in this cluster's DNS. Coordinators keep their names for life, so do not change it later.
clusterDomain: cluster.local

# The Service through which clients and workers reach the farm. Its ports are 7300, and 7501 for the pages.
service:
  # ClusterIP, NodePort or LoadBalancer.
  type: ClusterIP
  annotations: {}
  # With 0, Kubernetes chooses.
  nodePort: 0
  pagesNodePort: 0

# HOST:PORT[,URL] at which users reach that Service, for links and certificates. The URL is that of the pages.
# Empty means the Service's name in the cluster.
publicAddress: ""
# A Secret of the type kubernetes.io/tls for the public address. Without it, Bazel and browsers get self-signed certificates.
tlsSecret: ""

store:
  # s3://BUCKET[/PREFIX]?endpoint=URL[&region=REGION]. Without it, the coordinators mirror the blobs on their volumes.
  # Choose before the first build: blobs do not move.
  url: ""
  # The Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Workers do not get it.
  # A bucket needs it, unless serviceAccount.annotations name a role.
  secret: ""
  # How much of a coordinator's disk its store may take, such as 20GB or 50%. It has images and logs, and the blobs or a cache of the bucket.
  size: 50%
  # How long unused blobs, the evidence for proofs, and the logs of builds stay, such as 90d or forever.
  # Empty leaves the farm's own value, which is 30d, 365d and 30d at first.
  retain: ""
  retainProofs: ""
  retainLogs: ""

serviceAccount:
  # For the coordinators' service account, which workers do not get. On EKS: {eks.amazonaws.com/role-arn: ROLE}.
  annotations: {}

# A ConfigMap with the certificate authorities that coordinators trust, in PEM. They replace
# the public ones of the image.
authorities: ""

coordinators:
  # More than half of them must run. Before you lower it, run gavel cluster remove for each that goes.
  replicas: 3
  # For Raft's log, the transparency log and the store.
  disk: 50Gi
  storageClass: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
  # The pod that has the admin's key gets these two as well.
  nodeSelector: {}
  tolerations: []
  # Added to the pods, and to their container coordinator, as Kubernetes spells them.
  annotations: {}
  env: []
  extraVolumes: []
  extraVolumeMounts: []

workers:
  # How many run without an autoscaler. A private farm needs 3 for the usual 2 validators. With 4, builds go on while one is away.
  replicas: 3
  # Builds that one worker runs at once. Each needs 2 GiB of memory unless it asks for another amount.
  slots: 2
  # How long a worker that is stopped may take to end its builds.
  graceSeconds: 300
  # The workers of one node count as one machine, so each gets a node of its own. Without this, builds still need workers on 3 nodes.
  onePerNode: true
  # Caches and images take at most three quarters of the ephemeral-storage that is requested. Running builds have the rest.
  resources:
    requests: {cpu: "1", memory: 6Gi, ephemeral-storage: 40Gi}
    limits: {memory: 6Gi}
  nodeSelector: {}
  tolerations: []
  # Added to the pods, and to their container worker.
  annotations: {}
  env: []
  extraVolumes: []
  extraVolumeMounts: []

# For the Prometheus Operator. All pods' metrics get the job autoscaler.job.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 15s

autoscaler:
  # none; keda, which needs KEDA; or hpa, which needs an adapter that serves max by (pool) (gavel_slots_wanted)
  # as the external metric gavel_slots_wanted. For both, Prometheus must scrape the pods' port metrics.
  kind: none
  # The fewest workers: auto is 0 for keda, and workers.replicas for hpa. 0 for hpa needs the feature gate HPAScaleToZero.
  min: auto
  max: 20
  # How long fewer workers must have been wanted before some are stopped.
  idleSeconds: 300
  # The workers' pool, which must exist. After a change, delete the Secret RELEASE-invitations and the workers' pods.
  pool: default
  # For keda: the address of Prometheus, and its job for this farm.
  prometheus: ""
  job: gavel
