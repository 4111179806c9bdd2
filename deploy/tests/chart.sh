#!/bin/sh
# Installs and changes the chart on a real control plane. There is no kubelet, so `start` runs the
# entrypoint of a pod's containers on plain processes, with their settings and volumes.
prepare() { :; }
. "$(dirname "$0")/common.sh"

upgrade() { helm upgrade skep "$deploy/helm/skep" --reuse-values --set "$1" >/dev/null; }
pod() { kubectl get pod "$1" --output yaml; }
mark_ready() {
    await kubectl patch pod "$1" --subresource status \
        --patch '{"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}'
}
has_ready() {
    [ "$(kubectl get pods --field-selector status.phase=Running -o name | wc -l)" = "$1" ]
}

# `start NUMBER` runs that pod of the release `plain` at 127.0.0.1NUMBER, and notes its process.
start() {
    address=127.0.0.1$1 name=plain-$1
    await pod $name
    peers=$(kubectl get configmap plain-peers --output 'jsonpath={.data.peers}')
    kubectl get pod $name --output json | jq -r --arg name $name --arg peers "$peers" '
        def settings: [.env[] | .name + "=" + (
            if .valueFrom.fieldRef.fieldPath == "metadata.name" then $name
            elif .valueFrom.configMapKeyRef.name == "plain-peers" then $peers
            else .value // "" | gsub("[$][(]SKEP_NODE_NAME[)]"; $name) end)] | @sh;
        (.spec.containers[0].volumeMounts[] | select(.name == "state" or .name == "disk")
            | "mount --mkdir --bind \($name)/\(.name) \(.mountPath)"),
        "env \(.spec.initContainers[0] | settings) $1 &&",
        "exec env \(.spec.containers[0] | settings) $1"' >$name.sh
    mkdir -p $name/state $name/disk
    SKEP_API_LISTEN=$address:7000 SKEP_RPC_LISTEN=$address:7100 setsid unshare --mount sh -e \
        $name.sh "env SKEP_METRICS_LISTEN=$address:7200 $deploy/container/entrypoint.sh" \
        >$name.log 2>&1 &
    echo $! >$name.pid
}
stop() { for number; do /bin/kill -KILL -- "-$(cat plain-$number.pid)"; done; }
on() {
    name=plain-$1 address=127.0.0.1$1 && shift
    SKEP_NODE_DATA_DIR=$PWD/$name/state/node SKEP_NODE_MASTER_KEY_FILE=$PWD/$name/state/master.key \
        SKEP_RPC_LISTEN=$address:7100 SKEP_RPC_ADVERTISE=$address:7100 skep "$@"
}
is_settled() {
    for peer in 0 1 2; do curl -sS --fail 127.0.0.1$peer:7000/readyz || return; done
    on 2 status --json | jq -e '.settled and (.nodes | length == 3)
        and ([.devices[] | select(.state == "active")] | length == 3)'
}
file() { curl -sS --fail -u 'admin:a long password' 127.0.0.10:7000/dav/common-files/f "$@"; }

openssl genrsa -out accounts.key 2048
echo 'token,admin,admin,system:masters' >tokens
etcd --unsafe-no-fsync >etcd.log 2>&1 &
kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir . --token-auth-file tokens \
    --bind-address 127.0.0.1 --advertise-address 127.0.0.1 --endpoint-reconciler-type none \
    --service-account-key-file accounts.key --service-account-signing-key-file accounts.key \
    --service-account-issuer https://127.0.0.1 --service-cluster-ip-range 10.0.0.0/24 \
    >server.log 2>&1 &
kubectl config set-cluster own --server https://127.0.0.1:6443 --certificate-authority apiserver.crt
kubectl config set-credentials admin --token token
kubectl config set-context own --cluster own --user admin --namespace files
kubectl config use-context own
await kubectl get --raw /readyz
kube-controller-manager --kubeconfig .kube/config --leader-elect=false --secure-port 0 \
    --controllers statefulset,serviceaccount,garbagecollector,disruption >controllers.log 2>&1 &
kubectl create namespace files
kubectl label namespace files pod-security.kubernetes.io/enforce=restricted

echo "the pods meet the restricted standard"
helm install skep "$deploy/helm/skep" --values "$deploy/helm/skep/recommended.yaml" \
    --set minReadySeconds=0,backupClaim=backups
for number in 0 1 2; do mark_ready skep-$number; done
prints TMPDIR pod skep-0
prints /var/backups/skep pod skep-0
secret=$(kubectl get secret skep-join --output 'jsonpath={.data.secret}')

echo "a disk is added as the guide says, with one pod down at a time"
kubectl delete statefulset skep --cascade=orphan
upgrade disksPerNode=2
for number in 0 1 2; do
    has_ready 3
    kubectl delete pod skep-$number
    await prints disk2-skep-$number pod skep-$number
    has_ready 2
    mark_ready skep-$number
done
kubectl rollout status statefulset skep --timeout 60s
prints "$secret" kubectl get secret skep-join --output yaml

echo "the replicas fall by one at a time, and the other pods stay"
refuses 'one at a time' upgrade replicas=1
has_ready 3
upgrade replicas=2
await has_ready 2
kubectl rollout status statefulset skep --timeout 60s

echo "only the set-up of a restore gets the sheet"
helm install drill "$deploy/helm/skep" --values "$deploy/helm/skep/recommended.yaml" \
    --set encrypt=true,restore.from=s3://backups,restore.sheetSecret=sheet \
    --set restore.credentialsSecret=bucket,restore.claim=nas
await prints SKEP_RESTORE_FROM pod drill-0
prints SKEP_ENCRYPT pod drill-0
[ "$(pod drill-0 | grep -c -e 'mountPath: /run/secrets/restore' -e skep-admin)" = 1 ]
helm upgrade drill "$deploy/helm/skep" --reuse-values --set createCluster=false >/dev/null
[ "$(kubectl get statefulset drill --output yaml | grep -c -e sheet -e bucket -e nas)" = 0 ]

echo "the default values give a cluster, whose metrics are on a port of their own"
helm install plain "$deploy/helm/skep" >/dev/null
for folder in /run /srv /var/lib; do mount -t tmpfs none $folder; done
mkdir -p /run/secrets/join /run/secrets/admin
kubectl get secret plain-join --output 'jsonpath={.data.secret}' |
    base64 -d >/run/secrets/join/secret
echo 'a long password' >/run/secrets/admin/password
for number in 0 1 2; do
    echo "127.0.0.1$number plain-$number.plain-nodes.files.svc"
    echo "127.0.0.1$number plain-nodes.files.svc"
done >hosts
mount --bind hosts /etc/hosts
export SKEP_CONFIG="$deploy/container/skep.toml" SKEP_NODE_DATA_DIR=/var/lib/skep/node \
    SKEP_NODE_MASTER_KEY_FILE=/var/lib/skep/master.key
for number in 0 1 2; do start $number; done
await is_settled
await file --upload-file accounts.key
prints skep_ curl -sS --fail 127.0.0.10:7200/metrics
! grep -r skep-master-key plain-?/disk || fail "a node with peers has copied its key"

for order in before with after; do
    echo "a founder that returns empty $order its peers creates no cluster"
    stop 0 1 2
    await rm -r plain-0
    case $order in
    before) start 0 && await grep 'waiting for plain-1' plain-0.log && start 1 && start 2 ;;
    with) start 0 && start 1 && start 2 ;;
    after) start 1 && start 2 && await on 2 user list && start 0 ;;
    esac
    await grep 'skep node replace plain-0 --yes' plain-0.log
    await on 2 node replace plain-0 --yes
    await file --output found
    cmp found accounts.key
    await is_settled
    ! grep 'created a cluster' plain-0.log || fail "a second cluster"
done
