//! `cargo xtask dist`: builds a Debian package with the binary, its service and its documentation.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Args;

use crate::fault::Fault;
use crate::{build, output, packages, target, web};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The source, the path in the package and the mode of each file that is copied unchanged.
const FILES: [(&str, &str, u32); 9] = [
    ("deploy/debian/conffiles", "DEBIAN/conffiles", 0o644),
    ("deploy/debian/postinst", "DEBIAN/postinst", 0o755),
    ("deploy/debian/prerm", "DEBIAN/prerm", 0o755),
    ("deploy/config/skep.example.toml", "etc/skep/skep.toml", 0o644),
    ("deploy/systemd/skep.service", "usr/lib/systemd/system/skep.service", 0o644),
    ("deploy/HANDBOOK.md", "usr/share/doc/skep/HANDBOOK.md", 0o644),
    ("docs/operating/backup.md", "usr/share/doc/skep/backup.md", 0o644),
    ("CHANGELOG.md", "usr/share/doc/skep/CHANGELOG.md", 0o644),
    ("LICENSE", "usr/share/doc/skep/copyright", 0o644),
];

/// Options of `cargo xtask dist`.
#[derive(Args, Clone, Debug)]
pub(crate) struct DistOptions {
    /// Package this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Folder for the package [default: dist in the target folder]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
}

/// Runs the command.
pub(crate) fn run(options: &DistOptions) -> Result<ExitCode, Fault> {
    packages::ensure(&packages::TO_PACKAGE)?;
    let binary = match &options.binary {
        Some(binary) => binary.clone(),
        None => {
            packages::ensure(&packages::TO_BUILD)?;
            web::build()?;
            build::skep()?
        }
    };
    let folder = match &options.out {
        Some(folder) => folder.clone(),
        None => target::target_dir()?.join("dist"),
    };
    output::good(&format!("wrote {}", package(&binary, &folder)?.display()));
    Ok(ExitCode::SUCCESS)
}

/// Builds the package in `folder` and returns its path.
fn package(binary: &Path, folder: &Path) -> Result<PathBuf, Fault> {
    let staging = folder.join(format!("staging-{}", std::process::id()));
    let built = assemble(binary, &staging);
    let removed = fs::remove_dir_all(&staging);
    let name = built?;
    removed.map_err(|cause| Fault::at("remove", &staging, cause))?;
    Ok(folder.join(name))
}

/// Collects the files in `staging`, writes the package beside it, and returns the package's name.
fn assemble(binary: &Path, staging: &Path) -> Result<String, Fault> {
    let (root, tree) = (target::workspace_root(), staging.join("debian/skep"));
    install(binary, &tree.join("usr/bin/skep"), 0o755)?;
    for (source, path, mode) in FILES {
        install(&root.join(source), &tree.join(path), mode)?;
    }
    let write = |path: &Path, text: &str| {
        fs::write(path, text).map_err(|cause| Fault::at("write", path, cause))
    };
    // Symbols stay, so that a panic still has a readable backtrace.
    tool(&tree, "strip", &["--strip-debug", "usr/bin/skep"])?;
    // dpkg-shlibdeps works only in a folder that looks like a source package.
    write(&staging.join("debian/control"), "Source: skep\n\nPackage: skep\nArchitecture: any\n")?;
    let libraries = tool(staging, "dpkg-shlibdeps", &["-O", "debian/skep/usr/bin/skep"])?;
    let architecture = tool(staging, "dpkg", &["--print-architecture"])?;
    let control = include_str!("../../debian/control")
        .replace("@VERSION@", VERSION)
        .replace("@ARCHITECTURE@", &architecture)
        .replace("@LIBRARIES@", libraries.trim_start_matches("shlibs:Depends="));
    write(&tree.join("DEBIAN/control"), &control)?;
    // The modes of the folders must not depend on the user's umask.
    tool(&tree, "chmod", &["-R", "u=rwX,go=rX", "."])?;
    let name = format!("skep_{VERSION}_{architecture}.deb");
    let path = format!("../{name}");
    tool(
        staging,
        "dpkg-deb",
        &["--root-owner-group", "-Zgzip", "-z6", "-b", "debian/skep", &path],
    )?;
    Ok(name)
}

fn install(source: &Path, path: &Path, mode: u32) -> Result<(), Fault> {
    fs::create_dir_all(path.parent().expect("every file of the package is in a folder"))
        .and_then(|()| fs::copy(source, path))
        .and_then(|_length| fs::set_permissions(path, Permissions::from_mode(mode)))
        .map_err(|cause| Fault::at("copy", source, cause))
}

/// Runs a program in a folder and returns its output.
fn tool(folder: &Path, program: &str, arguments: &[&str]) -> Result<String, Fault> {
    let ran = Command::new(program).args(arguments).current_dir(folder).output();
    let ran = ran.map_err(|cause| Fault::new(format!("cannot run {program}: {cause}")))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).trim().to_owned();
    if ran.status.success() {
        Ok(text(&ran.stdout))
    } else {
        Err(Fault::new(format!("{program} failed: {}", text(&ran.stderr))))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_package_has_its_files_and_names_its_libraries() {
        if packages::on_path("dpkg-shlibdeps").is_none() {
            return eprintln!("SKIPPED: the Debian package: dpkg-dev is not installed");
        }
        let folder = tempfile::tempdir().unwrap();
        let built = package(Path::new("/bin/true"), folder.path()).unwrap();
        let show =
            |what| tool(folder.path(), "dpkg-deb", &[what, built.to_str().unwrap()]).unwrap();
        let (fields, contents) = (show("--field"), show("--contents"));
        assert!(fields.contains("libc6 (>= "), "{fields}");
        for (mode, path) in [("-rwxr-xr-x root", "/usr/bin/skep"), ("-rw-r--r-- root", ".service")]
        {
            let is_it = |line: &str| line.starts_with(mode) && line.ends_with(path);
            assert!(contents.lines().any(is_it), "{contents}");
        }
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1, "only the package is left");
    }
}
