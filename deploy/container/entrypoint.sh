#!/bin/sh
# Runs a node. On its first start, the node joins the cluster, creates it or restores it.
# With arguments, this runs `skep ARGUMENTS` instead. Without settings, it runs a single node.
#
#   SKEP_SEEDS                without a join secret: the nodes' URLs, separated by spaces
#   SKEP_FOUNDER              the name of the node that creates the cluster if all others are empty
#   SKEP_JOIN_SEEDS           the nodes' RPC addresses, separated by commas, for the join secret
#   SKEP_PEERS                each node's RPC address, if a name among those stands for several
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

devices=${SKEP_DEVICE:-$(sed -n 's/^path *= *"\(.*\)".*/\1/p' "${SKEP_CONFIG:-}" 2>/dev/null || :)}
devices=$(echo "$devices" | sed 's/=[^,]*//g; s/,/ /g')

# Prints the id of the cluster to which an identity file belongs.
cluster_of() {
    sed -n 's/.*"cluster": *"\([0-9a-f-]*\)".*/\1/p' "$1" 2>/dev/null || true
}

# While this mark exists, the node creates no backup target. `skep key export` removes it.
mark_key_unexported() {
    (umask 077 && mkdir -p "$SKEP_NODE_DATA_DIR")
    touch "$SKEP_NODE_DATA_DIR/key-not-exported"
    sync "$SKEP_NODE_DATA_DIR"
}

# Replaces a missing master key by the copy that `copy_key` has left on a disk.
take_key_back() {
    [ -n "${SKEP_NODE_DATA_DIR:-}" ] && [ -n "${SKEP_NODE_MASTER_KEY_FILE:-}" ] || return 0
    own=$(cluster_of "$SKEP_NODE_DATA_DIR/skep-node.json")
    for path in $devices; do
        name=master.key.${own:-$(cluster_of "$path/skep-device.json")}
        for copy in "$(dirname "$path")/$name" "$path/$name"; do
            [ ! -e "$SKEP_NODE_MASTER_KEY_FILE" ] && [ -e "$copy" ] || continue
            [ -n "$own" ] || mark_key_unexported
            skep key import --sheet "$copy" >&2 || true
        done
    done
}

if [ $# -gt 0 ]; then
    # The commands that save a lost node's files need its key.
    take_key_back || true
    exec skep "$@"
fi
trap 'exit 143' TERM INT
umask 077

# The token is kept, because an interrupted join can only be continued with the same token.
token_file=$SKEP_NODE_DATA_DIR.join-token
# Each restore leaves this file, from its first step on.
restore_mark=$SKEP_NODE_DATA_DIR/prepared-for-restore
first_password=$(dirname "$SKEP_NODE_MASTER_KEY_FILE")/first-password
peers=${SKEP_PEERS:-${SKEP_JOIN_SEEDS:-}}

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
    # A node looks like a member before its restore has ended.
    [ ! -e "$SKEP_NODE_DATA_DIR/restore-unfinished" ] || return 1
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

is_encrypted() {
    grep -q key_fingerprint "$SKEP_NODE_DATA_DIR/skep-node.json"
}

# Succeeds if the settings name no node but this one.
is_alone() {
    [ -z "$peers" ] || [ "$peers" = "${SKEP_RPC_ADVERTISE:-}" ] || return 1
    for seed in ${SKEP_SEEDS:-}; do
        [ "${seed#*://}" = "${SKEP_API_ADVERTISE:-}" ] || return 1
    done
}

# For some seconds, tells the other nodes that this one is empty, and asks them. Sets `verdict` to
# `join`, to `found`, or to the reason for waiting.
call_roll() {
    set -- --peer "$peers" --seed "$SKEP_JOIN_SEEDS"
    ! is_founder || set -- "$@" --founder
    ! is_founder || [ ! -e "$restore_mark" ] || set -- "$@" --restoring
    verdict=$(skep roll-call "$@" 2>&1) || sleep 1
}

# `say_why_waiting REASON` also tells a founder's operator how to go on.
say_why_waiting() {
    if [ "${1#waiting}" = "$1" ] || ! is_founder; then
        say_once "$1"
        return
    fi
    step="run \`skep init --spread${SKEP_ENCRYPT:+ --encrypt}\` in this container"
    [ -z "${SKEP_RESTORE_FROM:-}" ] || step="start this container once without seeds"
    say_once "$1. A silent node may hold the cluster, whose files a second cluster would hide." \
        "Start the other nodes. Only if none of them has data, $step"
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
    ! is_key_fleeting ||
        fail "no cluster was created, because $SKEP_NODE_MASTER_KEY_FILE is in memory, so a" \
            "restart would lose the new key. Mount a disk there${SKEP_ENCRYPT:+ that holds no data}"
    [ -z "${is_single:-}" ] || require_empty_volumes
    if [ -n "${is_single:-}" ] && [ -z "${SKEP_ADMIN_PASSWORD_FILE:-}" ]; then
        SKEP_ADMIN_PASSWORD_FILE=$first_password
        mkdir -p "$(dirname "$first_password")"
        head -c 18 /dev/urandom | base64 >"$first_password"
        sync "$first_password" "$(dirname "$first_password")"
        echo "the password of the user admin is in $first_password; read it, then delete it" >&2
    fi
    grep -qs . "${SKEP_ADMIN_PASSWORD_FILE:-}" ||
        fail "no node holds a cluster. If one exists, mount its volumes. To create it, put a" \
            "password into SKEP_ADMIN_PASSWORD_FILE, readable by user $(id -u)" \
            "(with compose.yaml: set SKEP_ADMIN_PASSWORD, and add --force-recreate)"
    mark_key_unexported
    # The output contains the master key, which must not reach the container's log.
    skep init --spread --admin-password-file "$SKEP_ADMIN_PASSWORD_FILE" \
        ${SKEP_ENCRYPT:+--encrypt} >/dev/null
    echo "created a cluster; print its recovery sheet with: skep key export" >&2
}

restore_cluster() {
    case ${SKEP_RESTORE_FLAGS:-} in
    *--new-key*)
        mark_key_unexported
        sheet=" --sheet $SKEP_SHEET_FILE"
        ;;
    esac
    skep restore-cluster --from "$SKEP_RESTORE_FROM" --sheet "$SKEP_SHEET_FILE" --yes --json \
        ${SKEP_ENCRYPT:+--encrypt} ${SKEP_RESTORE_FLAGS:-} >&2
    [ -n "${sheet:-}" ] || rm -f "$SKEP_NODE_DATA_DIR/key-not-exported"
    echo "once all nodes have joined, run: skep backup fill $SKEP_RESTORE_FROM${sheet:-}" >&2
    echo "unless this is a drill, also: skep worker resume mail (and webhooks, backup)" >&2
}

# The settings of a restore may stay on for its own nodes, but the first node of a cluster that was
# never restored is not one of those.
refuse_ignored_restore() {
    [ -n "${SKEP_RESTORE_FROM:-}" ] && is_member || return 0
    [ -e "$restore_mark" ] || ! grep -q '"node": 1,' "$SKEP_NODE_DATA_DIR/skep-node.json" ||
        fail "nothing was restored, because these volumes hold a cluster. To start it, unset" \
            "SKEP_RESTORE_FROM. A restore needs empty volumes (with Compose: compose.drill.yaml)"
    echo "SKEP_RESTORE_FROM is ignored, because these volumes already hold a node" >&2
}

found_cluster() {
    if [ -n "${SKEP_RESTORE_FROM:-}" ]; then restore_cluster; else create_cluster; fi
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

# If it fails, `folder` is the one whose volume holds the key.
has_key_volume() {
    key_volume=$(volume_of "$SKEP_NODE_MASTER_KEY_FILE")
    # The container's root is no volume, and would lose the key.
    for folder in / "$SKEP_NODE_DATA_DIR" ${devices:-/srv/skep/d1}; do
        [ "$(volume_of "$folder")" != "$key_volume" ] || return 1
    done
}

is_in_memory() {
    stat --file-system --format %T "$(existing "$1")" | grep -Eqx 'tmpfs|ramfs'
}

# Succeeds if a restart would erase the key, but not the files. A read-only secret comes back.
is_key_fleeting() {
    is_in_memory "$SKEP_NODE_MASTER_KEY_FILE" || return 1
    [ -w "$(existing "$SKEP_NODE_MASTER_KEY_FILE")" ] || return 1
    for path in "$SKEP_NODE_DATA_DIR" $devices; do
        is_in_memory "$path" || return 0
    done
    return 1
}

has_lasting_key_volume() {
    has_key_volume && ! is_key_fleeting
}

# A node without peers would lose its only key with one volume. So it keeps a copy beside each
# device, whose files are plain anyway, until the key has both a lasting volume and a printed sheet.
copy_key() {
    cluster=$(cluster_of "$SKEP_NODE_DATA_DIR/skep-node.json")
    for path in $devices; do
        place=$(dirname "$path")
        [ "$(volume_of "$place")" = "$(volume_of "$path")" ] || place=$path
        copy=$place/master.key.$cluster
        owner=$(cluster_of "$path/skep-device.json")
        if is_encrypted ||
            { has_lasting_key_volume && [ ! -e "$SKEP_NODE_DATA_DIR/key-not-exported" ]; }; then
            ! cmp -s "$copy" "$SKEP_NODE_MASTER_KEY_FILE" || rm "$copy" || true
        elif is_alone && [ -d "$place" ] && [ "${owner:-$cluster}" = "$cluster" ]; then
            chmod 600 "$copy" 2>/dev/null || true
            # No key file may lie in a configured device. A node also serves with a broken disk.
            skep key import --sheet "$SKEP_NODE_MASTER_KEY_FILE" --set device=/none \
                --set "node.master_key_file=$copy" >/dev/null ||
                echo "the master key has no copy; save it with: skep key export" >&2
        fi
    done
}

# Earlier releases left the first password beside the data, also of an encrypted node.
move_first_password() {
    former=$(dirname "$SKEP_NODE_DATA_DIR")/first-password
    [ -e "$former" ] && [ "$former" != "${SKEP_ADMIN_PASSWORD_FILE:-}" ] || return 0
    has_lasting_key_volume && cp "$former" "$first_password" && sync "$first_password" || return 0
    shred --remove "$former" || true
    echo "the first password of the user admin has moved to $first_password" >&2
}

# Moves a master key that lies beside the data folder to the volume that it now has.
move_key() {
    former=$(dirname "$SKEP_NODE_DATA_DIR")/master.key
    if [ -e "$former" ] && ! [ "$former" -ef "$SKEP_NODE_MASTER_KEY_FILE" ]; then
        # The import is durable, can be repeated, and fails if another key is there.
        skep key import --sheet "$former" >&2
        [ "$SKEP_MOVE_KEY" = copy ] || is_key_fleeting || rm "$former"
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
refuse_ignored_restore
case ${SKEP_ENCRYPT:-} in 0 | false) SKEP_ENCRYPT= ;; esac
# The backup of an encrypted cluster is always restored encrypted.
[ -z "${SKEP_ENCRYPT:-}${SKEP_RESTORE_FROM:-}" ] || has_key_volume ||
    fail "SKEP_NODE_MASTER_KEY_FILE needs a volume of its own, but shares that of $folder"
# Kubernetes may make the files of a volume readable by their group, which a node refuses.
if [ -n "$(find -H "$SKEP_NODE_MASTER_KEY_FILE" -perm /077 2>/dev/null)" ]; then
    chmod 600 "$SKEP_NODE_MASTER_KEY_FILE" 2>/dev/null ||
        fail "others can read $SKEP_NODE_MASTER_KEY_FILE; give it mode 600 and the owner $(id -u)"
fi
[ -z "${SKEP_MOVE_KEY:-}" ] || move_key
take_key_back

failures=0
verdict=
until is_member; do
    # Once a member has answered, a cluster exists, even if it stops answering.
    if [ "$verdict" = join ]; then
        mark_key_unexported
        join_with_secret && break
        # Status 3 means that the cluster cannot answer yet. Any other one needs an operator.
        [ "$status" -eq 3 ] || sleep 4
    elif [ -n "${SKEP_JOIN_SEEDS:-}" ]; then
        call_roll
        if [ "$verdict" = found ] && ! find_seed /healthz; then
            found_cluster
            break
        fi
        case $verdict in
        join) ;;
        found) say_once "waiting, because a node answers at $seed" && sleep 1 ;;
        *) say_why_waiting "$verdict" ;;
        esac
        # A pause would be silence to the founder.
        continue
    elif find_seed /readyz; then
        mark_key_unexported
        join_with_token && break
        # Endless attempts with a wrong password would lock the administrator out.
        failures=$((failures + 1))
        [ "$failures" -lt 3 ] || exit 1
    elif is_founder && is_alone && ! find_seed /healthz; then
        found_cluster
        break
    else
        # Without a join secret, no node can prove that it is empty.
        say_why_waiting "waiting for the cluster at: ${SKEP_SEEDS:-no seed is set}"
    fi
    sleep 1
done
# An operator's `skep init` may still be closing its files.
flock --wait 5 "$SKEP_NODE_DATA_DIR/skep-node.lock" true || true
await_key
rm -f "$token_file"
if [ -n "${SKEP_ENCRYPT:-}" ] && ! is_encrypted; then
    fail "SKEP_ENCRYPT is set, but this cluster is not encrypted; only a restore can encrypt it"
fi
copy_key
move_first_password
[ -n "${SKEP_SET_UP_ONLY:-}" ] || exec skep node
