//! Detects and installs the Debian packages needed to build and test.
//!
//! Detection looks for the program or library itself instead of asking the package manager, so that
//! it also works on other distributions.

use crate::fault::Fault;
use crate::{output, sudo};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs};

/// A Debian package and what it is for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DebianPackage {
    name: &'static str,
    why: &'static str,
    present: fn() -> bool,
}

impl DebianPackage {
    /// Describes the package of a client program.
    pub(crate) const fn client(name: &'static str, present: fn() -> bool) -> Self {
        Self { name, why: "provides a real client for the tests", present }
    }
}

/// The packages required to build.
pub(crate) const TO_BUILD: [DebianPackage; 2] = [
    DebianPackage {
        name: "g++",
        why: "compiles RocksDB (C++), and ring, zstd, lz4 and BLAKE3's assembly (C)",
        present: has_compilers,
    },
    DebianPackage {
        name: "libclang-dev",
        why: "lets bindgen parse RocksDB's C header",
        present: has_libclang,
    },
];

const SLAPD: DebianPackage = DebianPackage {
    name: "slapd",
    why: "is the directory through which the tests sign in",
    present: || on_path("slapd").is_some(),
};

/// Optional packages, without which some tests are skipped.
pub(crate) const TO_TEST: [DebianPackage; 13] = [
    SLAPD,
    DebianPackage::client("unzip", || on_path("unzip").is_some()),
    DebianPackage {
        name: "libclamav-dev",
        why: "brings the library of the virus scanner, without its services",
        present: || on_path("clamd").or_else(|| on_path("clamav-config")).is_some(),
    },
    DebianPackage {
        name: "qemu-user",
        why: "emulates older processors",
        present: || on_path("qemu-x86_64").is_some(),
    },
    DebianPackage {
        name: "curl",
        why: "fetches join tokens in the container's entrypoint",
        present: || on_path("curl").is_some(),
    },
    DebianPackage {
        name: "iproute2",
        why: "connects and throttles the nodes of the chaos runs",
        present: || on_path("tc").is_some(),
    },
    DebianPackage {
        name: "nftables",
        why: "partitions the nodes of the chaos runs",
        present: || on_path("nft").is_some(),
    },
    DebianPackage {
        name: "faketime",
        why: "makes clocks jump in the chaos runs",
        present: || on_path("faketime").is_some(),
    },
    DebianPackage {
        name: "e2fsprogs",
        why: "creates ext4 file systems for the power-cut tests",
        present: has_mkfs,
    },
    DebianPackage {
        name: "python3",
        why: "issues the file system shutdown ioctl for the power-cut tests",
        present: has_python,
    },
    DebianPackage {
        name: "mount",
        why: "mounts loop devices for the power-cut tests",
        present: has_losetup,
    },
    DebianPackage {
        name: "litmus",
        why: "checks a cluster's WebDAV compliance",
        present: has_litmus,
    },
    DebianPackage {
        name: "python3-aiosmtpd",
        why: "receives the mail that the tests send",
        present: has_aiosmtpd,
    },
];

/// The tools that build the Debian package.
pub(crate) const TO_PACKAGE: [DebianPackage; 1] = [DebianPackage {
    name: "dpkg-dev",
    why: "finds the libraries that the Debian package depends on",
    present: || on_path("dpkg-shlibdeps").is_some(),
}];

/// The packages that build the web page.
pub(crate) const TO_BUILD_PAGE: [DebianPackage; 2] = [
    DebianPackage {
        name: "nodejs",
        why: "runs the tools that build the web page",
        present: || on_path("node").is_some(),
    },
    DebianPackage {
        name: "npm",
        why: "fetches the tools that build the web page",
        present: || on_path("npm").is_some(),
    },
];

/// The browser and the directory server for the tests of the web page.
pub(crate) const TO_TEST_PAGE: [DebianPackage; 3] = [
    DebianPackage {
        name: "chromium",
        why: "runs the browser tests of the web page",
        present: || chromium().is_some(),
    },
    SLAPD,
    DebianPackage {
        name: "ldap-utils",
        why: "changes the directory of the browser tests",
        present: || on_path("ldapmodify").is_some(),
    },
];

/// Returns the path of the browser for tests, if there is one.
pub(crate) fn chromium() -> Option<PathBuf> {
    env::var_os("SKEP_CHROMIUM").map(PathBuf::from).or_else(|| on_path("chromium"))
}

/// Installs missing packages, or fails with the command that would install them.
pub(crate) fn ensure(needed: &[DebianPackage]) -> Result<(), Fault> {
    let missing = missing_of(needed);
    if missing.is_empty() {
        output::good(&format!("packages: {} found", names(needed)));
        return Ok(());
    }
    for package in &missing {
        output::warning(&format!("{} is missing: it {}", package.name, package.why));
    }
    let Some(prefix) = installer() else {
        let line = format!(
            "sudo apt-get update && sudo apt-get install -y --no-install-recommends {}",
            names(&missing)
        );
        return Err(Fault::new(format!(
            "installing needs root. Run this, then start again:\n  {line}"
        )));
    };
    install(prefix, &missing)?;
    let still = missing_of(needed);
    if still.is_empty() {
        Ok(())
    } else {
        Err(Fault::new(format!("installed, but still not found: {}", names(&still))))
    }
}

/// Installs missing packages if it has permission. Otherwise warns that tests will be skipped.
pub(crate) fn ensure_if_possible(wanted: &[DebianPackage]) {
    let missing = missing_of(wanted);
    if missing.is_empty() {
        return;
    }
    let installed = installer().is_some_and(|prefix| install(prefix, &missing).is_ok());
    if !installed {
        for package in &missing_of(wanted) {
            output::warning(&format!(
                "{} is missing ({}): such tests are counted as skipped",
                package.name, package.why
            ));
        }
    }
}

/// Installs a package if Debian has at least this major version, and permission is given.
pub(crate) fn install_if_recent(name: &str, major_min: u32) -> Result<(), Fault> {
    let Some(prefix) = installer() else { return Ok(()) };
    apt_get(prefix, &["update"])?;
    let policy = Command::new("apt-cache").args(["policy", name]).env("LC_ALL", "C").output();
    let policy = policy.map_err(|cause| Fault::new(format!("cannot run apt-cache: {cause}")))?;
    if candidate_major(&String::from_utf8_lossy(&policy.stdout)) < Some(major_min) {
        return Ok(());
    }
    apt_get(prefix, &["install", "-y", "--no-install-recommends", name])
}

/// Reads the major version of the candidate from the output of `apt-cache policy`.
fn candidate_major(policy: &str) -> Option<u32> {
    let version = policy.lines().find_map(|line| line.trim().strip_prefix("Candidate: "))?;
    version.rsplit(':').next()?.split('.').next()?.parse().ok()
}

fn missing_of(packages: &[DebianPackage]) -> Vec<DebianPackage> {
    packages.iter().filter(|package| !(package.present)()).copied().collect()
}

fn names(packages: &[DebianPackage]) -> String {
    packages.iter().map(|package| package.name).collect::<Vec<_>>().join(" ")
}

/// Returns the command prefix that runs `apt-get` as root, or `None` if that is not allowed.
fn installer() -> Option<&'static [&'static str]> {
    on_path("apt-get")?;
    if rustix::process::geteuid().is_root() {
        return Some(&[]);
    }
    sudo::is_granted().then_some(&["sudo", "-n"])
}

fn install(prefix: &[&str], packages: &[DebianPackage]) -> Result<(), Fault> {
    output::line(&format!("installing {}", names(packages)));
    apt_get(prefix, &["update"])?;
    let mut arguments = vec!["install", "-y", "--no-install-recommends"];
    arguments.extend(packages.iter().map(|package| package.name));
    apt_get(prefix, &arguments)
}

fn apt_get(prefix: &[&str], arguments: &[&str]) -> Result<(), Fault> {
    let words: Vec<&str> = prefix
        .iter()
        .chain(&["env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "-q"])
        .chain(arguments)
        .copied()
        .collect();
    let status = Command::new(words[0])
        .args(&words[1..])
        .stdin(Stdio::null())
        .status()
        .map_err(|cause| Fault::new(format!("cannot run {}: {cause}", words.join(" "))))?;
    if status.success() {
        Ok(())
    } else {
        Err(Fault::new(format!("`{}` failed ({status})", words.join(" "))))
    }
}

/// Returns the path of a program, if it is installed.
pub(crate) fn on_path(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    // Administration tools are not on every user's path.
    let also = ["/usr/sbin", "/sbin"].map(PathBuf::from);
    env::split_paths(&path)
        .chain(also)
        .map(|folder| folder.join(program))
        .find(|file| file.is_file())
}

fn has_compilers() -> bool {
    let compiler =
        |variable: &str, usual: &str| env::var_os(variable).is_some() || on_path(usual).is_some();
    compiler("CXX", "c++") && compiler("CC", "cc")
}

fn has_mkfs() -> bool {
    on_path("mkfs.ext4").is_some()
}

fn has_python() -> bool {
    on_path("python3").is_some()
}

fn has_losetup() -> bool {
    on_path("losetup").is_some() && on_path("mount").is_some()
}

fn has_aiosmtpd() -> bool {
    let probe = Command::new("/usr/bin/python3").args(["-c", "import aiosmtpd"]).output();
    probe.is_ok_and(|output| output.status.success())
}

fn has_litmus() -> bool {
    on_path("litmus").is_some()
}

/// Looks where bindgen looks: `LIBCLANG_PATH`, the library folders, and LLVM's own.
fn has_libclang() -> bool {
    let named = env::var_os("LIBCLANG_PATH").map(PathBuf::from);
    let usual = ["/usr/lib", "/usr/lib64", "/usr/local/lib"].map(PathBuf::from);
    let machine = [format!("/usr/lib/{}-linux-gnu", env::consts::ARCH)].map(PathBuf::from);
    let llvm =
        subfolders(Path::new("/usr/lib"), "llvm").into_iter().map(|folder| folder.join("lib"));
    named.into_iter().chain(usual).chain(machine).chain(llvm).any(|folder| holds_libclang(&folder))
}

fn subfolders(folder: &Path, prefix: &str) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix))
        .map(|entry| entry.path())
        .collect()
}

fn holds_libclang(folder: &Path) -> bool {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    folder.is_file()
        || entries.map(|entry| entry.file_name()).any(|name| is_libclang(&name.to_string_lossy()))
}

/// Matches names like `libclang.so` and `libclang-14.so.1`, but not `libclang-cpp.so.14`, which is
/// a different library that can be installed on its own.
fn is_libclang(name: &str) -> bool {
    let Some(rest) = name.strip_prefix("libclang") else { return false };
    let version = rest.strip_prefix('-').map_or("", |rest| rest.split(".so").next().unwrap_or(""));
    let rest = if version.is_empty() { rest } else { &rest[version.len() + 1..] };
    version.chars().all(|character| character.is_ascii_digit() || character == '.')
        && (rest == ".so" || rest.starts_with(".so."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_package_has_a_reason() {
        for package in TO_BUILD.iter().chain(&TO_TEST) {
            assert!(package.why.len() > 20, "{}: {}", package.name, package.why);
        }
    }

    #[test]
    fn the_major_version_ignores_the_epoch() {
        let major = |version| candidate_major(&format!("x:\n  Candidate: {version}\n"));
        assert_eq!(["1.29.2-3", "5:2.26.1-4", "(none)"].map(major), [Some(1), Some(2), None]);
    }

    #[test]
    fn missing_packages_are_detected() {
        let there = DebianPackage { name: "there", why: "is here for the test", present: || true };
        let gone =
            DebianPackage { name: "gone", why: "is missing for the test", present: || false };
        assert_eq!(names(&missing_of(&[there, gone])), "gone");
        assert!(ensure(&[there]).is_ok());
    }

    /// Every external program that the power-cut tests run must be listed.
    #[test]
    fn the_programs_of_the_power_cut_tests_are_named() {
        let power = include_str!("../../../chaos-tests/src/power.rs");
        let needed = [
            ("python3", "python3"),
            ("mkfs.ext4", "e2fsprogs"),
            ("losetup", "mount"),
            ("\"mount\"", "mount"),
        ];
        for (program, package) in needed {
            let listed = TO_TEST.iter().any(|listed| listed.name == package);
            assert!(
                listed || !power.contains(program),
                "{program} is used, and {package} is not listed"
            );
        }
    }

    #[test]
    fn libclang_is_known_by_its_file_names() {
        let folder = tempfile::tempdir().expect("a temporary folder can be created");
        assert!(!holds_libclang(folder.path()));
        for other in [
            "libclang-cpp.txt",
            "libclang-cpp.so.14",
            "libclang-cpp.so",
            "libclang.soon",
            "libclang-14",
        ] {
            fs::write(folder.path().join(other), "").expect("the folder is writable");
            assert!(!holds_libclang(folder.path()), "{other}");
        }
        assert!(
            is_libclang("libclang.so")
                && is_libclang("libclang.so.1")
                && is_libclang("libclang-19.so.19")
        );
        fs::write(folder.path().join("libclang-14.so.1"), "").expect("the folder is writable");
        assert!(holds_libclang(folder.path()));
    }
}
