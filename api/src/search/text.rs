//! Reads the text of files for the index.

use futures_util::TryStreamExt;
use skep_convert::Conversion;
use skep_metadata::wire::meta::v1::{ContentQuery, Entry, EntryKind, EntryPath};
use skep_placement::ids::DatasourceId;
use skep_placement::limits::INLINE_LENGTH_BYTES_MAX;

use super::limits;
use super::request::extension_of;
use crate::error_code::Failure;
use crate::service::Service;

/// Extensions of text files that have no `text/` media type.
const TEXT_EXTENSIONS: [&str; 8] = ["json", "go", "sh", "sql", "ts", "tex", "proto", "rst"];

/// A version of a file whose text can be indexed.
#[derive(Debug, PartialEq)]
pub(super) struct TextSource {
    range: ContentQuery,
    /// `None` for plain text.
    conversion: Option<Conversion>,
}

impl TextSource {
    /// Recognises the format by the file's name. Returns `None` if there is no text to index.
    pub(super) fn of(entry: &Entry) -> Option<Self> {
        let conversion = match extension_of(&entry.name).as_str() {
            "pdf" => Some(Conversion::PdfText),
            "docx" | "xlsx" | "pptx" | "odt" | "ods" | "odp" => Some(Conversion::OfficeText),
            other if is_plain_text(other) => None,
            _ => return None,
        };
        let length = match conversion {
            Some(_) => entry.size,
            None => entry.size.min(limits::TEXT_BYTES_MAX as u64),
        };
        let range = ContentQuery {
            path: Some(EntryPath { base: entry.entry.clone(), names: Vec::new() }),
            version: entry.version.clone(),
            length,
            ..ContentQuery::default()
        };
        (entry.kind() == EntryKind::File && (1..=limits::DOCUMENT_BYTES_MAX).contains(&length))
            .then_some(Self { range, conversion })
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
        let bytes: Vec<u8> = match self.conversion {
            Some(conversion) => service.node().convert(conversion, body).await?.into(),
            None => body.map_ok(Vec::from).try_concat().await?,
        };
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

fn is_plain_text(extension: &str) -> bool {
    let media_type = mime_guess::from_ext(extension).first_raw().unwrap_or_default();
    media_type.starts_with("text/") || TEXT_EXTENSIONS.contains(&extension)
}
