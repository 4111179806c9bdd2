#!/bin/sh
# Installs and changes the chart on a real control plane. There is no kubelet, so no pod runs.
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
