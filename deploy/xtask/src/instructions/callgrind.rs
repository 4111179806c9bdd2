//! Counts instructions with callgrind, using one process per case and counting within one function.
//!
//! The process runs with an empty environment, so that neither the size of the environment nor the
//! user's settings affect the count.

use super::binaries::Binary;
use crate::fault::Fault;
use crate::packages;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The function of `bench/micro` that a case runs in; callgrind counts from its entry to its
/// return.
const FUNCTION: &str = "counted_by_callgrind";

/// The installed valgrind.
#[derive(Clone, Debug)]
pub(crate) struct Callgrind {
    program: PathBuf,
}

impl Callgrind {
    /// Looks for valgrind on the path.
    pub(crate) fn find() -> Option<Self> {
        packages::on_path("valgrind").map(|program| Callgrind { program })
    }

    /// Counts the instructions in one run of a case.
    pub(crate) fn count(&self, binary: &Binary, case: &str) -> Result<u64, Fault> {
        let mut command = Command::new(&self.program);
        command
            .args(["--tool=callgrind", "--callgrind-out-file=/dev/null"])
            .arg(format!("--toggle-collect=*{FUNCTION}*"));
        command.arg(&binary.path).args(["--count", case]).env_clear().stdin(Stdio::null());
        let output = command.output().map_err(|cause| Fault::at("run", &self.program, cause))?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        if !output.status.success() {
            return Err(Fault::new(format!(
                "the case {case} fails under valgrind ({}):\n{}",
                output.status,
                stderr.trim()
            )));
        }
        match collected(&stderr) {
            Some(count) if count > 0 => Ok(count),
            Some(_) => Err(Fault::new(format!(
                "the case {case}: valgrind saw no call of `{FUNCTION}` in {}",
                binary.path.display()
            ))),
            None => Err(Fault::new(format!(
                "the case {case}: valgrind gave no count:\n{}",
                stderr.trim()
            ))),
        }
    }
}

/// Reads `==123== Collected : 4252443`.
fn collected(stderr: &str) -> Option<u64> {
    stderr.lines().find_map(|line| line.split_once("Collected :")?.1.trim().parse().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_count_is_read() {
        let stderr = "==7== Callgrind, a call-graph generating cache profiler\n\
            ==7== Events    : Ir\n==7== Collected : 4252443\n==7==\n";
        assert_eq!(collected(stderr), Some(4_252_443));
        for other in ["", "==7== Collected : many\n", "==7== Events    : Ir\n"] {
            assert_eq!(collected(other), None, "{other}");
        }
    }

    /// Callgrind finds the function by its name only.
    #[test]
    fn the_counted_function_exists_and_is_not_inlined() {
        let source = include_str!("../../../../bench/micro/src/run.rs");
        assert!(
            source.contains(&format!("#[inline(never)]\nfn {FUNCTION}(")),
            "bench/micro has no function {FUNCTION}"
        );
    }
}
