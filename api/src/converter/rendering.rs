//! Runs a renderer on a file that exists only in memory.

use std::io;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::renderer::Renderer;

/// One call of a program that draws a file.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Rendering {
    pub(crate) renderer: Renderer,
    pub(crate) program: PathBuf,
    pub(crate) pixels: u32,
    /// The number of bytes that are missing between the two halves of the source.
    pub(crate) omitted_bytes: u64,
}

#[cfg(target_os = "linux")]
impl Rendering {
    /// Returns a picture, or nothing if the program fails. It inherits this process's limits
    /// and standard error. If it is killed, that is an error, because the file may be sound.
    pub(super) fn draw(&self, source: Vec<u8>) -> io::Result<Vec<u8>> {
        use std::io::{Read, Write};
        use std::os::unix::fs::FileExt;

        use rustix::fs::{MemfdFlags, SealFlags, fcntl_add_seals, memfd_create};

        // The programs seek, so a pipe would not do. The omitted part is a hole and takes no room.
        let flags = MemfdFlags::CLOEXEC | MemfdFlags::ALLOW_SEALING;
        let input = std::fs::File::from(memfd_create("source", flags)?);
        let (head, tail) = source.split_at(source.len() / 2);
        input.write_all_at(head, 0)?;
        input.write_all_at(tail, self.omitted_bytes.saturating_add(head.len() as u64))?;
        drop(source);
        // Bytes that the program wrote here would not count against its limit on memory.
        fcntl_add_seals(&input, SealFlags::WRITE | SealFlags::GROW)?;
        let mut command = super::confinement::command(&self.program)?;
        command.args(self.arguments().split(' ')).stdin(input);
        // A TIFF file is written with seeks too.
        let mut written = None;
        if self.renderer == Renderer::Tiff {
            let file = std::fs::File::from(memfd_create("picture", MemfdFlags::CLOEXEC)?);
            command.stdout(file.try_clone()?);
            written = Some(file);
        }
        let mut output = command.stderr(std::process::Stdio::inherit()).output()?;
        if output.status.success() {
            if let Some(mut file) = written {
                file.read_to_end(&mut output.stdout)?;
            }
            return Ok(output.stdout);
        }
        let ending = format!("{} ended with {}", self.program.display(), output.status);
        if super::was_killed(output.status) {
            return Err(io::Error::other(ending));
        }
        writeln!(io::stderr(), "{ending}")?;
        Ok(Vec::new())
    }

    fn arguments(&self) -> String {
        const INPUT: &str = "/proc/self/fd/0";
        let pixels = self.pixels;
        match self.renderer {
            // libheif scales by dropping pixels, so the last step is left to a better filter.
            Renderer::Heif => {
                let larger = pixels.saturating_add(pixels.min(1_024));
                format!("-p -s {larger} {INPUT} /proc/self/fd/1")
            }
            Renderer::Pdf => format!("-png -singlefile -cropbox -scale-to {pixels} {INPUT}"),
            Renderer::Tiff => format!("-c lzw {INPUT} /proc/self/fd/1"),
            Renderer::Video => {
                let moment = if self.omitted_bytes == 0 { "10%" } else { "0%" };
                format!("-i {INPUT} -o - -c png -s {pixels} -t {moment}")
            }
        }
    }
}

#[cfg(not(target_os = "linux"))]
impl Rendering {
    pub(super) fn draw(&self, _source: Vec<u8>) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
