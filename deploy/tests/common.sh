# The start of each test. It moves the script into namespaces with only loopback, whose processes
# and mounts end with it, and gives it an empty working folder. `prepare` runs before, and may
# download.
set -eu
deploy=$(realpath "$(dirname "$0")/..")
if [ "${1:-}" != --isolated ]; then
    work=$(mktemp -d)
    trap 'rm -rf --one-file-system "$work"' EXIT
    prepare
    cd "$work"
    timeout --signal KILL 900 unshare --net --pid --mount-proc --kill-child \
        env -i PATH="$PATH" HOME="$work" ${SKEP_MUTANT:+"SKEP_MUTANT=$SKEP_MUTANT"} \
        "$deploy/tests/$(basename "$0")" --isolated
    exit
fi
ip link set lo up
trap '[ $? -eq 0 ] || tail -n 15 ./*.log' EXIT

fail() {
    echo "FAILED: $*" >&2
    exit 1
}

# Repeats a command until it succeeds.
await() {
    for _ in $(seq 60); do
        if "$@" >await.log 2>&1; then return; fi
        sleep 1
    done
    fail "$*"
}

# `prints TEXT COMMAND…` succeeds if the command's output has the text.
prints() {
    text=$1
    shift
    "$@" 2>&1 | tee output.log | grep -F -e "$text" >/dev/null
}

# `refuses TEXT COMMAND…` requires the command to fail with the text.
refuses() {
    text=$1
    shift
    ! "$@" >output.log 2>&1 || fail "accepted: $*"
    grep -qF -e "$text" output.log || fail "not refused with '$text': $*"
}

# `has_page VERSION FETCH…` requires the web page and its script. VERSION is the output of
# `skep version`, and the command FETCH prints the path that is appended to it.
has_page() {
    case $1 in
    *'build: release'* | *'web: included'*) shift ;;
    *) echo "the page is not checked, because this build does not embed it" && return ;;
    esac
    script=$("$@" / --location --header 'Accept: text/html' |
        sed -n 's/.*<script type="module".* src="\([^"]*\)".*/\1/p')
    [ -n "$script" ] || fail "the page names no script"
    "$@" "$script" --compressed --output /dev/null --write-out '%{content_type}' |
        grep -q javascript || fail "$script is not served"
}
