//! Draws QR codes.

use qrcode::QrCode;
use qrcode::render::svg::Color;
use skep_ports::error_code::{ErrorCode, Failure};

/// Returns an SVG document that encodes `text`, black on white with a quiet zone.
pub(crate) fn svg(text: &str) -> Result<String, Failure> {
    let code = QrCode::new(text).map_err(|error| {
        Failure::new(ErrorCode::TooLarge, format!("this does not fit in a QR code: {error}"))
    })?;
    Ok(code.render::<Color<'_>>().min_dimensions(240, 240).build())
}
