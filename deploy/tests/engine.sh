# Gives a test a container engine of its own, with the image of the binary that is its first
# argument. It runs in new network, mount, process and cgroup namespaces, and reaches no network.
# SKEP_IMAGE_CACHE keeps the base image and the layers. SKEP_XTASK may name a built xtask.
set -eu
deploy=$(realpath "$(dirname "$0")/..")

if [ "${1:-}" != --isolated ]; then
    binary=$(realpath "${1:?name a skep binary}")
    shift
    cache=$(realpath -m "${SKEP_IMAGE_CACHE:-$HOME/.cache/skep/containers}")
    mkdir -p "$cache"
    exec 9>"$cache/lock"
    flock 9
    "$deploy/tests/base-image.sh" "$cache"
    stamp=$(cat "$binary" "$deploy"/debian/* | cksum)
    if [ "$(cat "$cache/dist/checksum" 2>/dev/null)" != "$stamp" ]; then
        rm -rf "$cache/dist"
        (cd "$deploy" && ${SKEP_XTASK:-cargo xtask} dist --binary "$binary" --out "$cache/dist")
        rm "$cache"/dist/*.tar.gz
        echo "$stamp" >"$cache/dist/checksum"
    fi
    work=$(mktemp -d)
    groups=
    trap 'rm -rf --one-file-system "$work"
        for group in $groups; do find "$group" -depth -type d -delete; done' EXIT
    trap 'exit 143' INT TERM
    # The test's cgroups lie below the caller's, whose limits therefore still hold.
    while IFS=: read -r _ controllers path; do
        top=/sys/fs/cgroup/${controllers#name=}
        [ -n "$controllers" ] || top=$(findmnt -n -f -t cgroup2 -o TARGET) || continue
        group=$top$path/skep-test-$$
        mkdir "$group"
        groups="$groups $group"
        if [ "$controllers" = cpuset ]; then
            for file in cpuset.cpus cpuset.mems; do cat "$group/../$file" >"$group/$file"; done
        fi
    done </proc/self/cgroup
    cd "$work"
    (
        for group in $groups; do echo 0 >"$group/cgroup.procs"; done
        exec timeout --foreground --signal KILL 1800 \
            unshare --net --pid --cgroup --mount-proc --kill-child \
            env -i PATH="$PATH" HOME="$work" cache="$cache" \
            "$deploy/tests/$(basename "$0")" --isolated "$@"
    )
    exit
fi
. "$deploy/tests/common.sh"
shift

for folder in /run /dev/shm; do mount -t tmpfs none $folder; done
# These mounts show only the test's own cgroups.
umount --recursive /sys/fs/cgroup
if grep -qv '^0::' /proc/self/cgroup; then
    mount -t tmpfs none /sys/fs/cgroup
    for controllers in $(cut -d : -f 2 /proc/self/cgroup); do
        mount --mkdir -t cgroup -o "$controllers" none "/sys/fs/cgroup/${controllers#name=}"
    done
    mount --mkdir -t cgroup2 none /sys/fs/cgroup/unified
else
    mount -t cgroup2 none /sys/fs/cgroup
    mkdir /sys/fs/cgroup/test
    echo 0 >/sys/fs/cgroup/test/cgroup.procs
fi
echo 'nameserver 127.0.0.1' >resolv.conf
mount --bind resolv.conf /etc/resolv.conf

# Podman cleans up after a container without the caller's environment, so it needs the usual paths.
mkdir etc lib
cp /etc/containers/policy.json etc
mount --bind etc /etc/containers
mount --mkdir --bind lib /var/lib/containers
export DOCKER_HOST=unix:///run/engine.sock TMPDIR="$PWD"
cat >etc/containers.conf <<END
[containers]
log_driver = "k8s-file"
pids_limit = 0
default_ulimits = ["nofile=$(ulimit -Hn):$(ulimit -Hn)", "nproc=4096:4096"]
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
static_dir = "$PWD/engine"
volume_path = "$PWD/volumes"
[network]
network_backend = "netavark"
network_config_dir = "$PWD/networks"
END
cat >etc/storage.conf <<END
[storage]
driver = "overlay"
graphroot = "$cache/storage"
runroot = "/run/storage"
END
trap '[ $? -eq 0 ] || for name in $(podman ps --all --format "{{.Names}}"); do
    echo "==> $name" && podman logs --tail 12 "$name"; done 2>&1 | tail -n 80 - ./*.log' EXIT

# An earlier run may have left containers in the cache.
podman ps --all --external --quiet | xargs -r podman rm --force >/dev/null
podman image exists base ||
    podman import -q --change "ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin" "$cache/debian.tar" base
build() {
    podman build --quiet --pull=never --format docker --network host \
        --volume "$cache/packages:/packages:ro" --tag "$1" context
}
mkdir -p context/deploy
cp -a "$deploy/container" context/deploy
cp -a "$cache/dist" context
# The package takes the place of the build stage. The rest of the file is the real one.
sed -e '/^FROM .* AS build/,/^$/c FROM scratch AS build\nCOPY dist /dist' \
    -e 's/^FROM .*debian.*/FROM base/' "$deploy/container/Containerfile" >context/Containerfile
image=$(sed -n 's/^  image: //p' "$deploy/container/compose.yaml")
build "$image"
podman run --rm --no-healthcheck --network none --entrypoint= "$image" cat /usr/bin/skep |
    cksum >found
dpkg-deb --fsys-tarfile context/dist/skep_*.deb | tar -xO ./usr/bin/skep | cksum | cmp -s - found ||
    fail "the image has an older binary"
cat >context/Containerfile <<END
FROM base
RUN apt-get update && apt-get install -y --no-install-recommends caddy
ENV XDG_DATA_HOME=/data
CMD ["caddy", "run", "--config", "/etc/caddy/Caddyfile"]
END
build caddy:2
podman image prune --force >/dev/null
podman system service --time 0 "$DOCKER_HOST" >engine.log 2>&1 &
await test -S /run/engine.sock
