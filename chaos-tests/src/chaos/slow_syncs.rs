//! Delays the syncs or reads of chosen files in an unchanged binary, by preloading `slow_syncs.c`.
//!
//! Many kernels lack `dm-delay`, which could not single out the files of a snapshot either. The
//! runner and the library talk through files in the node's working directory.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::testbed::Host;
use super::text;
use crate::processes::run_program;

/// The file with the delay and the pattern of paths. Removing it also ends the current delays.
const RULE: &str = "sync-delay";
/// The same file for reads.
const READ_RULE: &str = "read-delay";
/// The environment variable with the milliseconds that are added to every sync.
pub(super) const EVERY_SYNC: &str = "CHAOS_SYNC_MS";
/// The file that the library creates when a rule begins to delay a call.
const PROOF: &str = "sync-delayed";

/// Builds the library in a folder, and returns its path.
pub(super) fn compile(folder: &Path) -> Result<PathBuf, String> {
    let source = folder.join("slow_syncs.c");
    let library = source.with_extension("so");
    fs::write(&source, include_str!("slow_syncs.c")).map_err(text)?;
    let mut compiler = Command::new("cc");
    compiler.arg(format!("-DRULE={RULE:?}")).arg(format!("-DPROOF={PROOF:?}"));
    compiler.arg(format!("-DREAD_RULE={READ_RULE:?}")).arg(format!("-DEVERY_SYNC={EVERY_SYNC:?}"));
    run_program(compiler.args(["-std=c23", "-shared", "-fPIC", "-o"]).arg(&library).arg(source))?;
    Ok(library)
}

/// Delays each sync of a file whose path matches a shell pattern, in which `*` also matches `/`.
pub(super) fn begin(host: &Host, pattern: &str, milliseconds: u32) -> Result<(), String> {
    write_rule(host, RULE, &format!("{milliseconds} {pattern}"))
}

/// Like [`begin`], for the reads that go through the C library.
pub(super) fn begin_reads(host: &Host, pattern: &str, milliseconds: u32) -> Result<(), String> {
    write_rule(host, READ_RULE, &format!("{milliseconds} {pattern}"))
}

fn write_rule(host: &Host, file: &str, rule: &str) -> Result<(), String> {
    let _absent = fs::remove_file(host.folder.join(PROOF));
    fs::write(host.folder.join(file), rule).map_err(text)
}

pub(super) fn has_delayed_one(host: &Host) -> bool {
    host.folder.join(PROOF).exists()
}

pub(super) fn end(host: &Host) -> Result<(), String> {
    fs::remove_file(host.folder.join(RULE)).map_err(text)
}

pub(super) fn end_reads(host: &Host) -> Result<(), String> {
    fs::remove_file(host.folder.join(READ_RULE)).map_err(text)
}
