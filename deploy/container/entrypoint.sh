#!/bin/sh
# Runs a node. On its first start, the node joins the cluster, creates it or restores it.
# With arguments, this runs `skep ARGUMENTS` instead.
#
#   SKEP_SEEDS                the URLs of the cluster's nodes, separated by spaces
#   SKEP_FOUNDER              the name of the node that creates the cluster if no seed answers
#   SKEP_JOIN_SEEDS           the nodes' RPC addresses, separated by commas, for the join secret
#   SKEP_ADMIN_PASSWORD_FILE  the password of the user admin. With SKEP_JOIN_SEEDS, only the founder
#                             needs it. Otherwise it is sent to a seed to get a join token.
#   SKEP_ZONES, SKEP_MACHINE  pairs of MACHINE=ZONE, separated by spaces, and this node's machine
#   SKEP_MOVE_KEY             set it if the master key has a lasting volume of its own. With `copy`,
#                             a key that lies beside the data folder also stays there.
#   SKEP_MAKE_JOIN_SECRET     set it if all nodes share the folder of SKEP_RPC_JOIN_SECRET_FILE
#   SKEP_ENCRYPT              if set, the founder encrypts the cluster, and no plain node starts
#   SKEP_RESTORE_FROM         a backup target, which the founder restores instead of starting empty
#   SKEP_SHEET_FILE           the recovery sheet that opens this target
#   SKEP_RESTORE_FLAGS        further flags of `skep restore-cluster`, such as --backup ID
#   SKEP_SET_UP_ONLY          if set, the script ends before it would run the node
set -eu
[ $# -eq 0 ] || exec skep "$@"
trap 'exit 143' TERM INT
umask 077

# The token is kept, because an interrupted join can only be continued with the same token.
token_file=$SKEP_NODE_DATA_DIR.join-token
# A node looks like a member before its restore has ended, so this file marks that time.
restore_mark=$SKEP_NODE_DATA_DIR.restoring

fail() {
    echo "error: $*" >&2
    exit 2
}

is_member() {
    [ ! -e "$restore_mark" ] || return 1
    grep -Eqs '"membership": "(joined|member)"' "$SKEP_NODE_DATA_DIR/skep-node.json"
}

request() {
    curl --silent --noproxy '*' --connect-timeout 3 --max-time 30 "$@"
}

# Sets `seed` to the first seed that answers the given path with success.
find_seed() {
    for seed in ${SKEP_SEEDS:-}; do
        if request --fail --output /dev/null "$seed$1"; then return 0; fi
    done
    return 1
}

fetch_token() {
    password=$(head -n 1 "$SKEP_ADMIN_PASSWORD_FILE")
    # The header goes through a pipe, which keeps the password out of the process list.
    answer=$(printf 'Authorization: Basic %s\n' "$(printf 'admin:%s' "$password" | base64 -w 0)" |
        request --header @- --header 'Content-Type: application/json' \
            --data '{"action":"create_join_token"}' "$seed/a/skep/cluster/actions") || true
    printf '%s\n' "$answer" | sed -n 's/.*"join_token":"\([^"]*\)".*/\1/p' >"$token_file"
    [ -s "$token_file" ] && return
    echo "$seed gave no join token: $answer" >&2
    return 1
}

join_cluster() {
    if [ -n "${SKEP_JOIN_SEEDS:-}" ]; then
        skep join --seed "$SKEP_JOIN_SEEDS"
        return
    fi
    if [ -s "$token_file" ]; then
        skep join --token-file "$token_file" && return
        # Status 3 means that no node answered, so the token may still be good.
        [ $? -ne 3 ] || return 1
    fi
    fetch_token && skep join --token-file "$token_file"
}

create_cluster() {
    # The output contains the master key, which must not reach the container's log.
    skep init --spread --admin-password-file "$SKEP_ADMIN_PASSWORD_FILE" \
        ${SKEP_ENCRYPT:+--encrypt} >/dev/null
    echo "created a cluster; print its recovery sheet with: skep key export" >&2
}

restore_cluster() {
    touch "$restore_mark"
    sync "$(dirname "$restore_mark")"
    skep restore-cluster --from "$SKEP_RESTORE_FROM" --sheet "$SKEP_SHEET_FILE" --yes --json \
        ${SKEP_ENCRYPT:+--encrypt} ${SKEP_RESTORE_FLAGS:-} >&2
    echo "once all nodes have joined, run: skep backup fill $SKEP_RESTORE_FROM" >&2
}

# Prints the mount point of a path, which need not exist.
volume_of() {
    path=$1
    while [ ! -e "$path" ]; do path=$(dirname "$path"); done
    findmnt --noheadings --first-only --output TARGET --target "$path"
}

require_key_volume() {
    key_volume=$(volume_of "$SKEP_NODE_MASTER_KEY_FILE")
    # The container's root is no volume, and would lose the key.
    for folder in / "$SKEP_NODE_DATA_DIR" $(echo "${SKEP_DEVICE:-/srv/skep/d1}" | tr , ' '); do
        [ "$(volume_of "$folder")" != "$key_volume" ] ||
            fail "SKEP_NODE_MASTER_KEY_FILE needs a volume of its own, but shares that of $folder"
    done
}

# Moves a master key that lies beside the data folder to the volume that it now has.
move_key() {
    former=$(dirname "$SKEP_NODE_DATA_DIR")/master.key
    if [ -e "$former" ] && ! [ "$former" -ef "$SKEP_NODE_MASTER_KEY_FILE" ]; then
        # The import is durable, can be repeated, and fails if another key is there.
        skep key import --sheet "$former" >&2
        [ "$SKEP_MOVE_KEY" = copy ] || rm "$former"
    fi
}

# Of several containers that start at once, only the first can make the link.
make_join_secret() {
    [ ! -e "$SKEP_RPC_JOIN_SECRET_FILE" ] || return 0
    draft=$(mktemp "$SKEP_RPC_JOIN_SECRET_FILE.XXXXXX")
    head -c 33 /dev/urandom | base64 >"$draft"
    sync "$draft"
    ln "$draft" "$SKEP_RPC_JOIN_SECRET_FILE" 2>/dev/null || true
    rm "$draft"
}

[ -z "${SKEP_MAKE_JOIN_SECRET:-}" ] || make_join_secret
for pair in ${SKEP_ZONES:-}; do
    [ "${pair%%=*}" != "${SKEP_MACHINE:-}" ] || export SKEP_NODE_ZONE="${pair#*=}"
done
skep config check >/dev/null
case ${SKEP_ENCRYPT:-} in 0 | false) SKEP_ENCRYPT= ;; esac
# The backup of an encrypted cluster is always restored encrypted.
[ -z "${SKEP_ENCRYPT:-}${SKEP_RESTORE_FROM:-}" ] || require_key_volume
# Kubernetes may make the files of a volume readable by their group, which a node refuses.
[ ! -e "$SKEP_NODE_MASTER_KEY_FILE" ] || chmod 600 "$SKEP_NODE_MASTER_KEY_FILE"
[ -z "${SKEP_MOVE_KEY:-}" ] || move_key

failures=0
is_member || echo "looking for the cluster at: ${SKEP_SEEDS:-}" >&2
until is_member; do
    if find_seed /readyz; then
        join_cluster && break
        # Endless attempts with a wrong password would lock the administrator out.
        failures=$((failures + 1))
        [ "$failures" -lt 3 ] || exit 1
    elif [ "$SKEP_NODE_NAME" = "${SKEP_FOUNDER:-}" ] && ! find_seed /healthz; then
        if [ -n "${SKEP_RESTORE_FROM:-}" ]; then restore_cluster; else create_cluster; fi
        break
    fi
    sleep 1
done
rm -f "$token_file"
if [ -e "$restore_mark" ]; then
    rm "$restore_mark"
    sync "$(dirname "$restore_mark")"
fi
if [ -n "${SKEP_ENCRYPT:-}" ] && ! grep -q key_fingerprint "$SKEP_NODE_DATA_DIR/skep-node.json"; then
    fail "SKEP_ENCRYPT is set, but this cluster is not encrypted; only a restore can encrypt it"
fi
[ -n "${SKEP_SET_UP_ONLY:-}" ] || exec skep node
