#!/bin/sh
# Runs a node. On its first start, the node joins the cluster, creates it or restores it.
# With arguments, this runs `skep ARGUMENTS` instead. Without settings, it runs a single node.
#
#   SKEP_SEEDS                without a join secret: the nodes' URLs, separated by spaces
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

# Adapts the addresses of the image's configuration, and leaves any other one alone.
if grep -qsx 'advertise = "127.0.0.1:7100"' "${SKEP_CONFIG:-}"; then
    case ${SKEP_API_LISTEN:-} in
    '' | 0.0.0.0:* | '[::]':*) ;;
    *) export SKEP_API_ADVERTISE="${SKEP_API_ADVERTISE:-$SKEP_API_LISTEN}" ;;
    esac
    [ -z "${SKEP_RPC_LISTEN:-}" ] ||
        export SKEP_RPC_ADVERTISE="${SKEP_RPC_ADVERTISE:-$SKEP_RPC_LISTEN}"
    if [ -n "${SKEP_SEEDS:-}${SKEP_JOIN_SEEDS:-}" ]; then
        : "${SKEP_NODE_NAME:?a node of a cluster needs a name}"
        : "${SKEP_RPC_ADVERTISE:?set it to the HOST:7100 at which the other nodes reach this one}"
    elif [ -z "${SKEP_FOUNDER:-}${SKEP_RPC_ADVERTISE:-}" ]; then
        is_single=1
    fi
    # If the kernel has IPv6, one socket serves both families.
    if grep -qsx 0 /proc/sys/net/ipv6/bindv6only; then
        export SKEP_API_LISTEN="${SKEP_API_LISTEN:-[::]:7000}"
        export SKEP_RPC_LISTEN="${SKEP_RPC_LISTEN:-[::]:7100}"
        [ "${SKEP_METRICS_LISTEN:-}" != 0.0.0.0:7200 ] || SKEP_METRICS_LISTEN='[::]:7200'
    fi
fi
[ $# -eq 0 ] || exec skep "$@"
trap 'exit 143' TERM INT
umask 077

# The token is kept, because an interrupted join can only be continued with the same token.
token_file=$SKEP_NODE_DATA_DIR.join-token
# A node looks like a member before its restore has ended, so this file marks that time.
restore_mark=$SKEP_NODE_DATA_DIR.restoring
first_password=$(dirname "$SKEP_NODE_DATA_DIR")/first-password
devices=${SKEP_DEVICE:-$(sed -n 's/^path *= *"\(.*\)".*/\1/p' "$SKEP_CONFIG")}
devices=$(echo "$devices" | sed 's/=[^,]*//g; s/,/ /g')

fail() {
    echo "error: $*" >&2
    exit 2
}

# Prints a message unless it was also the last one.
say_once() {
    [ "$*" = "${said:-}" ] || echo "$*" >&2
    said=$*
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

# Succeeds if a seed's RPC port accepts connections, even if its node hangs or lacks a quorum.
find_rpc_seed() {
    while read -r address; do
        [ -n "$address" ] || continue
        made=$(request --max-time 5 -o /dev/null -w '%{num_connects}' "$address") || true
        [ "${made:-0}" = 0 ] || return 0
    done <<END
$(echo "${SKEP_JOIN_SEEDS:-}" | tr , '\n')
END
    return 1
}

join_with_secret() {
    status=0
    answer=$(skep join --seed "$SKEP_JOIN_SEEDS" 2>&1) || status=$?
    say_once "$answer"
    return $status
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

join_with_token() {
    if [ -s "$token_file" ]; then
        skep join --token-file "$token_file" && return
        # Status 3 means that no node answered, so the token may still be good.
        [ $? -ne 3 ] || return 1
    fi
    fetch_token && skep join --token-file "$token_file"
}

is_founder() {
    [ -n "${is_single:-}" ] || [ "${SKEP_NODE_NAME:-n1}" = "${SKEP_FOUNDER:-}" ]
}

# Nobody has asked for a new cluster, so files that may belong to another one must prevent it.
require_empty_volumes() {
    # This file is left by an interrupted `skep init`, which can be repeated.
    [ ! -e "$SKEP_NODE_DATA_DIR/skep-node.json" ] || return 0
    for path in $devices "$SKEP_NODE_DATA_DIR" "$SKEP_NODE_MASTER_KEY_FILE"; do
        volume=$(volume_of "$path")
        [ "$volume" != / ] || continue
        found=$(find "$volume" -name lost+found -prune -o -type f ! -empty ! -name '*.lock' \
            ! -path "${SKEP_ADMIN_PASSWORD_FILE:-$first_password}" -print -quit)
        [ -z "$found" ] || fail "the volumes hold no node, but are not empty ($found)." \
            "Mount the right ones, or set SKEP_FOUNDER=${SKEP_NODE_NAME:-n1} to create a cluster"
    done
}

create_cluster() {
    for path in $devices; do
        # The node refuses a device without its data folder, and says how to save the files.
        [ ! -e "$path/skep-device.json" ] || exec skep node
    done
    [ -z "${is_single:-}" ] || require_empty_volumes
    if [ -n "${is_single:-}" ] && [ -z "${SKEP_ADMIN_PASSWORD_FILE:-}" ]; then
        SKEP_ADMIN_PASSWORD_FILE=$first_password
        head -c 18 /dev/urandom | base64 >"$first_password"
        sync "$first_password" "$(dirname "$first_password")"
        echo "the password of the user admin is in $first_password; read it, then delete it" >&2
    fi
    grep -qs . "${SKEP_ADMIN_PASSWORD_FILE:-}" ||
        fail "no other node answers. If the cluster exists, start them. To create it, put a" \
            "password into SKEP_ADMIN_PASSWORD_FILE, readable by user $(id -u)" \
            "(with compose.yaml: set SKEP_ADMIN_PASSWORD, and add --force-recreate)"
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
    case ${SKEP_RESTORE_FLAGS:-} in *--new-key*) sheet=" --sheet $SKEP_SHEET_FILE" ;; esac
    echo "once all nodes have joined, run: skep backup fill $SKEP_RESTORE_FROM${sheet:-}" >&2
    echo "unless this is a drill, also: skep worker resume mail (and webhooks, backup)" >&2
}

# Prints a path if it exists, and otherwise the nearest folder above it that does.
existing() {
    if [ -e "$1" ]; then echo "$1"; else existing "$(dirname "$1")"; fi
}

# Prints the mount point of a path, which need not exist.
volume_of() {
    findmnt --noheadings --first-only --output TARGET --target "$(existing "$1")"
}

# Prints the volume of each path from which another owner shuts this user out. A file that is named
# here is only read. The depth keeps the search short on a full disk.
closed_volumes() {
    for path; do
        [ ! -f "$path" ] || [ ! -r "$path" ] || continue
        [ -e "$path" ] && depth=3 || depth=0
        found=$(timeout 10 find -H "$(existing "$path")" -maxdepth $depth -name lost+found -prune \
            -o ! -uid "$(id -u)" ! \( -readable -writable \) -print -quit 2>/dev/null) || true
        [ -z "$found" ] || volume_of "$found"
    done | grep -vx / | sort -u | paste -s -d ' '
}

check_owners() {
    set -- "$SKEP_NODE_DATA_DIR" "$SKEP_NODE_MASTER_KEY_FILE" \
        ${SKEP_MAKE_JOIN_SECRET:+"$SKEP_RPC_JOIN_SECRET_FILE"}
    closed=$(closed_volumes "$@" $devices)
    [ -n "$closed" ] || return 0
    echo "error: this container runs as user $(id -u), but files in $closed have another owner." \
        "Run it as that owner, or stop it and run this as root with the same volumes:" \
        "chown -R $(id -u) $closed" >&2
    # A member still votes and serves without a disk.
    is_member && [ -z "$(closed_volumes "$@")" ] || exit 2
}

# The container stays up meanwhile, so that the key can also be imported by hand.
await_key() {
    [ ! -e "$SKEP_NODE_MASTER_KEY_FILE" ] || return 0
    echo "the master key $SKEP_NODE_MASTER_KEY_FILE is missing. Unless another node sends it," \
        "pipe the recovery sheet into this container's \`skep key import --sheet /dev/stdin\`" >&2
    until [ -e "$SKEP_NODE_MASTER_KEY_FILE" ]; do
        if find_rpc_seed; then join_with_secret || sleep 4; fi
        sleep 1
    done
}

require_key_volume() {
    key_volume=$(volume_of "$SKEP_NODE_MASTER_KEY_FILE")
    # The container's root is no volume, and would lose the key.
    for folder in / "$SKEP_NODE_DATA_DIR" ${devices:-/srv/skep/d1}; do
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

check_owners
[ -z "${SKEP_MAKE_JOIN_SECRET:-}" ] || make_join_secret
for pair in ${SKEP_ZONES:-}; do
    [ "${pair%%=*}" != "${SKEP_MACHINE:-}" ] || export SKEP_NODE_ZONE="${pair#*=}"
done
skep config check >/dev/null
case ${SKEP_ENCRYPT:-} in 0 | false) SKEP_ENCRYPT= ;; esac
# The backup of an encrypted cluster is always restored encrypted.
[ -z "${SKEP_ENCRYPT:-}${SKEP_RESTORE_FROM:-}" ] || require_key_volume
# Kubernetes may make the files of a volume readable by their group, which a node refuses.
if [ -n "$(find -H "$SKEP_NODE_MASTER_KEY_FILE" -perm /077 2>/dev/null)" ]; then
    chmod 600 "$SKEP_NODE_MASTER_KEY_FILE" 2>/dev/null ||
        fail "others can read $SKEP_NODE_MASTER_KEY_FILE; give it mode 600 and the owner $(id -u)"
fi
[ -z "${SKEP_MOVE_KEY:-}" ] || move_key

failures=0
until is_member; do
    if find_rpc_seed; then
        join_with_secret && break
        # Status 3 means that the cluster cannot answer yet. Any other one needs an operator.
        [ "$status" -eq 3 ] || sleep 4
        # A cluster exists, even if it stops answering.
        SKEP_FOUNDER=
    elif [ -z "${SKEP_JOIN_SEEDS:-}" ] && find_seed /readyz; then
        join_with_token && break
        # Endless attempts with a wrong password would lock the administrator out.
        failures=$((failures + 1))
        [ "$failures" -lt 3 ] || exit 1
    elif is_founder && ! find_seed /healthz; then
        if [ -n "${SKEP_RESTORE_FROM:-}" ]; then restore_cluster; else create_cluster; fi
        break
    else
        say_once "waiting for the cluster at: ${SKEP_JOIN_SEEDS:-${SKEP_SEEDS:-no seed is set}}"
    fi
    sleep 1
done
await_key
rm -f "$token_file"
if [ -e "$restore_mark" ]; then
    rm "$restore_mark"
    sync "$(dirname "$restore_mark")"
fi
if [ -n "${SKEP_ENCRYPT:-}" ] && ! grep -q key_fingerprint "$SKEP_NODE_DATA_DIR/skep-node.json"; then
    fail "SKEP_ENCRYPT is set, but this cluster is not encrypted; only a restore can encrypt it"
fi
[ -n "${SKEP_SET_UP_ONLY:-}" ] || exec skep node
