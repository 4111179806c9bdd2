//! The settings of the log.

use tracing_subscriber::EnvFilter;

/// The format of log lines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LogFormat {
    /// Human-readable text.
    #[default]
    Text,
    /// One JSON object per line.
    Json,
}

/// The logging options.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LoggingOptions {
    /// Text or JSON.
    pub format: LogFormat,
    /// A level, or directives such as `info,skep_raft=debug`.
    pub filter: String,
}

/// A log filter that cannot be parsed.
#[derive(Debug, thiserror::Error)]
#[error(
    "`{filter}` is not a valid log filter ({why}); use a level (error, warn, info, debug, trace) \
     or directives like info,skep_raft=debug"
)]
pub struct InvalidFilter {
    /// The rejected filter.
    pub filter: String,
    /// The parse error.
    pub why: String,
}

/// Checks a filter without using it.
///
/// # Errors
/// [`InvalidFilter`] with the reason.
pub fn check_filter(filter: &str) -> Result<(), InvalidFilter> {
    EnvFilter::try_new(filter)
        .map(|_filter| ())
        .map_err(|error| InvalidFilter { filter: filter.to_owned(), why: error.to_string() })
}
