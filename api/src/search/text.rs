//! Reads the text of files for the index.

use futures_util::TryStreamExt;
use skep_convert::Conversion;
use skep_convert::text::{CUT_MARK, TextEncoding, TextExtent};
use skep_metadata::wire::meta::v1::{ContentQuery, Entry, EntryKind, EntryPath};
use skep_placement::ids::DatasourceId;
use skep_placement::limits::INLINE_LENGTH_BYTES_MAX;
use skep_ports::error_code::{ErrorCode, Failure};

use super::limits;
use super::request::extension_of;
use crate::converter::ConverterTask;
use crate::service::Service;

/// The name of an empty field of the index. Raise its number when files start to yield other text:
/// an index with other fields is renewed.
pub(super) const TEXT_EDITION: &str = "text_edition_3";

/// Extensions of source code that are registered for pictures, sound or video.
const TEXT_EXTENSIONS: &str = "ts mts mod";

/// Extensions of common files that are not worth reading, beside pictures, sound and video.
const BINARY_EXTENSIONS: &str =
    "7z bin bz2 class deb dll dmg doc dwg exe gz iso jar o ppt rar rpm so tar tgz xz zip zst";

const OFFICE_EXTENSIONS: &str = "docx docm dotx dotm xls xlsx xlsm xltx xltm \
    pptx pptm ppsx ppsm potx potm odt ott ods ots odp otp odg";

/// The selection of the texts that are to be read. The index has a time for each, in microseconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct DueTexts {
    pub(super) now_micros: u64,
    /// True if there is room for whole texts.
    pub(super) has_room: bool,
}

impl DueTexts {
    /// The time of a text that has been read.
    pub(super) const NEVER: u64 = 0;
    /// The time of a text that nobody has tried to read.
    pub(super) const AT_ONCE: u64 = 1;
    /// The time of a text that was shortened for lack of room.
    pub(super) const WITH_ROOM: u64 = u64::MAX;

    pub(super) fn include(self, due: u64) -> bool {
        if due == Self::WITH_ROOM { self.has_room } else { due <= self.now_micros }
    }
}

/// The text of a file, or its beginning.
#[derive(Debug, Default)]
pub(super) struct ReadText {
    pub(super) text: String,
    /// True if the file has more.
    pub(super) is_cut: bool,
}

impl ReadText {
    /// Keeps only the part that is indexed while room is short. Returns true if there was more.
    pub(super) fn shorten(&mut self) -> bool {
        let is_long = self.text.len() > limits::SHORT_TEXT_BYTES;
        if is_long {
            self.text.truncate(self.text.floor_char_boundary(limits::SHORT_TEXT_BYTES));
            self.text.shrink_to_fit();
            self.is_cut = true;
        }
        is_long
    }
}

/// A version of a file whose text can be indexed.
#[derive(Debug, PartialEq)]
pub(super) struct TextSource {
    range: ContentQuery,
    file_bytes: u64,
    /// `None` for plain text.
    conversion: Option<Conversion>,
}

impl TextSource {
    /// Recognises the format by the file's name. Returns `None` if there is no text to index.
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        let conversion = match extension_of(&entry.name).as_str() {
            "pdf" => Some(Conversion::PdfText),
            "html" | "htm" | "xhtml" | "shtml" => Some(Conversion::HtmlText),
            "eml" | "emlx" | "mht" | "mhtml" => Some(Conversion::MailText),
            "mbox" => Some(Conversion::MailboxText),
            "" if entry.name.eq_ignore_ascii_case("mbox") => Some(Conversion::MailboxText),
            other if is_among(other, OFFICE_EXTENSIONS) => Some(Conversion::OfficeText),
            other if may_be_text(other) => None,
            _ => return None,
        };
        let length = match conversion {
            // The beginning of such a document cannot be parsed.
            Some(Conversion::PdfText | Conversion::OfficeText) => {
                if entry.size <= limits::DOCUMENT_BYTES_MAX { entry.size } else { 0 }
            }
            Some(_) => entry.size.min(limits::MARKUP_BYTES_MAX),
            None => entry.size.min(limits::TEXT_BYTES_MAX as u64),
        };
        let range = ContentQuery {
            path: Some(EntryPath::new(entry.entry.clone(), Vec::new())),
            version: entry.version.clone(),
            // If the entry has this, no row is looked up by the file's random id.
            content: entry.content,
            length,
            ..ContentQuery::default()
        };
        (entry.kind() == EntryKind::File && entry.size > 0).then_some(Self {
            range,
            file_bytes: entry.size,
            conversion,
        })
    }

    /// Returns true if the text is stored in the metadata and needs no parser.
    pub(super) fn is_cheap(&self) -> bool {
        self.range.length == 0
            || (self.conversion.is_none() && self.range.length <= INLINE_LENGTH_BYTES_MAX as u64)
    }

    /// Returns the text. A malformed document has none.
    pub(super) async fn read(
        &self,
        service: &Service,
        datasource: DatasourceId,
    ) -> Result<ReadText, Failure> {
        let is_cut = self.range.length < self.file_bytes;
        if self.range.length == 0 {
            return Ok(ReadText { text: String::new(), is_cut });
        }
        let body = service.read_as_cluster(datasource, self.range.clone()).await?;
        if let Some(conversion) = self.conversion {
            let text = service.node().convert(ConverterTask::Convert(conversion), body).await?;
            let text = String::from_utf8_lossy(&text);
            let is_cut = is_cut || text.ends_with(CUT_MARK);
            return Ok(ReadText { text: text.trim_end_matches(CUT_MARK).to_owned(), is_cut });
        }
        let bytes: Vec<u8> = body.map_ok(Vec::from).try_concat().await?;
        let extent = TextExtent::of(&bytes, self.file_bytes);
        let decoding = tokio::task::spawn_blocking(move || {
            let encoding = TextEncoding::detect(&bytes, extent);
            let text = encoding.map(|encoding| encoding.decode(&bytes, extent));
            text.map(|text| ReadText { text, is_cut }).unwrap_or_default()
        });
        decoding.await.map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))
    }
}

/// No list has all extensions of text, so the content decides unless the name rules it out.
fn may_be_text(extension: &str) -> bool {
    let media_type = mime_guess::from_ext(extension).first_raw().unwrap_or_default();
    let is_media =
        matches!(media_type.split('/').next(), Some("image" | "audio" | "video" | "font"));
    is_among(extension, TEXT_EXTENSIONS) || !(is_media || is_among(extension, BINARY_EXTENSIONS))
}

fn is_among(extension: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed == extension)
}
