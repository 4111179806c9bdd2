//! Turns one page of a TIFF file into a file of its own, by changing the links between directories.

use std::collections::BTreeSet;
use std::iter::successors;

use image::metadata::Orientation;

use super::TiffFile;
use crate::{limits, picture};

const SUBFILE_TYPE: usize = 254;
const WIDTH: usize = 256;
const ORIENTATION: usize = 274;

/// The bits of a subfile's type that mark a reduced copy or a mask of another picture.
const REDUCED_OR_MASK: usize = 0b101;

/// The facts about a page that its own file no longer has.
#[derive(Clone, Copy, Debug)]
pub struct TiffPage {
    pages: u32,
    orientation: Orientation,
}

impl TiffPage {
    /// Returns true if the bytes begin like a TIFF file.
    #[must_use]
    pub fn is_tiff(start: &[u8]) -> bool {
        TiffFile::of(start).is_some()
    }

    /// Leaves only the page with this number, which counts from 1. A file that lacks it is emptied.
    /// No picture is decoded.
    pub fn isolate(source: &mut Vec<u8>, number: u32) -> Self {
        let all = TiffFile::of(source).map(pages).unwrap_or_default();
        let pages = u32::try_from(all.len()).unwrap_or(u32::MAX);
        let Some((_, page)) = (1..).zip(all).find(|(own, _)| *own == number) else {
            source.clear();
            return Self { pages, orientation: Orientation::NoTransforms };
        };
        let TiffFile { offset_bytes: word, link, .. } = page;
        let orientation = first_value(page, ORIENTATION)
            .and_then(|value| Orientation::from_exif(value.try_into().ok()?))
            .unwrap_or(Orientation::NoTransforms);
        let next = page.entries().map(|entries| entries.end);
        // libtiff would mirror a page that lies on its side, but not turn it. So the tag is given
        // the type SHORT, and says that the page is upright.
        let turn = page.entry(ORIENTATION);
        let short = |value: u8| if source.starts_with(b"II") { [value, 0] } else { [0, value] };
        let [kind, upright] = [3, 1].map(short);
        source.copy_within(link..link + word, word);
        overwrite(source, next, &[0; 8][..word]);
        overwrite(source, turn.map(|entry| entry + 2), &kind);
        overwrite(source, turn.map(|entry| entry + 4 + word), &upright);
        Self { pages, orientation }
    }

    /// Returns the number of pages that the file had.
    #[must_use]
    pub fn pages(self) -> u32 {
        self.pages
    }

    /// Scales the page's file, or a program's copy of it. The result is empty if that is malformed.
    #[must_use]
    pub fn thumbnail(self, source: &[u8], pixels: u32) -> Vec<u8> {
        picture::scale(source.into(), pixels, Some(self.orientation)).unwrap_or_default()
    }
}

/// Returns the pictures that are pages, or else the first, as in a camera's raw file.
fn pages(file: TiffFile<'_>) -> Vec<TiffFile<'_>> {
    let mut links = BTreeSet::new();
    let pictures = successors(Some(file), |it| Some(TiffFile { link: it.entries()?.end, ..*it }))
        .take_while(|it| links.insert(it.number(it.link, it.offset_bytes)))
        .take_while(|it| it.entry(WIDTH).is_some())
        .take(limits::TIFF_PICTURES_MAX);
    let (pages, mut others): (Vec<_>, Vec<_>) =
        pictures.partition(|it| first_value(*it, SUBFILE_TYPE).unwrap_or(0) & REDUCED_OR_MASK == 0);
    others.truncate(1);
    if pages.is_empty() { others } else { pages }
}

fn first_value(file: TiffFile<'_>, tag: usize) -> Option<usize> {
    file.values(tag)?.first().copied()
}

fn overwrite(source: &mut [u8], at: Option<usize>, bytes: &[u8]) {
    if let Some(old) = at.and_then(|at| source.get_mut(at..)?.get_mut(..bytes.len())) {
        old.copy_from_slice(bytes);
    }
}
