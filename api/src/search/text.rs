//! Reads the text of files for the index.

use futures_util::TryStreamExt;
use skep_convert::Conversion;
use skep_convert::text::{TextEncoding, TextExtent};
use skep_metadata::wire::meta::v1::{ContentQuery, Entry, EntryKind, EntryPath};
use skep_placement::ids::DatasourceId;
use skep_placement::limits::INLINE_LENGTH_BYTES_MAX;
use skep_ports::error_code::{ErrorCode, Failure};

use super::limits;
use super::request::extension_of;
use crate::converter::ConverterTask;
use crate::service::Service;

/// The name of an empty field of the index. Raise its number when files start to yield other text:
/// an index with other fields is rebuilt.
pub(super) const TEXT_EDITION: &str = "text_edition_2";

/// Extensions of source code that are registered for pictures, sound or video.
const TEXT_EXTENSIONS: &str = "ts mts mod";

/// Extensions of common files that are not worth reading, beside pictures, sound and video.
const BINARY_EXTENSIONS: &str =
    "7z bin bz2 class deb dll dmg doc dwg exe gz iso jar o ppt rar rpm so tar tgz xz zip zst";

const OFFICE_EXTENSIONS: &str = "docx docm dotx dotm xls xlsx xlsm xltx xltm \
    pptx pptm ppsx ppsm potx potm odt ott ods ots odp otp odg";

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
            other if is_among(other, OFFICE_EXTENSIONS) => Some(Conversion::OfficeText),
            other if may_be_text(other) => None,
            _ => return None,
        };
        let length = match conversion {
            Some(_) => entry.size,
            None => entry.size.min(limits::TEXT_BYTES_MAX as u64),
        };
        let range = ContentQuery {
            path: Some(EntryPath::new(entry.entry.clone(), Vec::new())),
            version: entry.version.clone(),
            length,
            ..ContentQuery::default()
        };
        (entry.kind() == EntryKind::File && (1..=limits::DOCUMENT_BYTES_MAX).contains(&length))
            .then_some(Self { range, file_bytes: entry.size, conversion })
    }

    /// Returns true if the text is stored in the metadata and needs no parser.
    pub(super) fn is_cheap(&self) -> bool {
        self.conversion.is_none() && self.range.length <= INLINE_LENGTH_BYTES_MAX as u64
    }

    /// Returns the text. A malformed document has none.
    pub(super) async fn read(
        &self,
        service: &Service,
        datasource: DatasourceId,
    ) -> Result<String, Failure> {
        let body = service.read_as_cluster(datasource, self.range.clone()).await?;
        if let Some(conversion) = self.conversion {
            let text = service.node().convert(ConverterTask::Convert(conversion), body).await?;
            return Ok(String::from_utf8_lossy(&text).into_owned());
        }
        let bytes: Vec<u8> = body.map_ok(Vec::from).try_concat().await?;
        let extent = TextExtent::of(&bytes, self.file_bytes);
        let decoding = tokio::task::spawn_blocking(move || {
            let encoding = TextEncoding::detect(&bytes, extent);
            encoding.map(|encoding| encoding.decode(&bytes, extent)).unwrap_or_default()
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
