# docs/guides/operating/ELASTIC.md has the steps. values.schema.json refuses keys that are not here.

# The image of make dist, by the name under which you have pushed it. Required.
image: ""
imagePullSecrets: []

# A farm of your own machines, without bids and prices. It counts only when the farm is founded.
private: true

# The end of the names in this cluster's DNS. Coordinators keep their names for life, so do not change it later.
clusterDomain: cluster.local

store:
  # s3://BUCKET[/PREFIX]?endpoint=URL[&region=REGION]. Required.
  url: ""
  # The Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Workers do not get it.
  # Required, unless serviceAccount.annotations name a role.
  secret: ""
  # How much of a coordinator's disk its store may take, such as 20GB or 50%. It has images, logs, and a cache of the bucket.
  size: 50%
  # How long unused blobs, the evidence for proofs, and the logs of builds stay, such as 90d or forever.
  # Empty leaves the farm's own value, which is 30d, 365d and 30d at first.
  retain: ""
  retainProofs: ""
  retainLogs: ""

serviceAccount:
  # With annotations, the coordinators get a service account that has them. Workers do not get it.
  # On EKS: {eks.amazonaws.com/role-arn: ROLE}.
  annotations: {}

# A ConfigMap with the certificate authorities that coordinators trust, in PEM. They replace
# the public ones of the image.
authorities: ""

coordinators:
  # More than half of them must run. Before you lower it, run gavel cluster remove for each that goes.
  replicas: 3
  # For Raft's log, the transparency log, images and the logs of builds.
  disk: 50Gi
  storageClass: ""
  resources:
    requests: {cpu: "1", memory: 1Gi}
  nodeSelector: {}
  tolerations: []

workers:
  # How many run without an autoscaler. A private farm needs 3 for the usual 2 validators.
  replicas: 3
  # Builds that one worker runs at once. Each needs 2 GiB of memory unless it asks for another amount.
  slots: 2
  # How long a worker that is stopped may take to end its builds.
  graceSeconds: 300
  # Workers validate each other, so each gets a node of its own. Turn it off only to try the chart.
  onePerNode: true
  # Caches and images take at most three quarters of the ephemeral-storage that is requested. Running builds have the rest.
  resources:
    requests: {cpu: "2", memory: 6Gi, ephemeral-storage: 40Gi}
    limits: {memory: 6Gi}
  nodeSelector: {}
  tolerations: []

autoscaler:
  # none; keda, which needs KEDA; or hpa, which needs an adapter that serves gavel_slots_wanted as an external
  # metric, and with a min of 0 the feature gate HPAScaleToZero.
  kind: none
  min: 0
  # At most the --at-once of the workers' invitation.
  max: 20
  # How long fewer workers must have been wanted before some are stopped.
  idleSeconds: 300
  # The pool of the workers' invitation.
  pool: default
  # For keda: the address of Prometheus, and its job for this farm.
  prometheus: ""
  job: gavel
