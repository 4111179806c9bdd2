//! Applies and destroys a tagged, versioned bucket with OpenTofu and Amazon's provider.

use std::path::Path;

use skep_chaos_tests::skipped::is_short_run;

use super::{S3Site, SCRIPTS};
use crate::programs::{has, program, run};

const INSTALL: &str = "create --yes --quiet --override-channels --channel conda-forge opentofu \
                       terraform-provider-aws --prefix";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn opentofu_applies_and_destroys_a_tagged_versioned_bucket() {
    let test = "opentofu_applies_and_destroys_a_tagged_versioned_bucket";
    if is_short_run(test) || !has(test, "command -v micromamba && command -v aws").await {
        return;
    }
    let programs = tempfile::TempDir::new().unwrap();
    let prefix = programs.path().join("opentofu");
    run(program("micromamba").args(INSTALL.split(' ')).arg(&prefix)).await;
    let site = S3Site::start().await;
    run(site.client("sh", 0).arg(Path::new(SCRIPTS).join("opentofu.sh")).arg(&prefix)).await;
}
