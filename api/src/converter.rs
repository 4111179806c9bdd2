//! The work of the child process in which a node parses files.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

use serde::{Deserialize, Serialize};
use skep_convert::Conversion;

#[cfg(target_os = "linux")]
pub mod confinement;
pub(crate) mod renderer;
mod rendering;

pub use self::rendering::Rendering;

/// The result to derive from a file.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum ConverterTask {
    /// The name of a workbook's first sheet in one line, and then that sheet as CSV.
    FirstSheet,
    /// A thumbnail that a program of the system draws.
    Render(Rendering),
    /// A conversion that needs no program.
    #[serde(untagged)]
    Convert(Conversion),
}

impl ConverterTask {
    /// Converts a file. The result is empty if the file is malformed. Calls `seal` once no further
    /// file has to be opened, and before this process parses anything.
    ///
    /// # Errors
    /// Fails if a program cannot be started or is killed, or if `seal` fails.
    pub fn run(self, source: Vec<u8>, seal: fn() -> io::Result<()>) -> io::Result<Vec<u8>> {
        let source = match &self {
            Self::Render(rendering) => rendering.draw(source)?,
            Self::FirstSheet | Self::Convert(_) => source,
        };
        seal()?;
        Ok(match self {
            Self::FirstSheet => {
                skep_convert::workbook::first_sheet(&source).unwrap_or_default().into_bytes()
            }
            Self::Render(rendering) => {
                skep_convert::thumbnail_of_upright(&source, rendering.pixels)
            }
            Self::Convert(conversion) => conversion.run(source),
        })
    }
}

/// Returns true if a process was ended from outside, for example by a kernel that is short of
/// memory. A crash and the limit on processor time send other signals.
#[must_use]
pub fn was_killed(status: ExitStatus) -> bool {
    use libc::{SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM};
    matches!(status.signal(), Some(SIGKILL | SIGTERM | SIGINT | SIGQUIT | SIGHUP))
}
