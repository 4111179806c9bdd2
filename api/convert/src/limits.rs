//! The bounds on what one conversion reads and produces.

/// The amount of a document's text that is indexed.
pub const TEXT_BYTES_MAX: usize = 4 << 20;

/// The amount of a file from which its encoding is guessed.
pub const ENCODING_SAMPLE_BYTES: usize = 64 << 10;

/// The amount of an office document's markup that is unpacked.
pub(crate) const OFFICE_MARKUP_BYTES_MAX: u64 = 32 << 20;

/// The number of times that the bytes of an office document may be read while it is unpacked.
pub(crate) const OFFICE_PASSES_MAX: usize = 5;

/// The amount of a PDF's drawing instructions after which no further page or form is read. A form
/// counts each time that it is drawn.
pub(crate) const PDF_CONTENT_BYTES_MAX: usize = 32 << 20;

/// The maximum nesting of the forms on a PDF page.
pub(crate) const PDF_FORM_DEPTH_MAX: usize = 8;

/// The number of a TIFF file's pictures after which no further page is looked for.
pub(crate) const TIFF_PICTURES_MAX: usize = 10_000;

/// The size of the largest colour profile that a thumbnail keeps.
pub(crate) const COLOUR_PROFILE_BYTES_MAX: usize = 64 << 10;

/// The maximum size of an image's decoded pixels, which is enough for a photo of 64 megapixels.
pub(crate) const THUMBNAIL_DECODED_BYTES: u64 = 192 << 20;
