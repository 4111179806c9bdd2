//! The child's side of a conversion, which limits its own process.

use std::io::{self, Read, Write};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use skep_api::converter::ConverterTask;
use skep_cluster::config::MemoryPlan;

/// The variable in which the node passes the limit on the heap, in bytes.
pub(super) const HEAP_VARIABLE: &str = "CONVERTER_HEAP_BYTES";

const PROCESSOR_SECONDS: u64 = 20;

/// A buffer of this size is a mapping of its own, which grows without leaving copies behind.
const FIRST_BUFFER_BYTES: usize = 8 << 20;

/// Converts standard input to standard output. A program that it runs inherits the limits.
pub(crate) fn serve(task: ConverterTask) -> io::Result<()> {
    // If memory runs out, the kernel is to kill this process, and not the node.
    let _without_proc = std::fs::write("/proc/self/oom_score_adj", "1000");
    skep_heap::keep_no_reserve();
    let given = std::env::var(HEAP_VARIABLE).ok().and_then(|text| text.parse().ok());
    let heap_bytes = given.unwrap_or_else(|| MemoryPlan::of_this_process().converter_bytes());
    limit(Resource::Data, heap_bytes)?;
    limit(Resource::Core, 0)?;
    // The hard limit sends SIGKILL, as a lack of memory does. A lower soft limit sends SIGXCPU.
    let hard = limit(Resource::Cpu, PROCESSOR_SECONDS + 1)?;
    setrlimit(
        Resource::Cpu,
        Rlimit { current: Some(hard.saturating_sub(1)), maximum: Some(hard) },
    )?;
    let mut source = Vec::with_capacity(FIRST_BUFFER_BYTES);
    io::stdin().read_to_end(&mut source)?;
    source.shrink_to_fit();
    let result = task.run(source, seal)?;
    // Some decoders report a refused allocation as a malformed file.
    if skep_heap::has_run_out() {
        writeln!(io::stderr(), "out of memory")?;
    }
    io::stdout().write_all(&result)?;
    io::stdout().flush()
}

fn seal() -> io::Result<()> {
    limit(Resource::Nofile, 0)?;
    // The parsers are written in Rust, so they may also run without a filter, as in an emulator.
    #[cfg(target_os = "linux")]
    let _unsupported = skep_api::converter::confinement::seal();
    Ok(())
}

/// Lowers a limit for good, and returns its new value.
fn limit(resource: Resource, most: u64) -> io::Result<u64> {
    let most = most.min(getrlimit(resource).maximum.unwrap_or(most));
    setrlimit(resource, Rlimit { current: Some(most), maximum: Some(most) })?;
    Ok(most)
}
