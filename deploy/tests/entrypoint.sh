#!/bin/sh
# Lets the container's entrypoint restore a plain cluster as an encrypted one, on plain processes.
prepare() { :; }
. "$(dirname "$0")/common.sh"

# `become NUMBER ARGUMENTS…` replaces the shell by the entrypoint of a node.
become() {
    export SKEP_NODE_NAME=n$1 SKEP_NODE_DATA_DIR="$PWD/data/n$1" SKEP_DEVICE="$PWD/data/disk$1" \
        SKEP_API_LISTEN=127.0.0.1:700$1 SKEP_RPC_LISTEN=127.0.0.1:710$1 \
        SKEP_NODE_MASTER_KEY_FILE="$PWD/$key_folder/key$1"
    shift
    exec "$deploy/container/entrypoint.sh" "$@"
}
on() { (become "$@"); }
file() { curl -sS --fail-with-body -u 'admin:a long password' "$url/dav/common-files/f" "$@"; }

mkdir data keys
mount -t tmpfs none data
mount -t tmpfs none keys
echo 'a long password' >password
seq -f 'marker %g' 50000 >contents
url=http://127.0.0.1:7001
key_folder=keys
export SKEP_CONFIG="$deploy/container/skep.toml" SKEP_FOUNDER=n1 SKEP_SEEDS=$url TMPDIR="$PWD" \
    SKEP_JOIN_SEEDS=127.0.0.1:7101 SKEP_RPC_JOIN_SECRET_FILE="$PWD/keys/join" \
    SKEP_MAKE_JOIN_SECRET=1 SKEP_ADMIN_PASSWORD_FILE="$PWD/password"

become 1 >plain.log 2>&1 &
await file --upload-file contents
on 1 key export >sheet
on 1 backup run target
refuses 'nothing was restored' on 1 backup fill target
kill $!
wait
grep -rq 'marker 4711' data

echo "encryption needs a new cluster, and a volume for the key"
export SKEP_ENCRYPT=1 SKEP_SET_UP_ONLY=1
refuses 'is not encrypted' on 1
(export SKEP_RESTORE_FROM=target && refuses 'these volumes hold a cluster' on 1)
rm -r data/* keys/*
(key_folder=data && refuses 'a volume of its own' on 1)
on 1
rm -r data/* keys/*

echo "a restore that fails or is interrupted is repeated"
unset SKEP_ADMIN_PASSWORD_FILE
export SKEP_RESTORE_FROM="$PWD/target" SKEP_SHEET_FILE="$PWD/sheet"
(export SKEP_RESTORE_FLAGS='--backup 1' && refuses 'there is no backup 1' on 1)
# This attempt looks as if the container had died at its end.
on 1 restore-cluster --from target --sheet sheet --encrypt --yes >/dev/null
touch data/n1/restore-unfinished
prints '"restored":true' on 1

echo "a founder does not restore while a peer is silent"
mv data/n1 data/n1.kept && mv data/disk1 data/disk1.kept
(export SKEP_JOIN_SEEDS=127.0.0.1:7101,127.0.0.1:7102 && become 1) >silent.log 2>&1 &
await grep 'waiting for 127.0.0.1:7102.*without seeds' silent.log
kill $!
wait
[ ! -e data/n1/skep-node.json ]
rm -r data/n1 && mv data/n1.kept data/n1 && mv data/disk1.kept data/disk1

echo "a later start restores nothing, and a second node joins"
unset SKEP_SET_UP_ONLY
become 1 >n1.log 2>&1 &
become 2 >n2.log 2>&1 &
url=http://127.0.0.1:7002
await prints 'being restored' file
on 1 backup fill target
grep -q 'SKEP_RESTORE_FROM is ignored' n1.log
file | cmp - contents
! grep -r -e 'marker 4711' -e skep-master-key -e '"restored"' data n1.log n2.log || fail "a leak"

echo "a node without its sheet adds to a target, but creates none"
refuses 'skep key export' on 2 backup schedule new --new
on 2 worker resume backup
on 1 backup run new --new
on 2 backup run new

echo "without a join secret, a founder with peers waits for its operator"
unset SKEP_JOIN_SEEDS SKEP_RESTORE_FROM SKEP_ENCRYPT
export SKEP_FOUNDER=n3 SKEP_SEEDS='http://127.0.0.1:7003 http://127.0.0.1:7004'
url=http://127.0.0.1:7003
become 3 >n3.log 2>&1 &
await grep 'skep init --spread' n3.log
on 3 init --spread --admin-password-file password >/dev/null
await file --upload-file contents
