#!/bin/sh
# Lets a single container lose its volumes and gain one for its key, on plain processes.
prepare() { :; }
. "$(dirname "$0")/common.sh"

entrypoint=$deploy/container/entrypoint.sh
start() {
    "$entrypoint" >node.log 2>&1 &
    await "$entrypoint" node ready
}
stop() { kill $! && wait; }
file() { curl -sS --fail-with-body -u "admin:$password" 127.0.0.1:7000/dav/common-files/f "$@"; }
has_file() { await file --output found && cmp found contents; }
has_spare() {
    for spare in disk/d1/skep-metadata/*/spare-1-*; do
        if [ "${spare##*-}" -ge "$position" ]; then return; fi
    done
    ls disk/d1/skep-metadata/* && echo "none has reached $position" && return 1
}
empty() { umount "$1" && mount -t tmpfs none "$1"; }

for volume in state disk key; do mount --mkdir -t tmpfs none $volume; done
seq 50000 >contents
export SKEP_CONFIG="$deploy/container/skep.toml" TMPDIR="$PWD" SKEP_DEVICE="$PWD/disk/d1" \
    SKEP_NODE_DATA_DIR="$PWD/state/node" SKEP_NODE_MASTER_KEY_FILE="$PWD/state/master.key"

echo "no backup target is created before the sheet has been printed"
start
password=$(cat state/first-password)
await file --upload-file contents
# The file's entry is safe on the disk once its group's spare copy has reached this position.
position=$("$entrypoint" status --json | jq -e '.groups[] | select(.id == 1) | .committed')
refuses 'skep key export' "$entrypoint" backup run target
[ ! -e target ]
refuses 'cannot print' sh -c '"$0" key export >/dev/full' "$entrypoint"
refuses 'cannot print' sh -c '"$0" key export >&-' "$entrypoint"
refuses 'recovery sheet' "$entrypoint" status --check
# The reader of this pipe has gone before the command starts.
mkfifo pipe
for line in 'key export' join-token 'user create ann' 's3-key create admin' \
    'token create --user admin' 'webhook create http://127.0.0.1:9 --folder common-files --as admin'; do
    refuses 'cannot print the secret' sh -c "exec 3<>pipe >pipe 3<&-; skep $line"
done
refuses 'cannot print' sh -c 'skep user list >/dev/full'
"$entrypoint" key export >sheet
"$entrypoint" backup run target
stop

echo "a node of an earlier release gets its copy, and takes a lost key back"
rm disk/master.key.*
start
stop
rm state/master.key
start
has_file
await has_spare
stop

echo "the disk alone brings the files back"
empty state
refuses '--offline' "$entrypoint"
rm state/master.key
export SKEP_NODE_MASTER_KEY_FILE="$PWD/key/master.key" SKEP_RESTORE_FROM=target SKEP_SHEET_FILE=sheet
refuses '--offline' "$entrypoint"
"$entrypoint" backup ./saved --offline
"$entrypoint" restore-cluster saved --prepare
refuses 'it is a device' "$entrypoint" restore-cluster --from target --yes
"$entrypoint" restore-cluster saved --yes
start
has_file
refuses 'skep key export' "$entrypoint" backup run other --new
stop
unset SKEP_RESTORE_FROM

echo "the copy goes once the key has a volume and a sheet, and the first password follows the key"
ls disk/master.key.*
echo "$password" >state/first-password
mv key/master.key state
export SKEP_MOVE_KEY=1
"$entrypoint" key export | cmp - sheet
start
has_file
stop
! grep -rF -e skep-master-key -e "$password" state disk || fail "a secret lies beside the data"
[ "$(cat key/first-password)" = "$password" ]

echo "an encrypted node keeps its key and its first password from the data"
for volume in state disk key; do empty $volume; done
SKEP_ENCRYPT=1 SKEP_SET_UP_ONLY=1 "$entrypoint"
! grep -rF -e skep-master-key -e "$(cat key/first-password)" state disk || fail "a leak"

echo "no key has its only copy in memory"
if [ "$(stat --file-system --format %T .)" != tmpfs ]; then (
    export SKEP_SET_UP_ONLY=1 SKEP_DEVICE="$PWD/lasting/d1"
    mkdir lasting && mount --bind lasting lasting
    for volume in state key; do empty $volume; done
    (export SKEP_ENCRYPT=1 && refuses 'is in memory' "$entrypoint")
    export SKEP_NODE_DATA_DIR="$PWD/lasting/node"
    (export SKEP_RESTORE_FROM=target SKEP_RESTORE_FLAGS=--new-key &&
        refuses 'is in memory' "$entrypoint")
    SKEP_NODE_MASTER_KEY_FILE="$PWD/lasting/master.key" "$entrypoint"
    "$entrypoint"
    "$entrypoint" key export >sheet
    "$entrypoint"
    ls lasting/master.key lasting/master.key.*
) fi

echo "a device that is a whole volume holds the copy itself"
for volume in state disk; do empty $volume; done
export SKEP_NODE_MASTER_KEY_FILE="$PWD/state/master.key" SKEP_DEVICE="$PWD/disk"
start
password=$(cat state/first-password)
await file --upload-file contents
stop
rm state/master.key
start
has_file
