//! `cargo xtask dist`: builds a Debian package and a tarball with the binary, its service, its
//! shell completions and its documentation.
//!
//! The binary writes its own man pages and completions, so it must be able to run on this machine.

mod manual;

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

use clap::Args;

use crate::fault::Fault;
use crate::{build, output, packages, pgo, target, web};

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The source, the path in the package and the mode of each file that is copied unchanged.
const FILES: [(&str, &str, u32); 8] = [
    ("deploy/debian/conffiles", "DEBIAN/conffiles", 0o644),
    ("deploy/debian/postinst", "DEBIAN/postinst", 0o755),
    ("deploy/debian/prerm", "DEBIAN/prerm", 0o755),
    ("deploy/config/skep.example.toml", "etc/skep/skep.toml", 0o644),
    ("deploy/systemd/skep.service", "usr/lib/systemd/system/skep.service", 0o644),
    ("deploy/HANDBOOK.md", "usr/share/doc/skep/HANDBOOK.md", 0o644),
    ("CHANGELOG.md", "usr/share/doc/skep/CHANGELOG.md", 0o644),
    ("LICENSE", "usr/share/doc/skep/copyright", 0o644),
];

/// Each shell and the path of its completions in the package.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "usr/share/bash-completion/completions/skep"),
    ("fish", "usr/share/fish/vendor_completions.d/skep.fish"),
    ("zsh", "usr/share/zsh/vendor-completions/_skep"),
];
/// The root of the package's files in the staging folder.
const TREE: &str = "debian/skep";

/// Options of `cargo xtask dist`.
#[derive(Args, Clone, Debug)]
pub(crate) struct DistOptions {
    /// Package this binary instead of building one
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Folder for the package and the tarball [default: dist in the target folder]
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Build with profile-guided optimisation, as for a published package. It takes over twice as
    /// long and speeds up small requests
    #[arg(long, conflicts_with = "binary")]
    pgo: bool,
}

/// Runs the command.
pub(crate) fn run(options: &DistOptions) -> Result<ExitCode, Fault> {
    packages::ensure(&packages::TO_PACKAGE)?;
    let binary = match &options.binary {
        Some(binary) => binary.clone(),
        None => {
            packages::ensure(&packages::TO_BUILD)?;
            web::build()?;
            if options.pgo { pgo::skep()? } else { build::skep()? }
        }
    };
    let folder = match &options.out {
        Some(folder) => folder.clone(),
        None => target::target_dir()?.join("dist"),
    };
    for file in package(&binary, &folder)? {
        output::good(&format!("wrote {}", file.display()));
    }
    Ok(ExitCode::SUCCESS)
}

/// Builds the package and the tarball in `folder` and returns their paths.
fn package(binary: &Path, folder: &Path) -> Result<[PathBuf; 2], Fault> {
    let folder = std::path::absolute(folder).map_err(|cause| Fault::at("use", folder, cause))?;
    let staging = folder.join(format!("staging-{}", std::process::id()));
    let built = collect(binary, &staging.join(TREE))
        .and_then(|()| Ok([debian_package(&staging)?, tarball(&staging)?]));
    let removed = fs::remove_dir_all(&staging);
    let names = built?;
    removed.map_err(|cause| Fault::at("remove", &staging, cause))?;
    Ok(names.map(|name| folder.join(name)))
}

/// Collects the files of the package in `tree`.
fn collect(binary: &Path, tree: &Path) -> Result<(), Fault> {
    let (root, skep) = (target::workspace_root(), tree.join("usr/bin/skep"));
    install(binary, &skep, 0o755)?;
    for (source, path, mode) in FILES {
        install(&root.join(source), &tree.join(path), mode)?;
    }
    manual::copy(&root, &tree.join("usr/share/doc/skep"))?;
    // Symbols stay, so that a panic still has a readable backtrace.
    tool(tree, "strip", &["--strip-debug", "usr/bin/skep"])?;
    let skep = |arguments: &[&str]| tool(tree, &skep.to_string_lossy(), arguments);
    let version = skep(&["version"])?;
    if !version.contains("build: release") {
        output::warning(&format!("{} is not a release build", binary.display()));
    } else if !version.contains("web: included") {
        output::warning(&format!("{} does not contain the web page", binary.display()));
    } else if version.contains("with PGO") {
        output::line("the binary is built with profile-guided optimisation");
    } else {
        output::line("the binary is a plain release build; build with --pgo to publish it");
    }
    for (shell, path) in COMPLETIONS {
        write(&tree.join(path), &(skep(&["completions", shell])? + "\n"))?;
    }
    skep(&["man", "usr/share/man/man1"])?;
    tool(tree, "gzip", &["-9", "--no-name", "--recursive", "usr/share/man"]).map(drop)
}

/// Writes the package beside `staging`, and returns its name.
fn debian_package(staging: &Path) -> Result<String, Fault> {
    let tree = staging.join(TREE);
    // dpkg-shlibdeps works only in a folder that looks like a source package.
    write(&staging.join("debian/control"), "Source: skep\n\nPackage: skep\nArchitecture: any\n")?;
    // A compiler that is not Debian's can bring a libgcc that belongs to no package.
    let system =
        format!("-l/lib/{}", tool(staging, "dpkg-architecture", &["-qDEB_HOST_MULTIARCH"])?);
    let libraries = tool(staging, "dpkg-shlibdeps", &[&system, "-O", "debian/skep/usr/bin/skep"])?;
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
    tool(staging, "dpkg-deb", &["--root-owner-group", "-Zgzip", "-z6", "-b", TREE, &path])?;
    Ok(name)
}

/// Adapts the package's `usr` to `/usr/local`, archives it beside `staging`, and returns the name.
fn tarball(staging: &Path) -> Result<String, Fault> {
    let top = format!("skep-{VERSION}-linux-{}", std::env::consts::ARCH);
    let (tree, name) = (staging.join(&top), format!("{top}.tar.gz"));
    tool(staging, "mv", &[&format!("{TREE}/usr"), &top])?;
    tool(&tree, "mv", &["share/zsh/vendor-completions", "share/zsh/site-functions"])?;
    let service = include_str!("../../systemd/skep.service").replace("/usr/", "/usr/local/");
    write(&tree.join("lib/systemd/system/skep.service"), &service)?;
    let path = format!("../{name}");
    tool(staging, "tar", &["--owner=0", "--group=0", "--sort=name", "-czf", &path, &top])?;
    Ok(name)
}

fn write(path: &Path, text: &str) -> Result<(), Fault> {
    fs::create_dir_all(path.parent().expect("every file of the package is in a folder"))
        .and_then(|()| fs::write(path, text))
        .map_err(|cause| Fault::at("write", path, cause))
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

    /// A small program that stands in for `skep`. It prints its last argument.
    const STAND_IN: &str = r#"fn main() {
        let last = std::env::args().last().unwrap();
        println!("{last}");
        if std::env::args().any(|word| word == "man") {
            std::fs::create_dir_all(&last).unwrap();
            std::fs::write(last + "/skep.1", "page").unwrap();
        }
    }"#;

    #[test]
    fn the_package_has_its_files_and_names_its_libraries() {
        if packages::on_path("dpkg-shlibdeps").is_none() {
            return eprintln!("SKIPPED: the Debian package: dpkg-dev is not installed");
        }
        let folder = tempfile::tempdir().unwrap();
        let at = |path: &str| folder.path().join(path);
        fs::write(at("skep.rs"), STAND_IN).unwrap();
        tool(folder.path(), "rustc", &["skep.rs"]).unwrap();
        let [built, archive] = package(&at("skep"), &at("dist")).unwrap();
        let show =
            |what| tool(folder.path(), "dpkg-deb", &[what, built.to_str().unwrap()]).unwrap();
        let (fields, contents) = (show("--field"), show("--contents"));
        assert!(fields.contains("libc6 (>= "), "{fields}");
        for (mode, path) in [
            ("-rwxr-xr-x root", "/usr/bin/skep"),
            ("-rw-r--r-- root", ".service"),
            ("-rw-r--r-- root", "/usr/share/man/man1/skep.1.gz"),
            ("-rw-r--r-- root", "/completions/skep"),
            ("-rw-r--r-- root", "/doc/skep/docs/operating/upgrading.md"),
        ] {
            let is_it = |line: &str| line.starts_with(mode) && line.ends_with(path);
            assert!(contents.lines().any(is_it), "{contents}");
        }
        assert_eq!(fs::read_dir(at("dist")).unwrap().count(), 2, "the staging folder is gone");

        tool(folder.path(), "tar", &["--strip-components=1", "-xf", archive.to_str().unwrap()])
            .unwrap();
        let read = |path| fs::read_to_string(at(path)).unwrap();
        assert!(at("bin/skep").is_file() && at("share/man/man1/skep.1.gz").is_file());
        let manual = at("share/doc/skep");
        let pages = crate::tidy::text_files(&manual).unwrap();
        assert!(pages.len() > 50 && manual.join("bench/results/rivals.svg").is_file());
        assert_eq!(crate::tidy::links::check(&pages, |path| manual.join(path).exists()), []);
        assert_eq!(read("share/zsh/site-functions/_skep"), "zsh\n");
        assert!(read("lib/systemd/system/skep.service").contains("=/usr/local/bin/skep node"));
    }
}
