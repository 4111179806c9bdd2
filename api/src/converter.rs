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
pub(crate) mod tiff;

pub use self::rendering::Rendering;
pub use self::tiff::TiffDrawing;

/// The result to derive from a file.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ConverterTask {
    /// The name of a workbook's first sheet in one line, and then that sheet as CSV.
    FirstSheet,
    /// A thumbnail that a program of the system draws.
    Render(Rendering),
    /// The number of a TIFF file's pages, and the thumbnail of one.
    Tiff(TiffDrawing),
    /// A conversion that needs no program.
    #[serde(untagged)]
    Convert(Conversion),
}

impl ConverterTask {
    /// Converts a file. The result is empty if the file is malformed. Calls `seal` once no further
    /// file has to be opened, and before this process decodes anything.
    ///
    /// # Errors
    /// Fails if a program cannot be started or is killed, or if `seal` fails.
    pub fn run(self, source: Vec<u8>, seal: fn() -> io::Result<()>) -> io::Result<Vec<u8>> {
        match self {
            Self::FirstSheet => {
                seal()?;
                Ok(skep_convert::workbook::first_sheet(&source).unwrap_or_default().into_bytes())
            }
            Self::Render(rendering) => {
                let drawn = rendering.draw(source)?;
                seal()?;
                Ok(skep_convert::thumbnail_of_upright(&drawn, rendering.pixels))
            }
            Self::Tiff(drawing) => drawing.run(source, seal),
            Self::Convert(conversion) => seal().map(|()| conversion.run(source)),
        }
    }
}

/// Returns true if a process was ended from outside, for example by a kernel that is short of
/// memory. A crash and the limit on processor time send other signals.
#[must_use]
pub fn was_killed(status: ExitStatus) -> bool {
    use libc::{SIGHUP, SIGINT, SIGKILL, SIGQUIT, SIGTERM};
    matches!(status.signal(), Some(SIGKILL | SIGTERM | SIGINT | SIGQUIT | SIGHUP))
}
