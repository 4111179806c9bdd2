#!/bin/sh
# The steps around an off-site backup in the locked bucket `vault`. The argument selects one.
set -eu

aws() { command aws --endpoint-url "$AWS_ENDPOINT_URL" "$@"; }
keys() {
    aws s3api list-objects-v2 --bucket vault --query '(Contents || `[]`)[].[Key]' --output text
}
versions() {
    aws s3api list-object-versions --bucket vault \
        --query "{Objects: $1[].{Key: Key, VersionId: VersionId}}"
}

case $1 in
create)
    aws s3api create-bucket --bucket vault --object-lock-enabled-for-bucket
    aws s3api put-object-lock-configuration --bucket vault --object-lock-configuration \
        'ObjectLockEnabled=Enabled,Rule={DefaultRetention={Mode=COMPLIANCE,Days=30}}'
    ;;
renew)
    end=$(date -u -d '+31 days' +%FT%TZ)
    keys | while read -r key; do
        aws s3api put-object-retention --bucket vault --key "$key" \
            --retention "Mode=COMPLIANCE,RetainUntilDate=$end"
    done
    date -u +%FT%T.%NZ > last-good-time
    ;;
destroy)
    versions Versions > before
    versions '[Versions, DeleteMarkers]' > everything
    aws s3api delete-objects --bucket vault --delete file://everything --bypass-governance-retention
    versions Versions | cmp - before
    keys | while read -r key; do install -D before "ruined/$key"; done
    aws s3 cp --recursive ruined s3://vault
    if aws s3 rb --force s3://vault; then exit 1; fi
    test -z "$(keys)"
    ;;
rescue)
    rclone config create vault s3 provider=Other env_auth=true endpoint="$AWS_ENDPOINT_URL"
    rclone copy --s3-version-at "$(cat last-good-time)" vault:vault/skep rescued
    ;;
esac
