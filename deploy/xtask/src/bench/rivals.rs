//! Installs the stores that `cargo xtask bench --rivals` compares Skep with.

use std::path::PathBuf;
use std::process::Command;

use super::succeed;
use crate::fault::Fault;
use crate::{packages, target};

/// The packages of conda-forge, and their programs. Garage needs nginx to serve TLS.
const PACKAGES: [(&str, &str); 4] =
    [("minio-server", "minio"), ("seaweedfs", "weed"), ("garage", "garage"), ("nginx", "nginx")];

/// Returns the folder with the rivals' programs, which are installed if they are missing.
pub(super) fn programs() -> Result<PathBuf, Fault> {
    let prefix = target::target_dir()?.join("tools/rivals");
    let folder = prefix.join("bin");
    if PACKAGES.iter().all(|(_package, program)| folder.join(program).exists()) {
        return Ok(folder);
    }
    let micromamba = packages::on_path("micromamba").ok_or_else(|| {
        Fault::new("the other stores are installed with micromamba, which is missing")
    })?;
    let mut command = Command::new(micromamba);
    command.args("create --yes --quiet --override-channels --channel conda-forge".split(' '));
    command.arg("--prefix").arg(prefix).args(PACKAGES.map(|(package, _program)| package));
    succeed(&mut command, "the other stores cannot be installed")?;
    Ok(folder)
}
