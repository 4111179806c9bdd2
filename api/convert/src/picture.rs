//! Scales images down.

use std::io::Cursor;

use image::imageops::FilterType;
use image::metadata::Orientation;
use image::{DynamicImage, GenericImageView, ImageDecoder, ImageFormat, ImageReader, ImageResult};

use self::tiff::TiffFile;
use crate::limits;

#[cfg(test)]
mod tests;
mod tiff;

/// Fits an image into a square. The result is a PNG if it has transparency, and otherwise a JPEG.
/// An `orientation` overrides that of the file.
pub(super) fn scale(
    source: &[u8],
    pixels: u32,
    orientation: Option<Orientation>,
) -> ImageResult<Vec<u8>> {
    let mut allowed = image::Limits::default();
    allowed.max_alloc = Some(limits::THUMBNAIL_DECODED_BYTES);
    let tiff = TiffFile::of(source);
    let reordered = tiff.as_ref().and_then(TiffFile::reordered);
    let stored_as = if tiff.is_some() { ImageFormat::Tiff } else { image::guess_format(source)? };
    let mut reader =
        ImageReader::with_format(Cursor::new(reordered.as_deref().unwrap_or(source)), stored_as);
    reader.limits(allowed.clone());
    let mut decoder = reader.into_decoder()?;
    allowed.reserve(decoder.total_bytes())?;
    let orientation = orientation.map_or_else(|| decoder.orientation(), Ok)?;
    let mut picture = DynamicImage::from_decoder(decoder)?;
    let stretched = tiff.and_then(|tiff| tiff.stretched(picture.width(), picture.height(), pixels));
    if picture.width().max(picture.height()) > pixels {
        picture = picture.thumbnail(pixels, pixels);
    }
    if let Some([width, height]) = stretched {
        picture = picture.resize_exact(width, height, FilterType::Triangle);
    }
    picture.apply_orientation(orientation);
    // Many scans have an alpha channel that they do not use, and would be huge as PNG.
    let is_transparent =
        picture.color().has_alpha() && picture.pixels().any(|(_, _, pixel)| pixel[3] < u8::MAX);
    let (picture, format): (DynamicImage, _) = if is_transparent {
        (picture.into_rgba8().into(), ImageFormat::Png)
    } else {
        (picture.into_rgb8().into(), ImageFormat::Jpeg)
    };
    let mut encoded = Cursor::new(Vec::new());
    picture.write_to(&mut encoded, format)?;
    Ok(encoded.into_inner())
}
