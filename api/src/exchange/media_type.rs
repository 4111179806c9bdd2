//! The media types of files, and those that a client accepts.

use http::{HeaderMap, HeaderName};

/// Returns the media type that the client sent, or guesses it from the file name.
pub(crate) fn media_type(sent: &str, name: &str) -> String {
    if sent.is_empty() { guessed(name).to_owned() } else { sent.to_owned() }
}

pub(crate) fn guessed(name: &str) -> &'static str {
    mime_guess::from_path(name).first_raw().unwrap_or("application/octet-stream")
}

/// Returns true if a header lists the value without a weight, as browsers do.
pub(crate) fn accepts(request: &HeaderMap, header: HeaderName, wanted: &str) -> bool {
    let list = request.get(header).and_then(|list| list.to_str().ok()).unwrap_or_default();
    list.split(',').any(|value| value.trim() == wanted)
}

#[cfg(test)]
mod tests {
    use super::media_type;

    #[test]
    fn media_types_are_guessed_from_names_unless_sent() {
        assert_eq!(media_type("text/x", "a.pdf"), "text/x");
        assert_eq!(media_type("", "a.pdf"), "application/pdf");
        assert_eq!(media_type("", "noending"), "application/octet-stream");
    }
}
