# Syncs with rclone, which keeps times and the MD5 of large files in user metadata.
. "$(dirname "$0")/tree.sh"
export RCLONE_S3_PROVIDER=Other RCLONE_S3_ENDPOINT="$AWS_ENDPOINT_URL" RCLONE_S3_UPLOAD_CUTOFF=5M
export RCLONE_S3_ACCESS_KEY_ID="$AWS_ACCESS_KEY_ID" RCLONE_RETRIES=1
export RCLONE_S3_SECRET_ACCESS_KEY="$AWS_SECRET_ACCESS_KEY"

rclone sync up :s3:from-rclone
# A new time is set by a copy of the object onto itself.
touch -d 2021-03-04 up/a0 up/large
rm -r up/a/deep
mv up/a-b up/renamed
rclone sync --track-renames up :s3:from-rclone
# `data` shows all workspaces, and rclone would walk into each of them.
rclone sync "$(mktemp -d -p .)" :s3:data 2>&1 | grep 'not a bucket of its own'
rclone check up :s3:data/from-rclone
rclone check up :s3:from-rclone
rclone copy --s3-endpoint "$OTHER_ENDPOINT" :s3:from-rclone down
diff -r up down
test "$(date -r down/large +%F)" = 2021-03-04
rclone purge :s3:from-rclone
test -z "$(rclone lsd :s3: | grep from-rclone)"
