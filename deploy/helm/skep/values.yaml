# No image is published. Build deploy/container/Containerfile and push it to your own registry.
image: localhost/skep:0.5.0
imagePullSecrets: []

# The number of nodes. Lower it by one at a time, after `skep node remove` for the last pod.
replicas: 3

# An existing Secret whose key `password` is the first password of the user admin. It is mounted
# only while `createCluster` is true, and never into a running node.
adminSecret: skep-admin
# An existing Secret whose key `secret` has 32 or more random characters, with which pods join. If
# empty, Helm generates one. Set it if you deploy the output of `helm template`, as Argo CD does.
joinSecret: ""

# Lets the first pod create a cluster once all pods have answered that they are empty. With false,
# the pods no longer need `adminSecret`.
createCluster: true
# Encrypts the cluster that is created or restored. It needs `volumes.key`, best of another class.
encrypt: false
# With `from`, the first pod restores an off-site backup instead of creating an empty cluster.
# This needs `volumes.key` too, and no `adminSecret`. It is ignored once `createCluster` is false.
restore:
  # s3://BUCKET/PREFIX, or a folder in /mnt/backup.
  from: ""
  # An existing Secret whose key `sheet` is the recovery sheet. No running node mounts it.
  sheetSecret: ""
  # For a bucket: an existing Secret whose keys are AWS_ACCESS_KEY_ID and the like.
  credentialsSecret: ""
  # For a folder: an existing claim, which all pods mount read-only at /mnt/backup.
  claim: ""
  # Further flags of `skep restore-cluster`, such as --backup ID.
  flags: ""

# The user and groups of the pods. `auto` leaves one to the platform, as OpenShift requires.
ids: { runAsUser: 10001, runAsGroup: 10001, fsGroup: 10001 }

# Keeps the nodes on different machines. Without that, one machine can hold all shards of a file.
onePerMachine: true

# A node joins in the zone of its pod's label topology.kubernetes.io/zone, which Kubernetes sets
# from 1.35 on. Before that, name each machine's zone here, such as { worker-1: east }.
zoneOfMachine: {}

# With three or more nodes, a pod waits this long for `skep node ok-to-stop`, and then stops anyway.
# If all pods stop at once, the last ones wait for the whole time. 0 turns the check off.
stopWaitSeconds: 600
# The pause between two pods of a rolling update.
minReadySeconds: 30
# How long a stopping pod keeps serving, so that the service and the ingress can drop it first.
stopPauseSeconds: 10

# Skep replicates by itself, so local volumes are best. An empty class is the default class.
volumes:
  state: { size: 20Gi, class: "" }
  disk: { size: 100Gi, class: "" }
  # The master key, which should not share a disk or a snapshot with the data.
  # key: { size: 1Gi, class: "" }
# The number of `disk` volumes of each pod. Each is one device.
disksPerNode: 1
# For off-site backups: an existing ReadWriteMany claim, which all pods mount at /var/backups/skep.
backupClaim: ""

# Only the nodes reach each other's RPC port. The lists take NetworkPolicy peers, such as
# { namespaceSelector: … }. An empty list admits everybody, whatever your other policies say.
networkPolicy:
  enabled: false
  clients: []
  scrapers: []

# Creates a PodMonitor for the Prometheus Operator. Each pod serves /metrics on port 7200.
podMonitor: { enabled: false, labels: {} }

# Further settings, as listed by `skep config example`. Behind an ingress, set SKEP_API_PUBLIC_URL
# and SKEP_API_TRUSTED_PROXIES.
env: {}

resources:
  requests: { cpu: 500m, memory: 1Gi }
nodeSelector: {}
tolerations: []
