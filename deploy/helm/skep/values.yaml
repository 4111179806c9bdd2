# No image is published. Build deploy/container/Containerfile and push it to your own registry.
image: localhost/skep:0.1.0
imagePullSecrets: []

# The number of nodes. Before you lower it, run `skep node remove` for the last pod.
replicas: 3

# An existing Secret whose key `password` is the password of the user admin. New nodes use it to
# join. If you change that password or add a second factor, put an access token of admin there.
adminSecret: skep-admin

# Lets the first pod create a cluster if its volume is empty and no other pod answers.
# Set it to false once the cluster exists.
createCluster: true

# Keeps the nodes on different machines. Without that, one machine can hold all shards of a file.
onePerMachine: true

# With three or more nodes, a pod waits this long for `skep node ok-to-stop`, and then stops anyway.
# If all pods stop at once, the last ones wait for the whole time. 0 turns the check off.
stopWaitSeconds: 600
# The pause between two pods of a rolling update.
minReadySeconds: 30

# Skep replicates by itself, so local volumes are best. An empty class is the default class.
volumes:
  state: { size: 20Gi, class: "" }
  disk: { size: 100Gi, class: "" }

# Further settings, as listed by `skep config example`. Behind an ingress, set SKEP_API_PUBLIC_URL
# and SKEP_API_TRUSTED_PROXIES.
env: {}

resources:
  requests: { cpu: 500m, memory: 1Gi }
nodeSelector: {}
tolerations: []
