# Copies, syncs and presigns with the AWS command line.
. "$(dirname "$0")/tree.sh"
s3() { aws --endpoint-url "$AWS_ENDPOINT_URL" s3 "$@"; }

s3 mb s3://from-aws
s3 sync up s3://from-aws
# A listing in the wrong order would make this upload or delete something.
again=$(s3 sync --delete up s3://from-aws)
test -z "$again"
s3 cp s3://from-aws/large s3://from-aws/copy
cp up/large up/copy
aws --endpoint-url "$OTHER_ENDPOINT" s3 sync s3://from-aws down
diff -r up down
curl -fsS "$(s3 presign 's3://from-aws/x&y=z')" | cmp - 'up/x&y=z'
# `data` shows all workspaces, so a sync to it must name one.
s3 mb s3://data
s3 sync --delete "$(mktemp -d -p .)" s3://data 2>&1 | grep 'not a bucket of its own'
s3 sync --delete up s3://data/from-aws
