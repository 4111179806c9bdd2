# Syncs with s3cmd, which also probes the settings and ACLs that Skep does not have.
. "$(dirname "$0")/tree.sh"
host=${AWS_ENDPOINT_URL#http://}
s3() {
    s3cmd --config=/dev/null --no-ssl --host="$host" --host-bucket="$host" \
        --access_key="$AWS_ACCESS_KEY_ID" --secret_key="$AWS_SECRET_ACCESS_KEY" "$@"
}

s3 mb s3://from-s3cmd
s3 ls | grep from-s3cmd
s3 sync --multipart-chunk-size-mb=5 up/ s3://from-s3cmd/
s3 info s3://from-s3cmd s3://from-s3cmd/large
s3 modify --add-header=Cache-Control:no-store s3://from-s3cmd/a0
s3 mv s3://from-s3cmd/a-b s3://from-s3cmd/renamed
mv up/a-b up/renamed
mkdir down
s3 sync s3://from-s3cmd/ down/
diff -r up down
s3 rb --recursive s3://from-s3cmd
