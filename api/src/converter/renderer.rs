//! The system's programs that draw the formats for which Skep has no decoder.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use rustix::fs::{Access, access};
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};

/// The number of a file's first bytes by which its format is recognised.
pub(crate) const SIGNATURE_BYTES: usize = 1_024;

/// The programs are looked up once, because a listing asks for each of its files.
static INSTALLED: LazyLock<Vec<(Renderer, PathBuf)>> = LazyLock::new(|| {
    let all = [Renderer::Heif, Renderer::Pdf, Renderer::Tiff, Renderer::Video];
    all.into_iter().filter_map(|renderer| Some((renderer, renderer.find()?))).collect()
});

/// A program, named after what it draws.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Renderer {
    Heif,
    Pdf,
    /// It gets only the pages that Skep's own decoder refuses.
    Tiff,
    Video,
}

impl Renderer {
    /// Predicts the program from an extension in lower case.
    pub(crate) fn of_extension(extension: &str) -> Option<Self> {
        match extension {
            "heic" | "heif" | "avif" => Some(Self::Heif),
            "pdf" => Some(Self::Pdf),
            "mp4" | "m4v" | "mov" | "3gp" | "webm" | "mkv" | "ogv" | "avi" => Some(Self::Video),
            _ => None,
        }
    }

    /// Chooses the program by a file's first bytes. A playlist has none, whatever its name is.
    pub(crate) fn of_content(bytes: &[u8]) -> Option<Self> {
        let start = &bytes[..bytes.len().min(SIGNATURE_BYTES)];
        let has = |offset: usize, marks: &[&[u8; 4]]| {
            marks.iter().any(|mark| start.get(offset..offset + 4) == Some(mark.as_slice()))
        };
        if has(4, &[b"ftyp"]) && has(8, &[b"heic", b"heix", b"hevc", b"mif1", b"msf1", b"avif"]) {
            Some(Self::Heif)
        } else if image::guess_format(start).is_ok_and(|format| format.reading_enabled()) {
            None
        } else if has(4, &[b"ftyp", b"moov", b"mdat", b"wide"])
            || has(0, &[b"\x1a\x45\xdf\xa3", b"OggS"])
            || (has(0, &[b"RIFF"]) && has(8, &[b"AVI "]))
        {
            Some(Self::Video)
        } else {
            start.windows(5).any(|mark| mark == b"%PDF-").then_some(Self::Pdf)
        }
    }

    /// Returns the program's path, or says what an administrator has to provide.
    pub(crate) fn program(self) -> Result<&'static Path, Failure> {
        let why = match INSTALLED.iter().find(|(renderer, _)| *renderer == self) {
            Some((_, path)) if can_confine() => return Ok(path),
            Some(_) => "pictures of such files need a server whose kernel offers Landlock".into(),
            None => format!(
                "pictures of such files need the program {}, which is not installed on the server",
                self.name()
            ),
        };
        // Avoid 5xx: clients would retry, and the node is healthy.
        Err(Failure::new(ErrorCode::Conflict, why))
    }

    fn name(self) -> &'static str {
        match self {
            Self::Heif => "heif-thumbnailer",
            Self::Pdf => "pdftoppm",
            Self::Tiff => "tiff2rgba",
            Self::Video => "ffmpegthumbnailer",
        }
    }

    fn find(self) -> Option<PathBuf> {
        let folders = std::env::var_os("PATH").unwrap_or_else(|| "/usr/bin".into());
        let mut paths = std::env::split_paths(&folders).map(|folder| folder.join(self.name()));
        paths.find(|path| path.is_absolute() && access(path.as_path(), Access::EXEC_OK).is_ok())
    }
}

#[cfg(target_os = "linux")]
fn can_confine() -> bool {
    super::confinement::is_available()
}

#[cfg(not(target_os = "linux"))]
fn can_confine() -> bool {
    false
}
