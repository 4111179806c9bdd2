# Applies, changes and destroys a bucket. $1 is the folder in which conda-forge's OpenTofu and its
# provider are installed.
set -eux
PATH=$1/bin:$PATH

# The provider comes from that folder. Whatever is not for loopback goes to the node as a proxy, so
# nothing leaves the machine.
export CHECKPOINT_DISABLE=1 AWS_EC2_METADATA_DISABLED=true TF_CLI_CONFIG_FILE="$PWD/tofurc"
export HTTP_PROXY="$AWS_ENDPOINT_URL" HTTPS_PROXY="$AWS_ENDPOINT_URL" NO_PROXY=127.0.0.1
unset http_proxy https_proxy no_proxy
cat > tofurc <<END
provider_installation {
  filesystem_mirror {
    path = "$1/plugins"
  }
}
END

cat > main.tf <<END
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}

provider "aws" {
  s3_use_path_style           = true
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  max_retries                 = 2
  endpoints {
    s3        = "$AWS_ENDPOINT_URL"
    s3control = "$AWS_ENDPOINT_URL"
  }
}

variable "team" {}

resource "aws_s3_bucket" "it" {
  bucket        = "from-tofu"
  force_destroy = true
  tags          = { team = var.team }
}

resource "aws_s3_bucket_versioning" "it" {
  bucket = aws_s3_bucket.it.id
  versioning_configuration {
    status = "Enabled"
  }
}
END

ask() {
  aws --endpoint-url "$AWS_ENDPOINT_URL" --output text s3api "$@"
}

tofu init -no-color
for team in red blue; do
  tofu apply -no-color -auto-approve -var team=$team
  test "$(ask get-bucket-tagging --bucket from-tofu --query 'TagSet[0].Value')" = $team
  ask put-object --bucket from-tofu --key notes/a --body main.tf
done
tofu plan -no-color -detailed-exitcode -var team=blue
ask delete-object --bucket from-tofu --key notes/a
test "$(ask list-object-versions --bucket from-tofu --query 'length(Versions)')" = 2
tofu destroy -no-color -auto-approve -var team=blue
ask head-bucket --bucket from-tofu 2>&1 | grep 404
