//! Runs a node under callgrind, and reads the counts from its dumps.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Child;
use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use super::WorkCounts;
use crate::child;
use crate::cluster::BenchCluster;
use crate::fault::Fault;

/// How long the node may take to start, or to answer a command.
const WAIT_MAX: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_millis(200);
/// Parts of the names of the functions through which Rust and C++ allocate. `operator new[]` is
/// left out, because it calls `operator new`.
const ALLOCATORS: [&str; 3] = ["__rust_alloc", "__rust_realloc", "operator new("];
const ENVIRONMENT: [(&str, &str); 2] = [
    // Workers look for tasks in each other's queues, so their number changes the counts.
    ("TOKIO_WORKER_THREADS", "2"),
    // Callgrind counts `rep movsb` and `rep stosb` once per byte, far above their cost.
    (
        "GLIBC_TUNABLES",
        "glibc.cpu.x86_rep_movsb_threshold=0x10000000:glibc.cpu.x86_rep_stosb_threshold=0x10000000",
    ),
];

/// A node under callgrind. Dropping it kills the node.
#[derive(Debug)]
pub(super) struct CountedNode {
    process: Child,
    /// The path that the names of valgrind's dumps, pipes and log begin with.
    prefix: PathBuf,
    dumps: u32,
}

impl CountedNode {
    /// Restarts the only node of a cluster under callgrind.
    pub(super) async fn restart(cluster: &mut BenchCluster, binary: &Path) -> Result<Self, Fault> {
        let side = cluster.side();
        let config = cluster.kill_leader().await?.config;
        let prefix = config.with_file_name("callgrind");
        let words = [
            "--tool=callgrind",
            "--instr-atstart=no",
            "--fair-sched=yes",
            "--compress-strings=no",
            &format!("--callgrind-out-file={}", prefix.display()),
            &format!("--vgdb-prefix={}", prefix.display()),
            &binary.display().to_string(),
            "node",
            "--config",
            &config.display().to_string(),
        ]
        .map(str::to_owned);
        let log = prefix.with_extension("log");
        let process = child::start_with(Path::new("valgrind"), &words, &ENVIRONMENT, &log)?;
        let (mut node, begun) = (Self { process, prefix, dumps: 0 }, Instant::now());
        while let Err(fault) = side.get(0, "/readyz").await {
            if begun.elapsed() > WAIT_MAX || matches!(node.process.try_wait(), Ok(Some(_))) {
                let log = fs::read_to_string(&log).unwrap_or_default();
                return Err(fault.advise(format!("The output under valgrind:\n{log}")));
            }
            sleep(PAUSE).await;
        }
        node.command("instrumentation on").await?;
        Ok(node)
    }

    /// Returns all that the node did while the work ran, and the seconds that it took.
    pub(super) async fn count(
        &mut self,
        work: impl Future<Output = Result<(), Fault>>,
    ) -> Result<(WorkCounts, f64), Fault> {
        self.command("zero").await?;
        let begun = Instant::now();
        work.await?;
        let seconds = begun.elapsed().as_secs_f64();
        self.command("dump").await?;
        self.dumps += 1;
        let path = self.prefix.with_extension(self.dumps.to_string());
        let dump = fs::read_to_string(&path);
        let dump = dump.map_err(|error| Fault::io("read", path.display(), error))?;
        if !dump.contains("tokio") {
            return Err(Fault::new("allocations cannot be counted in a binary without symbols"));
        }
        let counts = counts_of(&dump).ok_or_else(|| Fault::new("callgrind's dump is malformed"))?;
        Ok((counts, seconds))
    }

    async fn command(&self, command: &str) -> Result<(), Fault> {
        let prefix = format!("--vgdb-prefix={}", self.prefix.display());
        let pid = format!("--pid={}", self.process.id());
        let words = [prefix.as_str(), pid.as_str(), command];
        let answer = timeout(WAIT_MAX, child::output_of(Path::new("vgdb"), &words)).await;
        answer.map_err(|error| Fault::io("tell callgrind", command, error))?.map(drop)
    }
}

impl Drop for CountedNode {
    fn drop(&mut self) {
        let _already_dead = self.process.kill();
        let _status = self.process.wait();
    }
}

/// Reads a dump, in which `cfn=` names a called function and the next `calls=` counts its calls.
/// Returns `None` without the totals, which come last.
fn counts_of(dump: &str) -> Option<WorkCounts> {
    let (mut allocations, mut allocates) = (0.0, false);
    for line in dump.lines() {
        if let Some(name) = line.strip_prefix("cfn=") {
            allocates = ALLOCATORS.iter().any(|allocator| name.contains(allocator));
        } else if allocates && let Some(calls) = line.strip_prefix("calls=") {
            allocations += calls.split(' ').next()?.parse::<f64>().ok()?;
        } else if let Some(total) = line.strip_prefix("totals: ") {
            return Some(WorkCounts { instructions: total.parse().ok()?, allocations });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{RngExt, SeedableRng};

    use super::{WorkCounts, counts_of};

    #[test]
    fn each_allocation_of_a_complete_dump_is_counted_once() {
        let functions = [
            ("__rustc::__rust_alloc", 1),
            ("__rustc::__rust_alloc_zeroed", 1),
            ("__rustc::__rust_realloc'2", 1),
            ("operator new(unsigned long)", 1),
            ("operator new[](unsigned long)", 0),
            ("__rustc::__rust_dealloc", 0),
            ("malloc", 0),
        ];
        let mut random = SmallRng::seed_from_u64(1);
        let (mut dump, mut allocations) = (String::new(), 0.0);
        for _call in 0..100 {
            let (name, weight) = functions[random.random_range(0..functions.len())];
            let calls: u32 = random.random_range(0..1_000);
            dump += &format!("fn=caller\n0 5\ncfn={name}\ncalls={calls} 0\n0 70\n");
            allocations += f64::from(calls * weight);
            assert_eq!(counts_of(&dump), None);
            let expected = WorkCounts { instructions: 42.0, allocations };
            assert_eq!(counts_of(&format!("{dump}\ntotals: 42\n")), Some(expected));
        }
    }
}
