#!/bin/sh
# Installs the package in a minimal Debian that systemd boots, and operates its node.
# It packages the `skep` on PATH. SKEP_DEBIAN may name a tree from an earlier debootstrap.
prepare() {
    if [ -n "${SKEP_DEBIAN:-}" ]; then
        cp -a "$SKEP_DEBIAN" "$work/debian"
    else
        # The binary needs the libraries of the release on which it was built.
        debootstrap --variant=minbase --include=systemd,systemd-sysv,dbus,curl,ca-certificates \
            "$(. /etc/os-release && echo "$VERSION_CODENAME")" "$work/debian"
    fi
    ${SKEP_XTASK:-cargo xtask} dist --binary "$(command -v skep)" --out "$work/debian/opt"
}
. "$(dirname "$0")/common.sh"

guest() { nsenter --target "$(pgrep -o -x systemd)" --all env PATH=/usr/sbin:/usr/bin "$@"; }
skep() { guest runuser -u skep -- env SKEP_CONFIG=/etc/skep/skep.toml skep "$@"; }
web() { path=$1 && shift && guest curl -fsS "http://127.0.0.1:7000$path" "$@"; }
file() { web /dav/common-files/f -u 'admin:a long password' "$@"; }
has_file() { file | cmp - debian/usr/bin/bash; }

mount -t tmpfs none /run
systemd-nspawn -D debian --boot --register=no --keep-unit --private-network --console=pipe \
    >boot.log 2>&1 &
await guest systemctl is-active multi-user.target
guest sh -c 'dpkg --install /opt/skep_*.deb'
echo 'a long password' >debian/opt/password
skep init --admin-password-file /opt/password >/dev/null
guest systemctl enable --now skep
await file --upload-file /usr/bin/bash

echo "a reload needs no procps, and keeps the process"
[ ! -e debian/bin/kill ]
process=$(guest systemctl show -p MainPID skep)
guest systemctl reload skep
has_file
prints "$process" guest systemctl show -p MainPID skep

echo "a folder that the unit closes is refused, and the schedule stays"
skep backup schedule /var/backups/skep/to
await skep backup verify /var/backups/skep/to
guest install -d -o skep /mnt/nas /home/nas
for folder in /mnt/nas /home/nas /var/tmp; do
    refuses ReadWritePaths skep backup schedule $folder/to --new
done
refuses ReadWritePaths skep backup schedule /var/backups/skep/to --scratch /mnt/nas
refuses ReadWritePaths skep device add /mnt/nas/d2
prints /var/backups/skep/to skep backup status

echo "the advice helps"
mkdir debian/etc/systemd/system/skep.service.d
printf '[Service]\nReadWritePaths=/mnt/nas\n' >debian/etc/systemd/system/skep.service.d/nas.conf
guest systemctl daemon-reload
guest systemctl restart skep
await skep backup schedule /mnt/nas/to --new
await skep backup verify /mnt/nas/to
skep device add /mnt/nas/d2

echo "a killed node returns, and a purge keeps its data"
guest systemctl kill --signal KILL skep
await prints NRestarts=1 guest systemctl show -p NRestarts skep
await has_file
has_page "$(skep version)" web
guest dpkg --purge skep
refuses inactive guest systemctl is-active skep
ls debian/etc/skep/master.key debian/var/lib/skep/node/skep-node.json
kill $!
wait
