//! Builds `skep` with profile-guided optimisation: once to count, and once from the counts.
//!
//! Both builds name the target, so that build scripts are not instrumented and the plain release
//! stays as it is.

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use crate::bench::{build_bench, succeed};
use crate::fault::Fault;
use crate::interrupt::Interrupt;
use crate::profile::Profile;
use crate::releases::{create_empty, output_of};
use crate::{output, packages, rocksdb, target};

/// With one of these variables, cargo would ignore the flags that it is given here.
const OVERRIDES: [&str; 2] = ["RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS"];
const MERGER: &str = "llvm-profdata";

/// The facts that `rustc -vV` prints.
#[derive(Debug, PartialEq, Eq)]
struct Compiler {
    host: String,
    llvm_major: u32,
}

/// Builds `skep` and returns the binary's path. Trains again only if the source has changed.
pub(crate) fn skep() -> Result<PathBuf, Fault> {
    if let Some(name) = OVERRIDES.into_iter().find(|name| env::var_os(name).is_some()) {
        return Err(Fault::new(format!("--pgo sets the compiler's flags itself: unset {name}")));
    }
    let compiler = Compiler::parse(&rustc(&["-vV"])?)
        .ok_or_else(|| Fault::new("rustc -vV names no host or no version of LLVM"))?;
    let merger = compiler.merger()?;
    rocksdb::ensure(Profile::Release)?;
    let folder = target::target_dir()?.join("pgo");
    let counts = folder.join("counts");
    let merged = folder.join("skep.profdata");

    output::heading("Building with counters");
    let instrumented = compiler.build("-Cprofile-generate", &counts)?;
    let modified = |path: &Path| fs::metadata(path).and_then(|found| found.modified()).ok();
    if modified(&merged) <= modified(&instrumented) {
        output::heading("Training");
        create_empty(&counts)?;
        train(&instrumented, &folder, &counts)?;
        let unfinished = merged.with_extension("new");
        output_of(Command::new(merger).args(["merge", "-o"]).arg(&unfinished).arg(&counts))?;
        fs::rename(&unfinished, &merged).map_err(|cause| Fault::at("write", &merged, cause))?;
    }
    output::heading("Building from the counts");
    compiler.build("-Cprofile-use", &merged)
}

fn train(instrumented: &Path, folder: &Path, counts: &Path) -> Result<(), Fault> {
    let mut bench = Command::new(build_bench()?);
    bench.args(["--train", "--seconds", "1", "--parent", &std::process::id().to_string()]);
    bench.arg("--skep").arg(instrumented).arg("--dir").arg(folder.join("clusters"));
    // Each process adds its counts to this file when it exits.
    bench.env("LLVM_PROFILE_FILE", counts.join("%m.profraw"));
    // The benchmark also receives Ctrl-C. Stay alive until it has stopped its processes.
    let _interrupt = Interrupt::install()?;
    succeed(&mut bench, "the training has failed")
}

fn rustc(arguments: &[&str]) -> Result<String, Fault> {
    output_of(Command::new("rustc").args(arguments).current_dir(target::workspace_root()))
}

/// Returns the major version in what `rustc -vV` or an LLVM program prints.
fn llvm_major(text: &str) -> Option<u32> {
    let (_, rest) = text.split_once("LLVM version")?;
    rest.trim_start_matches([':', ' ']).split('.').next()?.parse().ok()
}

impl Compiler {
    fn parse(text: &str) -> Option<Self> {
        let host = text.lines().find_map(|line| line.strip_prefix("host: "))?;
        Some(Self { host: host.to_owned(), llvm_major: llvm_major(text)? })
    }

    /// Finds or installs an `llvm-profdata` of the compiler's version. No other reads its counts.
    fn merger(&self) -> Result<PathBuf, Fault> {
        let major = self.llvm_major;
        let own = target::target_dir()?.join(format!("tools/llvm-{major}"));
        let libraries = PathBuf::from(rustc(&["--print", "target-libdir"])?);
        let candidates = [
            libraries.with_file_name("bin").join(MERGER),
            PathBuf::from(format!("{MERGER}-{major}")),
            PathBuf::from(MERGER),
            own.join("bin").join(MERGER),
        ];
        let fits = |program: &&PathBuf| {
            let version = output_of(Command::new(program).arg("--version"));
            version.is_ok_and(|text| llvm_major(&text) == Some(major))
        };
        let find = || candidates.iter().find(fits).cloned();
        if find().is_none()
            && let Some(micromamba) = packages::on_path("micromamba")
        {
            output::line(&format!("installing {MERGER} into {}", own.display()));
            let mut install = Command::new(micromamba);
            install.args(["create", "--yes", "--quiet", "--override-channels"]);
            install.args(["--channel", "conda-forge", "--prefix"]).arg(&own);
            install.arg(format!("llvm-tools={major}")).stdin(Stdio::null());
            succeed(&mut install, "llvm-tools cannot be installed")?;
        }
        find().ok_or_else(|| {
            Fault::new(format!(
                "--pgo needs {MERGER} of LLVM {major}: run `rustup component add llvm-tools`, or \
                 install micromamba"
            ))
        })
    }

    /// Builds a release with `flag=path` for every crate, and returns the binary's path.
    fn build(&self, flag: &str, path: &Path) -> Result<PathBuf, Fault> {
        let flag = toml::Value::from(format!("{flag}={}", path.display()));
        let mut cargo = target::cargo_for(Profile::Release)?;
        cargo.args(["build", "--release", "--package", "skep", "--target", &self.host]);
        // Unlike RUSTFLAGS, this adds to the flags of .cargo/config.toml.
        cargo.args(["--config", &format!("target.'cfg(all())'.rustflags=[{flag}]")]);
        succeed(&mut cargo, "skep cannot be built")?;
        Ok(target::target_dir()?.join(&self.host).join("release/skep"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_versions_of_rustc_and_of_llvm_programs_are_read() {
        let compiler = Compiler::parse(&rustc(&["-vV"]).unwrap()).unwrap();
        assert!(compiler.host.starts_with(env::consts::ARCH) && compiler.llvm_major >= 22);
        assert_eq!(llvm_major("LLVM:\n  LLVM version 22.1.2\n  Optimized build."), Some(22));
        assert_eq!(llvm_major("Debian LLVM version 14.0.6"), Some(14));
        assert_eq!(llvm_major("llvm-profdata: unknown command"), None);
    }
}
