//! Compiles RocksDB as a static library that all target folders share: a quick build for the
//! tests and the demo, and an optimised one for all else.
//!
//! By default, `librocksdb-sys` compiles 342 C++ files separately for each profile, which takes
//! half an hour on two cores. This module includes them all in ten files (a *unity build*), so the
//! headers are parsed only ten times. Cargo finds the library through `ROCKSDB_LIB_DIR`. The
//! sources and flags match the locked version of the crate.
//!
//! This applies only to Linux on x86-64. On other platforms cargo compiles RocksDB itself.

use crate::build::style;
use crate::duration_text::duration;
use crate::fault::Fault;
use crate::jobs::Peaks;
use crate::profile::Profile;
use crate::{heartbeat, output, target};
use indicatif::ProgressBar;
use serde::Deserialize;
use sha2::{Digest, Sha256};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::{Duration, Instant};
use std::{env, fs, thread};

/// The number of unity files. More files can use more cores, but each parses the headers again.
const PARTS: usize = 10;
/// The compiler flags of the crate's build script, plus the instruction set from
/// `.cargo/config.toml`.
const FLAGS: &[&str] = &[
    "-ffunction-sections",
    "-fdata-sections",
    "-fPIC",
    "-m64",
    "-w",
    "-march=x86-64-v2",
    "-std=c++20",
    "-include",
    "cstdint",
    "-DLZ4=1",
    "-DZSTD=1",
    "-DNDEBUG=1",
    "-DHAVE_ALIGNED_NEW",
    "-DHAVE_UINT128_EXTENSION",
    "-DOS_LINUX",
    "-DROCKSDB_PLATFORM_POSIX",
    "-DROCKSDB_LIB_IO_POSIX",
    "-DROCKSDB_SCHED_GETCPU_PRESENT",
    "-DROCKSDB_AUXV_GETAUXVAL_PRESENT",
    "-DROCKSDB_FALLOCATE_PRESENT",
    "-DROCKSDB_RANGESYNC_PRESENT",
];
const LIBRARY: &str = "librocksdb.a";
const VARIABLE: &str = "ROCKSDB_LIB_DIR";

/// Compiles the library of this profile unless it already exists.
pub(crate) fn ensure(profile: Profile) -> Result<(), Fault> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) || is_provided() {
        return Ok(());
    }
    let flags = flags(profile);
    let folder = folder(&flags)?;
    if folder.join(LIBRARY).is_file() {
        return Ok(());
    }
    let start = Instant::now();
    output::progress("compiling RocksDB: several minutes on two cores, once on this machine");
    compile(&CrateSources::locked()?, &flags, &folder)?;
    output::progress(&format!(
        "compiled RocksDB in {}; it stays in {}",
        duration(start.elapsed()),
        folder.display()
    ));
    Ok(())
}

/// Points a cargo command at the compiled library of this profile, if there is one.
pub(crate) fn configure_cargo(cargo: &mut Command, profile: Profile) {
    if is_provided() {
        return;
    }
    match folder(&flags(profile)).ok().filter(|folder| folder.join(LIBRARY).is_file()) {
        Some(folder) => cargo.env(VARIABLE, folder).env("ROCKSDB_STATIC", "1"),
        None => cargo.env_remove(VARIABLE),
    };
}

/// Returns true if the user names a library of their own. One from our cache does not count, or a
/// package would link the quick build after `cargo xtask env`.
fn is_provided() -> bool {
    env::var_os(VARIABLE).is_some_and(|folder| {
        !target::cache_dir().is_ok_and(|cache| Path::new(&folder).starts_with(cache))
    })
}

fn flags(profile: Profile) -> Vec<&'static str> {
    let optimisation: &[&str] = match profile {
        Profile::Release | Profile::Tune => &["-O3"],
        // This compiles faster than `-O0`, which emits far more code. At this level, GCC cannot
        // inline what xxHash demands.
        Profile::Dev => &["-Og", "-DXXH_NO_INLINE_HINTS=1"],
    };
    [optimisation, FLAGS].concat()
}

/// Returns the library's folder. It is named after the crate's version and the flags, so that a
/// change of either triggers a rebuild.
fn folder(flags: &[&str]) -> Result<PathBuf, Fault> {
    let lock = target::workspace_root().join("Cargo.lock");
    let lock = fs::read_to_string(&lock).map_err(|cause| Fault::at("read", &lock, cause))?;
    let version = locked_version(&lock, "librocksdb-sys")
        .ok_or_else(|| Fault::new("Cargo.lock names no librocksdb-sys"))?;
    let [a, b, c, d, ..] = Sha256::digest(flags.join(" ")).0;
    let digest = u32::from_be_bytes([a, b, c, d]);
    Ok(target::cache_dir()?.join(format!("rocksdb-{version}-{digest:08x}")))
}

fn locked_version<'a>(lock: &'a str, name: &str) -> Option<&'a str> {
    let (_before, package) = lock.split_once(&format!("name = \"{name}\"\nversion = \""))?;
    package.split('"').next()
}

/// The source folders of the locked crates.
struct CrateSources {
    rocksdb: PathBuf,
    lz4: PathBuf,
    zstd: PathBuf,
}

impl CrateSources {
    fn locked() -> Result<Self, Fault> {
        #[derive(Deserialize)]
        struct Metadata {
            packages: Vec<Package>,
        }
        #[derive(Deserialize)]
        struct Package {
            name: String,
            manifest_path: PathBuf,
        }
        let output = target::cargo()?
            .args(["metadata", "--format-version", "1", "--locked"])
            .stderr(Stdio::inherit())
            .output();
        let output =
            output.map_err(|cause| Fault::new(format!("cannot run cargo metadata: {cause}")))?;
        let metadata: Metadata = serde_json::from_slice(&output.stdout).map_err(|cause| {
            Fault::new(format!("cannot locate the RocksDB sources with cargo metadata: {cause}"))
        })?;
        let mut folders: BTreeMap<String, PathBuf> = metadata
            .packages
            .into_iter()
            .filter_map(|package| {
                Some((package.name, package.manifest_path.parent()?.to_path_buf()))
            })
            .collect();
        let mut source = |name: &str| {
            folders
                .remove(name)
                .ok_or_else(|| Fault::new(format!("no dependency is called {name}")))
        };
        Ok(Self {
            rocksdb: source("librocksdb-sys")?,
            lz4: source("lz4-sys")?,
            zstd: source("zstd-sys")?,
        })
    }

    /// Returns the compiler's arguments for one file; the compiler runs in the crate's folder.
    fn arguments(&self, flags: &[&str], file: &Path) -> Vec<PathBuf> {
        let mut arguments: Vec<PathBuf> = flags.iter().map(PathBuf::from).collect();
        let own = ["rocksdb/include", "rocksdb", "rocksdb/third-party/gtest-1.8.1/fused-src", "."]
            .map(PathBuf::from);
        for include in
            own.into_iter().chain([self.lz4.join("liblz4/lib"), self.zstd.join("zstd/lib")])
        {
            arguments.extend(["-I".into(), include]);
        }
        arguments.extend(["-c".into(), file.to_path_buf(), "-o".into(), file.with_extension("o")]);
        arguments
    }
}

/// Compiles in a temporary folder, and moves the library into place only once it is complete.
fn compile(sources: &CrateSources, flags: &[&str], folder: &Path) -> Result<(), Fault> {
    let work = folder.with_extension(format!("building-{}", std::process::id()));
    fs::create_dir_all(&work).map_err(|cause| Fault::at("create", &work, cause))?;
    let built = compile_in(sources, flags, &work);
    if built.is_ok() && !folder.join(LIBRARY).is_file() {
        fs::create_dir_all(folder).map_err(|cause| Fault::at("create", folder, cause))?;
        fs::rename(work.join(LIBRARY), folder.join(LIBRARY))
            .map_err(|cause| Fault::at("put the library into", folder, cause))?;
    }
    fs::remove_dir_all(&work).ok();
    built
}

fn compile_in(sources: &CrateSources, flags: &[&str], work: &Path) -> Result<(), Fault> {
    let files = write_parts(sources, work)?;
    let bar = ProgressBar::new(u64::try_from(files.len()).unwrap_or(u64::MAX));
    bar.set_message("of RocksDB");
    heartbeat::follow(&bar);
    bar.set_style(style("{spinner} compiling RocksDB [{bar:30}] {pos}/{len} {elapsed}"));
    bar.enable_steady_tick(Duration::from_millis(200));
    let waiting = Mutex::new(files.clone());
    let failed = Mutex::new(None);
    let work_off = || {
        while let Some(file) = { waiting.lock().expect("the lock is not poisoned").pop() } {
            if let Err(fault) =
                run(compiler().current_dir(&sources.rocksdb).args(sources.arguments(flags, &file)))
            {
                waiting.lock().expect("the lock is not poisoned").clear();
                *failed.lock().expect("the lock is not poisoned") = Some(fault);
            }
            bar.inc(1);
        }
    };
    thread::scope(|scope| {
        for _ in 0..Peaks::ROCKSDB.jobs() {
            scope.spawn(work_off);
        }
    });
    bar.finish_and_clear();
    if let Some(fault) = failed.into_inner().expect("the lock is not poisoned") {
        return Err(fault);
    }
    let objects = files.iter().map(|file| file.with_extension("o"));
    run(Command::new("ar").arg("crs").arg(work.join(LIBRARY)).args(objects))
}

/// Writes the unity files and the version file.
fn write_parts(sources: &CrateSources, work: &Path) -> Result<Vec<PathBuf>, Fault> {
    let list = sources.rocksdb.join("rocksdb_lib_sources.txt");
    let list = fs::read_to_string(&list).map_err(|cause| Fault::at("read", &list, cause))?;
    let version = sources.rocksdb.join("build_version.cc");
    let mut files = vec![work.join("build_version.cc")];
    fs::copy(&version, &files[0]).map_err(|cause| Fault::at("copy", &version, cause))?;
    for (number, text) in parts(&list).iter().enumerate() {
        let file = work.join(format!("part-{number}.cc"));
        fs::write(&file, text).map_err(|cause| Fault::at("write", &file, cause))?;
        files.push(file);
    }
    Ok(files)
}

/// Returns the text of each unity file. Adjacent sources stay together because they share headers.
fn parts(list: &str) -> Vec<String> {
    let sources: Vec<&str> = list
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty() && *line != "util/build_version.cc")
        .collect();
    let include = |source: &&str| format!("#include \"{source}\"\n");
    sources
        .chunks(sources.len().div_ceil(PARTS).max(1))
        .map(|part| part.iter().map(include).collect())
        .collect()
}

fn compiler() -> Command {
    Command::new(env::var_os("CXX").unwrap_or_else(|| "c++".into()))
}

fn run(command: &mut Command) -> Result<(), Fault> {
    let name = command.get_program().to_string_lossy().into_owned();
    let output = command
        .stdin(Stdio::null())
        .output()
        .map_err(|cause| Fault::new(format!("cannot run {name}: {cause}")))?;
    if output.status.success() {
        return Ok(());
    }
    let stderr = String::from_utf8_lossy(&output.stderr);
    let last: Vec<&str> = stderr.lines().take(20).collect();
    Err(Fault::new(format!(
        "failed to compile RocksDB ({name}: {}). If the compiler was killed, it ran out of \
         memory: it needs 2 GiB per core.\n{}",
        output.status,
        last.join("\n")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_source_is_in_one_part() {
        let names: Vec<String> = (0..342).map(|number| format!("db/file{number}.cc")).collect();
        let list = format!("{}\nutil/build_version.cc\n", names.join("\n"));
        let parts = parts(&list);
        assert_eq!(parts.len(), PARTS);
        let all = parts.concat();
        assert_eq!(all.lines().count(), names.len(), "the version has a file of its own");
        assert!(names.iter().all(|name| all.contains(&format!("#include \"{name}\"\n"))));
    }

    #[test]
    fn the_lock_file_names_the_version() {
        let lock =
            "[[package]]\nname = \"librocksdb-sys\"\nversion = \"0.1.2+3\"\nsource = \"x\"\n";
        assert_eq!(locked_version(lock, "librocksdb-sys"), Some("0.1.2+3"));
        assert_eq!(locked_version(lock, "other"), None);
    }

    #[test]
    fn other_flags_get_another_folder() {
        let of = |profile| folder(&flags(profile)).unwrap();
        assert_eq!(of(Profile::Release), of(Profile::Tune));
        assert_ne!(of(Profile::Release), of(Profile::Dev));
        assert_ne!(folder(&["-march=haswell"]).unwrap(), folder(&["-march=x86-64-v2"]).unwrap());
    }

    /// The library must use the same instruction set as the Rust code.
    #[test]
    fn the_instruction_set_is_the_one_of_cargo() {
        let config = fs::read_to_string(target::workspace_root().join(".cargo/config.toml"))
            .expect("the workspace has it");
        assert!(config.contains("target-cpu=x86-64-v2") && FLAGS.contains(&"-march=x86-64-v2"));
    }
}
