//! The `process_*` metrics that Prometheus' own client libraries export.
//!
//! They bypass the recorder, whose counters cannot hold fractions of a second.

use std::fs;

use rustix::process::{Resource, getrlimit};

use crate::telemetry::{number, resident_bytes};

/// `USER_HZ`, the unit of times in `/proc`.
const TICKS_PER_SECOND: f64 = 100.0;

/// Returns the metrics in the text format, without those that cannot be read.
pub(super) fn render() -> String {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let seconds = |place| Some(field(&stat, place)? / TICKS_PER_SECOND);
    let used = seconds(14).zip(seconds(15)).map(|(user, system)| user + system);
    let started = boot_time().zip(seconds(22)).map(|(boot, since)| boot + since);
    let open = fs::read_dir("/proc/self/fd").ok().map(|files| number(files.count() as u64));
    let limit = getrlimit(Resource::Nofile).current.map(number);
    let rows = [
        ("process_cpu_seconds_total", "Processor time used, in user and system mode.", used),
        ("process_start_time_seconds", "Start of the process, since the Unix epoch.", started),
        ("process_resident_memory_bytes", "Resident memory.", resident_bytes().map(number)),
        ("process_virtual_memory_bytes", "Virtual memory.", field(&stat, 23)),
        ("process_threads", "Threads of the process.", field(&stat, 20)),
        ("process_open_fds", "Open file descriptors.", open),
        ("process_max_fds", "The limit on open file descriptors.", limit),
    ];
    let families = rows.into_iter().filter_map(|(name, help, value)| {
        let kind = if name.ends_with("_total") { "counter" } else { "gauge" };
        Some(format!("# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {}\n\n", value?))
    });
    families.collect()
}

/// Returns a field by its number in proc_pid_stat(5). The second, the name, may contain anything.
fn field(stat: &str, place: usize) -> Option<f64> {
    stat.rsplit_once(')')?.1.split_whitespace().nth(place - 3)?.parse().ok()
}

fn boot_time() -> Option<f64> {
    let text = fs::read_to_string("/proc/stat").ok()?;
    text.lines().find_map(|line| line.strip_prefix("btime "))?.parse().ok()
}
