#!/bin/sh
# Runs the real image and the Compose files under Podman, as root:
#   containers.sh SKEP_BINARY [single] [founder] [unusual] [losses]
. "$(dirname "$0")/engine.sh"

password='a long password'
compose() { docker-compose --progress quiet "$@"; }
up() { compose up --detach --no-build "$@"; }
# Chooses the files that are added to compose.yaml.
use() {
    export COMPOSE_FILE="$deploy/container/compose.yaml"
    for name; do COMPOSE_FILE=$COMPOSE_FILE:$deploy/container/compose.$name.yaml; done
}
on() { node=$1 && shift && podman exec --interactive "skep-$node-1" skep "$@"; }
logs() { await prints "$2" podman logs "$1"; }
healthy() { for name; do await podman healthcheck run "$name"; done; }
is_settled() {
    on n1 status --json | jq -e '.warnings, .settled and (.nodes | length == 3)
        and ([.devices[] | select(.state == "active")] | length == 3)'
}
settle() {
    healthy skep-n1-1 skep-n2-1 skep-n3-1
    await is_settled
}
web() { path=$1 && shift && curl -sS --fail-with-body --max-time 60 $trust "$url$path" "$@"; }
admin() { web "$@" --user "admin:$password"; }
upload() { for file in files/*; do await admin /dav/common-files/ --upload-file "$file"; done; }
has_file() { admin "/dav/common-files/${1#files/}" | cmp - "$1"; }
has_files() { for file in files/*; do await has_file "$file"; done; }

mkdir files
echo tiny >files/tiny
head -c 9000000 /dev/urandom >files/large
for name in Comb.heic Comb.mp4 Report.pdf; do cp "$deploy/../api/ui/tests/documents/$name" files; done

single() (
    url=http://127.0.0.1:7000 trust=
    volumes='--volume state:/var/lib/skep --volume disk:/srv/skep'
    start() { podman run -d --replace --name one -p 127.0.0.1:7000:7000 $volumes "$@" "$image"; }
    stranger() { podman run --rm --no-healthcheck --user 1234 "$@" "$image"; }

    echo "the image alone starts one node, with a password of its own and all previews"
    start
    healthy one
    password=$(podman exec one cat /var/lib/skep/first-password)
    ! prints "$password" podman logs one || fail "the log shows the password"
    podman exec one skep key export >sheet
    upload
    for name in Comb.heic Comb.mp4 Report.pdf; do
        admin /a/skep/thumbnail/common-files/$name --output thumbnail.out ||
            fail "$name: $(cat thumbnail.out)"
    done
    orphan=$(podman exec one sh -c 'sleep 1 >/dev/null 2>&1 & echo $!')
    await podman exec one test ! -e "/proc/$orphan"

    echo "a killed container returns with its files and the page"
    podman kill one
    start
    has_files
    has_page "$(podman exec one skep version)" web
    podman stop one

    echo "a wrong owner gets one message, whose command is enough"
    refuses 'have another owner' stranger $volumes
    [ "$(wc -l <output.log)" = 1 ]
    podman run --rm --user 0 --entrypoint= $volumes "$image" $(grep -o 'chown .*' output.log)

    echo "without other nodes or its copy, a lost key is imported into the waiting container"
    rm volumes/state/_data/master.key volumes/disk/_data/master.key.*
    start --user 1234
    logs one 'skep key import'
    podman exec --interactive one skep key import --sheet /dev/stdin <sheet
    has_files
    podman rm --force one

    echo "no new cluster starts on volumes that hold something"
    refuses '--offline' stranger --volume disk:/srv/skep
    refuses 'are not empty' stranger --volume state:/srv/skep
    podman volume rm state disk
)

founder() (
    url=http://127.0.0.1:7000 trust=
    use
    export SKEP_ADMIN_PASSWORD="$password"
    up
    settle
    upload
    for order in before with after; do
        echo "a founder that returns empty $order its peers creates no cluster"
        compose stop --timeout 0
        podman rm skep-n1-1
        podman volume rm skep_n1-state skep_n1-disk skep_n1-key
        case $order in
        before) up n1 && logs skep-n1-1 'waiting for n2:7100, n3:7100' ;;
        after) up n2 n3 && healthy skep-n2-1 skep-n3-1 ;;
        esac
        up
        logs skep-n1-1 'skep node replace n1 --yes'
        await on n3 node replace n1 --yes
        settle
        has_files
        ! prints 'created a cluster' podman logs skep-n1-1 || fail "a second cluster"
    done
    compose down --volumes --timeout 0
)

unusual() (
    echo "another user, a read-only root, certificates, a proxy, service links and only IPv6"
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=n2 -keyout tls.key -out tls.crt 2>/dev/null
    echo "$password" >password
    chown 1234 tls.key password
    podman network create --subnet fd00:5ce9::/64 six
    cat >unusual.yaml <<END
services:
  n1: &node
    user: "1234:1234"
    ports: !reset []
    volumes: ["$PWD/tls.key:/tls.key:ro", "$PWD/tls.crt:/tls.crt:ro"]
    environment:
      http_proxy: http://127.0.0.1:9
      SKEP_API_SERVICE_HOST: 127.0.0.1
      SKEP_API_TLS_KEY_FILE: /tls.key
      SKEP_API_TLS_CERTIFICATE_FILE: /tls.crt
  n2: *node
  n3: *node
networks:
  default: { name: six, external: true }
END
    use read-only
    COMPOSE_FILE=$COMPOSE_FILE:$PWD/unusual.yaml
    (export SKEP_ADMIN_PASSWORD_FILE="$PWD/password" && up)
    settle

    echo "a later start needs no password, and only reads the key's volume"
    echo 'services: { n1: { volumes: ["n1-key:/var/lib/skep-key:ro"] } }' >key.yaml
    COMPOSE_FILE=$COMPOSE_FILE:$PWD/key.yaml
    up
    settle

    echo "a removed node may stop, and does not get the key again"
    on n1 node remove n3 --yes --force --wait
    on n3 node ok-to-stop --wait 30
    lose n3 key
    logs skep-n3-1 'not a member any more'
    compose down --volumes --timeout 0
)

# `lose NODE VOLUME…` starts a node again, with new volumes in place of these.
lose() {
    lost=$1 && shift
    podman rm --force --time 0 "skep-$lost-1"
    for volume; do
        if [ "$volume" = key ] && [ -n "${SKEP_KEY_DIR:-}" ]; then
            rm "$SKEP_KEY_DIR/$lost"/*
        else
            podman volume rm "skep_$lost-$volume"
        fi
    done
    up "$lost"
}

session() { web /a/frontend/session --json "{\"AuthInfo\": {$1}}"; }
first_step() { session "\"type\": \"credentials\", \"login\": \"ann\", \"password\": \"$password\""; }
add_factor() {
    bearer="Authorization: Bearer $(first_step | jq -er .JWT)"
    seed=$(web /a/skep/factors/new --header "$bearer" --json {} | jq -er .Secret)
    web /a/skep/factors --header "$bearer" --output /dev/null --json \
        "{\"Secret\": \"$seed\", \"Code\": \"$(oathtool --totp -b "$seed")\", \"Password\": \"$password\"}"
}
sign_in() {
    ticket=$(first_step | jq -er .TriggerInfo.ticket)
    code=$(oathtool --totp -b "$seed")
    session "\"type\": \"step\", \"ticket\": \"$ticket\", \"code\": \"$code\"" | jq -e '.JWT > ""'
}

start_behind_caddy() {
    mkfs.ext4 -q -F keys.disk 8M
    mount --mkdir -o loop keys.disk keys
    install -d -o 10001 -m 700 keys/n1 keys/n2 keys/n3 keys/join
    up
    healthy skep-n1-1 skep-n2-1 skep-n3-1
    await cp volumes/skep_caddy/_data/caddy/pki/authorities/local/root.crt .
}

losses() (
    url=https://files.test trust='--cacert root.crt --resolve files.test:443:127.0.0.1'
    export SKEP_DOMAIN=files.test SKEP_CADDY_OPTIONS=local_certs SKEP_CADDY_IMAGE=localhost/caddy:2 \
        SKEP_KEY_DIR="$PWD/keys" SKEP_BACKUP_DIR="$PWD/backups"
    install -d -o 10001 backups

    echo "an encrypted cluster serves through Caddy"
    use caddy encrypt backup
    (export SKEP_ADMIN_PASSWORD="$password" && start_behind_caddy)
    settle
    upload
    refuses 404 web /metrics
    on n1 user create ann --password-file /etc/skep/admin-password
    add_factor
    on n1 key export >old-sheet
    compose stop n2
    for _ in 1 2 3; do has_file files/large; done
    compose start n2
    settle

    for kind in disk key; do
        echo "a lost $kind volume needs no operator"
        lose n1 $kind
        settle
        has_files
    done
    prints 'fetched its lost master key' compose logs n2 n3

    echo "after a lost state volume, the message is enough"
    lose n2 state
    logs skep-n2-1 'skep node replace n2 --yes'
    await on n3 node replace n2 --yes
    lose n2 disk
    settle
    has_files

    echo "so it is after the founder has lost all volumes, and the join secret"
    rm keys/join/secret
    lose n1 state disk key
    logs skep-n1-1 'skep node replace n1 --yes'
    await on n3 node replace n1 --yes
    settle
    has_files
    # The new node may call it once while it replays the log.
    sleep 5
    ! prints BadCertificate podman logs --since 5s skep-n2-1 || fail "its predecessor is called"

    echo "only the backup and the sheet remain, and are restored with a new key"
    refuses 'skep key export' on n1 backup run /var/backups/skep/old
    on n1 key export | cmp - old-sheet
    on n1 backup run /var/backups/skep/old
    compose down --volumes
    cp -a keys old-keys
    umount keys
    chmod 644 old-sheet
    export SKEP_RESTORE_FOLDER="$PWD/backups/old" SKEP_RESTORE_FROM=/mnt/backup \
        SKEP_SHEET_FILE="$PWD/old-sheet" SKEP_RESTORE_FLAGS=--new-key
    use caddy encrypt backup restore
    start_behind_caddy
    on n1 backup fill /mnt/backup --sheet /run/secrets/sheet
    use caddy encrypt backup
    up
    settle
    has_files
    sign_in

    echo "the old key opens no new backup or volume, and no old secret lets a node join"
    refuses 'skep key export' on n1 backup run /var/backups/skep/new --new
    on n1 key export | grep -c . >/dev/null
    on n1 backup run /var/backups/skep/new --new
    holder() {
        podman run --rm --network skep_default --volume "$PWD/backups:/backups" \
            --volume "$PWD/old-keys:/old" --env SKEP_NODE_MASTER_KEY_FILE=/old/n3/master.key "$@"
    }
    holder "$image" backup verify /backups/old
    refuses 'does not open' holder "$image" backup verify /backups/new
    refuses 'another master key' holder --volume skep_n3-state:/var/lib/skep:ro "$image" status
    refuses 'another join secret' holder --env SKEP_RPC_JOIN_SECRET_FILE=/old/join/secret \
        "$image" join --seed n1:7100,n2:7100,n3:7100 --set node.name=n4
    compose down --volumes --timeout 0
)

for part in ${*:-single founder unusual losses}; do $part </dev/null; done
echo passed
