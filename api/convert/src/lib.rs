//! Parses the files that users upload, for their text or a thumbnail.
//!
//! A crafted file can make a parser panic, loop or exhaust memory. A node therefore runs a
//! [`Conversion`] only in a child process, through `NodePort::convert`.

use image::metadata::Orientation;
use serde::{Deserialize, Serialize};

use crate::limits::TEXT_BYTES_MAX;
use crate::text::CUT_MARK;

mod html;
pub mod limits;
mod mail;
mod number_format;
mod office;
mod pdf;
mod picture;
pub mod text;
pub mod workbook;

pub use self::picture::tiff::page::TiffPage;

/// The result to derive from a file. A text ends with [`CUT_MARK`] if the file has more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conversion {
    /// The beginning of an office document's text, in UTF-8.
    OfficeText,
    /// The beginning of a PDF document's text, in UTF-8.
    PdfText,
    /// The beginning of the text that a browser shows of a page, in UTF-8.
    HtmlText,
    /// The beginning of the text that a mail program shows of a mail, in UTF-8.
    MailText,
    /// The same for all mails of an mbox file.
    MailboxText,
    /// A JPEG or PNG image that fits a square of this many pixels.
    Thumbnail(u32),
}

impl Conversion {
    /// Converts a file in this process. The result is empty if the file is malformed.
    #[must_use]
    pub fn run(self, source: Vec<u8>) -> Vec<u8> {
        let text = match self {
            Self::OfficeText if source.starts_with(workbook::COMPOUND_FILE) => {
                workbook::xls_text(&source)
            }
            Self::OfficeText => office::text(&source),
            Self::PdfText => pdf::text(source),
            Self::HtmlText => Some(html::text(&html::decode(&source, None))),
            Self::MailText => Some(mail::text(&source)),
            Self::MailboxText => Some(mail::mailbox_text(&source)),
            Self::Thumbnail(pixels) => {
                return picture::scale(source.into(), pixels, None).unwrap_or_default();
            }
        };
        let mut text = text.unwrap_or_default();
        if text.len() > TEXT_BYTES_MAX {
            text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
            text.push(CUT_MARK);
        }
        text.into_bytes()
    }
}

/// Like [`Conversion::Thumbnail`], for a picture that a program has drawn. Programs turn it
/// upright, but may still copy the original's orientation tag.
#[must_use]
pub fn thumbnail_of_upright(source: &[u8], pixels: u32) -> Vec<u8> {
    picture::scale(source.into(), pixels, Some(Orientation::NoTransforms)).unwrap_or_default()
}
