//! Installs the programs that check the files in `deploy/` and the examples of the manual.
//!
//! Debian's package is preferred. If there is none, or only an old one, and `micromamba` is
//! present, conda-forge's package goes into the target folder. Otherwise the test is skipped.

use std::env;
use std::ffi::OsString;
use std::path::PathBuf;
use std::process::{Command, Stdio};

use super::TestOptions;
use crate::fault::Fault;
use crate::{output, packages, target};

struct DeploymentTool {
    /// A shell command that succeeds if a usable version is installed.
    probe: &'static str,
    /// The Debian package and its lowest usable major version.
    debian: Option<(&'static str, u32)>,
    conda: &'static str,
}

const TOOLS: [DeploymentTool; 2] = [
    DeploymentTool { probe: "helm version", debian: None, conda: "kubernetes-helm" },
    DeploymentTool {
        probe: "(docker compose config --help; docker-compose config --help) | grep json",
        debian: Some(("docker-compose", 2)),
        conda: "docker-compose",
    },
];

/// The control plane of Kubernetes, which only a long test needs.
const LONG_TOOLS: [DeploymentTool; 3] = [
    DeploymentTool { probe: "etcd --version", debian: None, conda: "etcd" },
    DeploymentTool { probe: "kube-apiserver --version", debian: None, conda: "kubernetes-server" },
    DeploymentTool { probe: "kubectl version --client", debian: None, conda: "kubernetes-client" },
];

/// Each program that boots the package or runs the image in a long test, and its Debian package.
const LONG_PACKAGES: [(&str, &str); 9] = [
    ("debootstrap", "debootstrap"),
    ("systemd-nspawn", "systemd-container"),
    ("runc", "runc"),
    ("podman", "podman"),
    ("/usr/lib/podman/netavark", "netavark"),
    ("/usr/lib/podman/aardvark-dns", "aardvark-dns"),
    ("iptables", "iptables"),
    ("jq", "jq"),
    ("oathtool", "oathtool"),
];

/// Installs the tools that are missing. A failed installation is only a warning.
pub(super) fn install_missing(options: &TestOptions) -> Result<(), Fault> {
    for (program, package) in LONG_PACKAGES {
        if options.long
            && packages::on_path(program).is_none()
            && let Err(fault) = packages::install_if_recent(package, 1)
        {
            output::warning(&fault.to_string());
        }
    }
    for tool in TOOLS.iter().chain(LONG_TOOLS.iter().filter(|_| options.long)) {
        if let Some((name, major_min)) = tool.debian
            && !tool.works()?
            && let Err(fault) = packages::install_if_recent(name, major_min)
        {
            output::warning(&fault.to_string());
        }
        if !tool.works()? && !tool.install_with_micromamba()? {
            output::warning(&format!(
                "{} is missing, and only micromamba can install it: its test is counted as skipped",
                tool.conda
            ));
        }
    }
    Ok(())
}

/// Unpacks Debian's servers into the target folder. Installing them would start their services.
pub(super) fn unpack_servers() -> Result<(), Fault> {
    const SCRIPT: &str = r#"mkdir -p "$0/bin" && cd "$0" && apt-get -q download "$1" &&
        dpkg-deb -x "$1"_*.deb . && rm "$1"_*.deb && mv usr/*bin/* bin"#;
    let folder = servers_folder()?;
    // Debian 12 has promtool in the package of Prometheus.
    let same_names = ["prometheus", "promtool", "nginx"].map(|name| (name, name));
    for (name, program) in same_names.into_iter().chain([("clamav-daemon", "clamd")]) {
        if !folder.join("bin").join(program).exists() {
            let status = Command::new("sh").args(["-c", SCRIPT]).arg(&folder).arg(name).status();
            if !status.is_ok_and(|status| status.success()) {
                output::warning(&format!("{name} could not be fetched: its test may be skipped"));
            }
        }
    }
    Ok(())
}

fn servers_folder() -> Result<PathBuf, Fault> {
    Ok(target::target_dir()?.join("tools/servers"))
}

/// Returns `PATH` with the folders of these tools and of the client programs in front.
pub(crate) fn search_path() -> Result<OsString, Fault> {
    let mut path = OsString::new();
    let clients = super::client_programs::folders()?.map(Ok);
    let tools = TOOLS.iter().chain(&LONG_TOOLS).map(DeploymentTool::folder);
    for folder in tools.chain(clients).chain([servers_folder()]) {
        path.push(folder?.join("bin"));
        path.push(":");
    }
    path.push(env::var_os("PATH").unwrap_or_default());
    Ok(path)
}

impl DeploymentTool {
    fn folder(&self) -> Result<PathBuf, Fault> {
        Ok(target::target_dir()?.join("tools").join(self.conda))
    }

    fn works(&self) -> Result<bool, Fault> {
        let ran = Command::new("sh").args(["-c", self.probe]).env("PATH", search_path()?).output();
        Ok(ran.is_ok_and(|ran| ran.status.success()))
    }

    fn install_with_micromamba(&self) -> Result<bool, Fault> {
        let Some(micromamba) = packages::on_path("micromamba") else { return Ok(false) };
        let folder = self.folder()?;
        output::line(&format!("installing {} into {}", self.conda, folder.display()));
        let status = Command::new(micromamba)
            .args(["create", "--yes", "--quiet", "--override-channels", "--channel", "conda-forge"])
            .arg("--prefix")
            .arg(folder)
            .arg(self.conda)
            .stdin(Stdio::null())
            .status();
        Ok(status.is_ok_and(|status| status.success()))
    }
}
