//! Scales images down.

use std::io::Cursor;

use image::{DynamicImage, GenericImageView, ImageDecoder, ImageFormat, ImageReader, ImageResult};

use crate::limits;

/// Fits an image into a square. The result is a PNG if it has transparency, and otherwise a JPEG.
pub(super) fn scale(source: &[u8], pixels: u32) -> ImageResult<Vec<u8>> {
    let mut allowed = image::Limits::default();
    allowed.max_alloc = Some(limits::THUMBNAIL_DECODED_BYTES);
    let mut reader = ImageReader::new(Cursor::new(source)).with_guessed_format()?;
    reader.limits(allowed.clone());
    let mut decoder = reader.into_decoder()?;
    allowed.reserve(decoder.total_bytes())?;
    let orientation = decoder.orientation()?;
    let mut picture = DynamicImage::from_decoder(decoder)?;
    if picture.width().max(picture.height()) > pixels {
        picture = picture.thumbnail(pixels, pixels);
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
