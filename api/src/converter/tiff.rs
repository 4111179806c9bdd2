//! Draws one page of a TIFF file, and counts them all.

use std::io;
use std::path::PathBuf;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_convert::TiffPage;

use super::Rendering;
use super::renderer::Renderer;

/// The start of a result, with which no picture begins. The number of pages follows.
const PAGES_MARK: &[u8] = b"pages";

/// One attempt to draw a page.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct TiffDrawing {
    /// The page's number, from 1.
    pub(crate) page: u32,
    pub(crate) pixels: u32,
    /// The program that decodes the page, or `None` for Skep's own decoder.
    pub(crate) program: Option<PathBuf>,
}

/// The result of any conversion to a thumbnail.
#[derive(Debug)]
pub(crate) struct DrawnPage {
    /// The number of pages, if the file is a TIFF.
    pub(crate) pages: Option<u32>,
    /// The picture, which is empty if the page is missing or cannot be decoded.
    pub(crate) picture: Bytes,
}

impl TiffDrawing {
    pub(super) fn run(
        self,
        mut source: Vec<u8>,
        seal: fn() -> io::Result<()>,
    ) -> io::Result<Vec<u8>> {
        let page = TiffPage::isolate(&mut source, self.page);
        let pixels = self.pixels;
        if let Some(program) = self.program {
            let renderer = Renderer::Tiff;
            source = Rendering { renderer, program, pixels, omitted_bytes: 0 }.draw(source)?;
            if source.is_empty() {
                // The node logs a program's messages only if there is no result.
                return Ok(source);
            }
        }
        seal()?;
        Ok([PAGES_MARK, &page.pages().to_be_bytes(), &page.thumbnail(&source, pixels)].concat())
    }
}

impl DrawnPage {
    pub(crate) fn of(result: &Bytes) -> Self {
        match result.strip_prefix(PAGES_MARK).and_then(<[u8]>::split_first_chunk::<4>) {
            Some((pages, picture)) => {
                Self { pages: Some(u32::from_be_bytes(*pages)), picture: result.slice_ref(picture) }
            }
            None => Self { pages: None, picture: result.clone() },
        }
    }
}
