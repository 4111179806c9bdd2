//! Extracts the text of office documents (Office Open XML, OpenDocument).

use std::io::{self, Cursor, Read, Seek, SeekFrom};

use crate::limits;
use crate::text::CUT_MARK;

mod cells;
mod markup;

/// The prefixes of the archive members that hold an office document's text. The most telling come
/// first, because the text is cut off.
const TEXT_MEMBERS: [&str; 18] = [
    "content.xml",
    "styles.xml",
    "word/document",
    "word/footnotes",
    "word/endnotes",
    "word/header",
    "word/footer",
    "word/comments",
    "word/diagrams/data",
    "xl/workbook.xml",
    "xl/sharedStrings",
    "xl/styles",
    "xl/worksheets/sheet",
    "xl/comments",
    "xl/diagrams/data",
    "ppt/slides/slide",
    "ppt/diagrams/data",
    "ppt/notesSlides/notesSlide",
];

pub(super) fn text(bytes: &[u8]) -> Option<String> {
    let markup = office_markup(bytes)?;
    let is_cut = markup.len() as u64 >= limits::OFFICE_MARKUP_BYTES_MAX;
    let markup = String::from_utf8_lossy(&markup);
    let mut text = markup::without_markup(&markup);
    cells::push_shown(&markup, &mut text);
    text.extend(is_cut.then_some(CUT_MARK));
    Some(text)
}

/// A reader that fails after a number of bytes. The members of a crafted archive can overlap, so
/// without this limit the same bytes could be unpacked thousands of times.
struct MeteredReader<'a> {
    bytes: Cursor<&'a [u8]>,
    left: usize,
}

impl Read for MeteredReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.bytes.read(buffer)?;
        self.left = self.left.checked_sub(count).ok_or(io::ErrorKind::InvalidData)?;
        Ok(count)
    }
}

impl Seek for MeteredReader<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.bytes.seek(to)
    }
}

fn office_markup(bytes: &[u8]) -> Option<Vec<u8>> {
    let left = limits::OFFICE_PASSES_MAX * bytes.len();
    let mut archive =
        zip::ZipArchive::new(MeteredReader { bytes: Cursor::new(bytes), left }).ok()?;
    let mut members = Vec::new();
    for (number, name) in archive.file_names_raw().enumerate() {
        let rank = TEXT_MEMBERS.iter().position(|prefix| name.starts_with(prefix.as_bytes()));
        members.extend(rank.map(|rank| (rank, number)));
    }
    members.sort_unstable();
    let mut markup = Vec::new();
    for (_, number) in members {
        let room = limits::OFFICE_MARKUP_BYTES_MAX.saturating_sub(markup.len() as u64);
        archive.by_index(number).ok()?.take(room).read_to_end(&mut markup).ok()?;
    }
    Some(markup)
}
