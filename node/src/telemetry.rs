//! Logging (text or JSON on standard error, through `tracing`) and Prometheus metrics.
//!
//! The API puts the request id in its spans, so every log line of a request includes it. Secrets
//! are never logged.

use std::fmt;
use std::fs;
use std::io::IsTerminal;
use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Unit, counter, describe_counter, describe_gauge, gauge};
use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use skep_cluster::config::logging::{InvalidFilter, LogFormat, LoggingOptions};
use skep_placement::ids::BootNumber;
use tracing::level_filters::LevelFilter;
use tracing_subscriber::EnvFilter;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

mod in_request;
mod log_lines;
pub(crate) mod log_queue;

use in_request::InRequest;
use log_lines::LogLines;

/// Always 1. Its labels identify the running binary.
pub const BUILD_INFO: &str = "skep_build_info";
/// Boot number of the process.
pub const BOOT: &str = "skep_node_boot";
/// Seconds since the process started.
pub const UPTIME_SECONDS: &str = "skep_node_uptime_seconds";
/// Resident memory, bytes.
pub const RESIDENT_BYTES: &str = "skep_process_resident_bytes";
/// Open file descriptors.
pub const OPEN_FILES: &str = "skep_process_open_files";
/// Seconds until the node's certificate expires.
pub const CERTIFICATE_SECONDS: &str = "skep_node_certificate_remaining_seconds";
/// Log lines that did not fit into the queue.
const DROPPED_LOG_LINES: &str = "skep_process_dropped_log_lines_total";

/// Upper bounds of the buckets of every histogram whose name ends in `_seconds`.
const SECONDS_BUCKETS: [f64; 14] =
    [0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0];
/// Upper bounds of the buckets of every histogram whose name ends in `_bytes`.
const BYTES_BUCKETS: [f64; 7] =
    [4096.0, 65_536.0, 131_072.0, 1_048_576.0, 4_194_304.0, 67_108_864.0, 1_073_741_824.0];
/// Upper bounds of the buckets of every histogram whose name ends in `_size`.
const SIZE_BUCKETS: [f64; 6] = [1.0, 2.0, 8.0, 32.0, 128.0, 512.0];
/// The interval for draining histograms, which would otherwise grow between scrapes.
pub const UPKEEP_INTERVAL: Duration = Duration::from_secs(5);

/// Starts logging to standard error. Later calls have no effect.
///
/// # Errors
/// [`InvalidFilter`] if the filter cannot be parsed.
pub fn init_logging(options: &LoggingOptions) -> Result<(), InvalidFilter> {
    let parsed = EnvFilter::try_new(with_quiet_libraries(&options.filter));
    let filter = parsed.map_err(|error| InvalidFilter {
        filter: options.filter.clone(),
        why: error.to_string(),
    })?;
    let registry = tracing_subscriber::registry().with(filter);
    let lines = tracing_subscriber::fmt::layer();
    let begun = match options.format {
        LogFormat::Text if std::io::stderr().is_terminal() => registry
            .with(lines.with_writer(LogLines::Coloured).map_event_format(InRequest))
            .try_init(),
        LogFormat::Text => registry
            .with(lines.with_ansi(false).with_writer(LogLines::Plain).map_event_format(InRequest))
            .try_init(),
        LogFormat::Json => registry
            .with(
                lines
                    .json()
                    .flatten_event(true)
                    .with_writer(LogLines::Json)
                    .map_event_format(InRequest),
            )
            .try_init(),
    };
    if begun.is_err() {
        tracing::debug!("logging was already initialised");
    } else if LevelFilter::current() <= LevelFilter::INFO && !options.filter.contains('[') {
        // Finer levels nest other spans in that of a request, and `[` selects lines by their span.
        skep_api::server::request_span::defer();
    }
    Ok(())
}

/// Limits the consensus library to warnings under an `info` filter that does not name it.
/// Any stranger can cause warnings of the HTTP/2 and TLS libraries, so those are left out unless
/// the filter names the library.
fn with_quiet_libraries(filter: &str) -> String {
    // openraft logs each heartbeat of each group, and warns of each one that a dead node misses.
    let is_quiet = filter.split(',').any(|part| part == "info") && !filter.contains("openraft");
    let raft = if is_quiet { "openraft=warn,openraft::core::heartbeat=error," } else { "" };
    format!("h2=error,rustls=error,{raft}{filter}")
}

/// The process's metrics.
#[derive(Clone)]
pub struct Metrics {
    handle: PrometheusHandle,
}

impl fmt::Debug for Metrics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Metrics")
    }
}

impl Metrics {
    /// Installs the process-wide recorder on the first call, and returns a handle to it. Each crate
    /// describes its own metrics afterwards.
    ///
    /// # Panics
    /// Never: the bucket lists are non-empty constants.
    pub fn begin() -> Self {
        static HANDLE: OnceLock<PrometheusHandle> = OnceLock::new();
        let handle = HANDLE.get_or_init(|| {
            let builder = PrometheusBuilder::new()
                .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), &SECONDS_BUCKETS)
                .and_then(|builder| {
                    builder.set_buckets_for_metric(
                        Matcher::Suffix("_bytes".to_owned()),
                        &BYTES_BUCKETS,
                    )
                })
                .and_then(|builder| {
                    builder
                        .set_buckets_for_metric(Matcher::Suffix("_size".to_owned()), &SIZE_BUCKETS)
                });
            let recorder = builder.expect("the lists of buckets are not empty").build_recorder();
            let handle = recorder.handle();
            if metrics::set_global_recorder(recorder).is_err() {
                tracing::error!("another metrics recorder is in place; /metrics will be empty");
            }
            handle
        });
        describe();
        Self { handle: handle.clone() }
    }

    /// All metrics in Prometheus' text format.
    pub fn render(&self) -> String {
        self.handle.render()
    }

    /// Drains histograms; called every [`UPKEEP_INTERVAL`].
    pub fn upkeep(&self) {
        self.handle.run_upkeep();
    }
}

fn describe() {
    describe_gauge!(BUILD_INFO, "Always 1; its labels name the version of the running binary.");
    describe_gauge!(
        BOOT,
        Unit::Count,
        "Boot number of the running process: how often this node was started."
    );
    describe_gauge!(UPTIME_SECONDS, Unit::Seconds, "Seconds since the process started.");
    describe_gauge!(RESIDENT_BYTES, Unit::Bytes, "Resident memory of the process in bytes.");
    describe_counter!(
        DROPPED_LOG_LINES,
        "Log lines dropped because standard error was read too slowly."
    );
    describe_gauge!(OPEN_FILES, Unit::Count, "Open file descriptors of the process.");
    describe_gauge!(
        CERTIFICATE_SECONDS,
        Unit::Seconds,
        "Seconds until the node's certificate expires; it is renewed 30 days earlier."
    );
}

/// Registers the help texts of all crates' metrics. Call it once, after [`Metrics::begin`].
pub fn describe_all() {
    skep_raft::metrics::describe();
    skep_api::metrics::describe();
    skep_cluster::status::backup::describe();
    skep_chunks::chunk_io::metrics::describe();
    skep_devices::device_store::metrics::describe();
    crate::health::names::describe();
}

/// Sets the gauges that are constant for the life of the process.
pub fn record_start(boot: BootNumber) {
    gauge!(BUILD_INFO, "version" => env!("CARGO_PKG_VERSION")).set(1.0);
    gauge!(BOOT).set(number(boot.0));
}

/// Updates the metrics for uptime, certificate expiry, dropped lines, memory and open files.
pub fn record_process(uptime: Duration, certificate_left: time::Duration) {
    gauge!(UPTIME_SECONDS).set(uptime.as_secs_f64());
    gauge!(CERTIFICATE_SECONDS).set(certificate_left.as_seconds_f64());
    counter!(DROPPED_LOG_LINES).absolute(log_queue::dropped_lines());
    if let Some(bytes) = resident_bytes() {
        gauge!(RESIDENT_BYTES).set(number(bytes));
    }
    if let Ok(files) = fs::read_dir("/proc/self/fd") {
        gauge!(OPEN_FILES).set(number(u64::try_from(files.count()).unwrap_or(u64::MAX)));
    }
}

pub(crate) fn resident_bytes() -> Option<u64> {
    let status = fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    line.trim().strip_suffix(" kB")?.trim().parse::<u64>().ok()?.checked_mul(1024)
}

/// Converts a number for a gauge. The result is exact up to 2^53.
#[expect(clippy::cast_precision_loss, reason = "gauges are floating-point numbers")]
pub(crate) fn number(value: u64) -> f64 {
    value as f64
}

#[cfg(test)]
mod tests {
    use super::*;
    use skep_cluster::config::logging::check_filter;

    #[test]
    fn metrics_come_with_help_texts() {
        let metrics = Metrics::begin();
        record_start(BootNumber(3));
        record_process(Duration::from_secs(2), time::Duration::days(90));
        let text = metrics.render();
        for name in
            [BUILD_INFO, BOOT, UPTIME_SECONDS, RESIDENT_BYTES, OPEN_FILES, CERTIFICATE_SECONDS]
        {
            assert!(
                text.contains(&format!("# HELP {name} ")),
                "{name} has no help text in\n{text}"
            );
        }
        metrics.upkeep();
    }

    /// A new file that defines metrics must be added both here and to [`describe_all`].
    #[test]
    fn every_name_in_the_sources_has_a_help_text() {
        let sources = [
            include_str!("../../raft/src/metrics.rs"),
            include_str!("../../raft/admission/src/metrics.rs"),
            include_str!("../../raft/src/log/metrics.rs"),
            include_str!("../../api/src/metrics.rs"),
            include_str!("../../api/ports/src/outside.rs"),
            include_str!("../chunks/src/chunk_io/metrics.rs"),
            include_str!("../devices/src/device_store/metrics.rs"),
        ];
        let metrics = Metrics::begin();
        describe_all();
        let names: Vec<&str> = sources
            .iter()
            .flat_map(|source| source.lines())
            .filter_map(|line| line.split_once(": &str = \"skep_")?.1.strip_suffix("\";"))
            .collect();
        assert!(names.len() > 25, "the scan found too few names: {names:?}");
        for name in names {
            let name = format!("skep_{name}");
            // Only metrics that were used are rendered. The help text belongs to the name, whatever
            // the metric's type.
            counter!(name.clone()).absolute(0);
            metrics::gauge!(name.clone()).set(0.0);
            metrics::histogram!(name.clone()).record(0.0);
            assert!(
                metrics.render().contains(&format!("# HELP {name} ")),
                "{name} has no help text"
            );
        }
    }

    #[test]
    fn filters_are_checked() {
        check_filter("info,skep_raft=debug").unwrap();
        assert!(check_filter("info,=").unwrap_err().to_string().contains("log filter"));
    }

    #[test]
    fn warnings_that_strangers_can_cause_are_logged_only_on_request() {
        for (level, expected) in [("info", false), ("warn", false), ("info,rustls=warn", true)] {
            let filter = EnvFilter::new(with_quiet_libraries(level));
            let is_logged = tracing::subscriber::with_default(
                tracing_subscriber::registry().with(filter),
                || tracing::enabled!(target: "rustls::msgs::handshake", tracing::Level::WARN),
            );
            assert_eq!(is_logged, expected, "{level}");
        }
    }
}
