//! Handles the tags of a TIFF file that the decoder ignores. Faxes depend on them.

pub(crate) mod page;

use std::ops::Range;

const COMPRESSION: usize = 259;
const FILL_ORDER: usize = 266;
const STRIP_OFFSETS: usize = 273;
const STRIP_LENGTHS: usize = 279;
const X_RESOLUTION: usize = 282;
const Y_RESOLUTION: usize = 283;
const TILE_OFFSETS: usize = 324;
const TILE_LENGTHS: usize = 325;

const LOWEST_BIT_FIRST: usize = 2;
/// The compression that has a bit order of its own.
const JPEG: usize = 7;
/// Resolutions that differ by a greater factor are taken for a mistake.
const STRETCH_MAX: u128 = 8;

/// A file with the signature of TIFF or BigTIFF. Tags are read from one of its directories.
#[derive(Clone, Copy)]
pub(super) struct TiffFile<'a> {
    bytes: &'a [u8],
    offset_bytes: usize,
    /// The position of that directory's offset. At first, it is in the header.
    link: usize,
}

impl<'a> TiffFile<'a> {
    pub(super) fn of(bytes: &'a [u8]) -> Option<Self> {
        match bytes.first_chunk::<4>()? {
            b"II*\0" | b"MM\0*" => Some(Self { bytes, offset_bytes: 4, link: 4 }),
            b"II+\0" | b"MM\0+" => Some(Self { bytes, offset_bytes: 8, link: 8 }),
            _ => None,
        }
    }

    /// Returns a copy in the bit order that the decoder assumes, if the file has the other one.
    pub(super) fn reordered(&self) -> Option<Vec<u8>> {
        if self.values(FILL_ORDER)? != [LOWEST_BIT_FIRST]
            || self.values(COMPRESSION).is_some_and(|method| method == [JPEG])
        {
            return None;
        }
        let offsets = self.values(STRIP_OFFSETS).or_else(|| self.values(TILE_OFFSETS))?;
        let lengths = self.values(STRIP_LENGTHS).or_else(|| self.values(TILE_LENGTHS))?;
        let mut pieces: Vec<_> = offsets.into_iter().zip(lengths).collect();
        pieces.sort_unstable();
        let mut copy = self.bytes.to_vec();
        // Pieces can share their bytes.
        let mut done = 0;
        for (offset, length) in pieces {
            let end = offset.saturating_add(length).min(copy.len());
            for byte in copy.get_mut(offset.max(done)..end).unwrap_or_default() {
                *byte = byte.reverse_bits();
            }
            done = done.max(end);
        }
        Some(copy)
    }

    /// Returns the picture's size in square pixels, at most `longest`, if its own are not square.
    pub(super) fn stretched(&self, width: u32, height: u32, longest: u32) -> Option<[u32; 2]> {
        let fraction = |tag| <[usize; 2]>::try_from(self.values(tag)?).ok();
        let [x_dots, x_length] = fraction(X_RESOLUTION)?.map(u32::try_from);
        let [y_dots, y_length] = fraction(Y_RESOLUTION)?.map(u32::try_from);
        let wide = u128::from(y_dots.ok()?) * u128::from(x_length.ok()?);
        let tall = u128::from(x_dots.ok()?) * u128::from(y_length.ok()?);
        let unit = wide.min(tall);
        if wide == tall || wide.max(tall) > unit * STRETCH_MAX {
            return None;
        }
        let sides = [u128::from(width) * wide / unit, u128::from(height) * tall / unit];
        let extent = sides[0].max(sides[1]).max(longest.into()).max(1);
        let fitted = sides.map(|side| side * u128::from(longest) / extent);
        Some(fitted.map(|side| u32::try_from(side).unwrap_or(longest).max(1)))
    }

    /// Returns the numbers of a tag. A fraction is two of them.
    fn values(&self, tag: usize) -> Option<Vec<usize>> {
        let word = self.offset_bytes;
        let entry = self.entry(tag)?;
        let (size, parts) = match self.number(entry + 2, 2)? {
            1 => (1, 1),  // BYTE
            3 => (2, 1),  // SHORT
            4 => (4, 1),  // LONG
            5 => (4, 2),  // RATIONAL
            16 => (8, 1), // LONG8
            _ => return None,
        };
        let length = self.number(entry + 4, word)?.checked_mul(size * parts)?;
        let field = entry + 4 + word;
        let start = if length <= word { field } else { self.number(field, word)? };
        (start..start.checked_add(length)?).step_by(size).map(|at| self.number(at, size)).collect()
    }

    /// Returns the position of a tag's entry.
    fn entry(&self, tag: usize) -> Option<usize> {
        let mut entries = self.entries()?.step_by(4 + 2 * self.offset_bytes);
        entries.find(|entry| self.number(*entry, 2) == Some(tag))
    }

    /// Returns the range of the directory's entries. The link to the next directory follows them.
    fn entries(&self) -> Option<Range<usize>> {
        let word = self.offset_bytes;
        let count_bytes = if word == 4 { 2 } else { 8 };
        let directory = self.number(self.link, word).filter(|offset| *offset != 0)?;
        let length = self.number(directory, count_bytes)?.saturating_mul(4 + 2 * word);
        let start = directory + count_bytes;
        Some(start..start.saturating_add(length).min(self.bytes.len()))
    }

    fn number(&self, at: usize, size: usize) -> Option<usize> {
        let digits = self.bytes.get(at..)?.get(..size)?.iter();
        let append = |number: usize, digit: &u8| (number << 8) | usize::from(*digit);
        let is_little_endian = self.bytes.starts_with(b"II");
        Some(if is_little_endian { digits.rfold(0, append) } else { digits.fold(0, append) })
    }
}
