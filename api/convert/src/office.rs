//! Extracts the text of office documents (Office Open XML, OpenDocument).

use std::io::{self, Cursor, Read, Seek, SeekFrom};

use crate::limits;

/// The prefixes of the archive members that hold an office document's text.
const TEXT_MEMBERS: [&str; 4] =
    ["word/document", "xl/sharedStrings", "ppt/slides/slide", "content.xml"];

pub(super) fn text(bytes: &[u8]) -> Option<String> {
    Some(without_markup(&office_markup(bytes)?))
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
    let mut markup = Vec::new();
    for number in 0..archive.len() {
        let member = archive.by_index(number).ok()?;
        if TEXT_MEMBERS.iter().any(|prefix| member.name_raw().starts_with(prefix.as_bytes())) {
            let room = limits::OFFICE_MARKUP_BYTES_MAX.saturating_sub(markup.len() as u64);
            member.take(room).read_to_end(&mut markup).ok()?;
        }
    }
    Some(markup)
}

/// Drops all tags. An XML parser would refuse markup that was cut off at the size limit.
fn without_markup(markup: &[u8]) -> String {
    let markup = String::from_utf8_lossy(markup);
    let mut text = String::new();
    for (tag, following) in markup.split('<').filter_map(|piece| piece.split_once('>')) {
        let name = tag.split_whitespace().next().unwrap_or_default().trim_matches('/');
        // Other tags only format text, and may lie in the middle of a word.
        if matches!(name.rsplit(':').next(), Some("p" | "h" | "s" | "si" | "br" | "tab")) {
            text.push(' ');
        }
        text.push_str(following);
    }
    text
}
