//! Scales images down.

use std::borrow::Cow;
use std::io::Cursor;

use image::codecs::jpeg::JpegEncoder;
use image::codecs::png::PngEncoder;
use image::imageops::FilterType;
use image::metadata::Orientation;
use image::{
    DynamicImage, GenericImageView, ImageDecoder, ImageEncoder, ImageError, ImageFormat,
    ImageReader, ImageResult,
};

use self::tiff::TiffFile;
use crate::limits;

#[cfg(test)]
mod tests;
pub(crate) mod tiff;

/// Fits an image into a square. The result is a PNG if it has transparency, and otherwise a JPEG.
/// An `orientation` overrides that of the file.
pub(super) fn scale(
    source: Cow<'_, [u8]>,
    pixels: u32,
    orientation: Option<Orientation>,
) -> ImageResult<Vec<u8>> {
    let mut allowed = image::Limits::default();
    allowed.max_alloc = Some(limits::THUMBNAIL_DECODED_BYTES);
    let mut tiff = None;
    let mut reader = if TiffFile::of(&source).is_some() {
        tiff = TiffFile::of(&source);
        let reordered = tiff.as_ref().and_then(TiffFile::reordered);
        let bytes = reordered.map_or_else(|| Cow::Borrowed(&*source), Cow::Owned);
        ImageReader::with_format(Cursor::new(bytes), ImageFormat::Tiff)
    } else {
        // The decoder of JPEG copies the source. As its owner, it then frees the original.
        let format = image::guess_format(&source)?;
        ImageReader::with_format(Cursor::new(source), format)
    };
    reader.limits(allowed.clone());
    let mut decoder = reader.into_decoder()?;
    allowed.reserve(decoder.total_bytes())?;
    let orientation = orientation.map_or_else(|| decoder.orientation(), Ok)?;
    let profile = decoder.icc_profile().ok().flatten().filter(|profile| fits_thumbnail(profile));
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
    let mut encoded = Vec::new();
    if is_transparent {
        encode(&picture.into_rgba8().into(), profile, PngEncoder::new(&mut encoded))?;
    } else {
        encode(&picture.into_rgb8().into(), profile, JpegEncoder::new(&mut encoded))?;
    }
    Ok(encoded)
}

/// Returns true for a small colour profile of RGB. One of grey or CMYK would not match the result.
fn fits_thumbnail(profile: &[u8]) -> bool {
    profile.len() <= limits::COLOUR_PROFILE_BYTES_MAX
        && matches!(profile.get(16..20), Some(b"RGB "))
}

fn encode(
    picture: &DynamicImage,
    profile: Option<Vec<u8>>,
    mut encoder: impl ImageEncoder,
) -> ImageResult<()> {
    if let Some(profile) = profile {
        encoder.set_icc_profile(profile).map_err(ImageError::Unsupported)?;
    }
    picture.write_with_encoder(encoder)
}
