//! Reads the beginning of a file as text.

use futures_util::TryStreamExt;
use skep_convert::text::{BOM, TextEncoding, TextExtent};
use skep_ports::ReadRequest;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{OpenFile, lost};
use crate::request::context::RequestContext;

/// A decoded file, or its beginning.
#[derive(Debug)]
pub(crate) struct FileText {
    pub(crate) text: String,
    pub(crate) encoding: TextEncoding,
    pub(crate) has_bom: bool,
    pub(crate) extent: TextExtent,
    /// True if encoding the text again gives the same bytes.
    pub(crate) is_exact: bool,
}

/// Public: an open file holds the proof with which it was opened.
impl OpenFile {
    /// Decodes the first bytes of a file that was opened at its start. Returns `None` if they are
    /// not text. Nothing is audited or counted: call [`OpenFile::read`] before showing the text.
    pub(crate) async fn peek_text(
        &self,
        bytes_max: u64,
        chosen: Option<TextEncoding>,
        context: &RequestContext,
    ) -> Result<Option<FileText>, Failure> {
        let (size, mut bytes) = (self.size(), Vec::<u8>::new());
        if size > 0 {
            self.check_verdict().await?;
            let datasource = self.place().datasource();
            let length = size.min(bytes_max);
            let shown = || self.place().path().to_string();
            lost::check_range(&self.service, datasource, &self.first, 0..length, shown).await?;
            let pieces = self.service.chunks().read(ReadRequest {
                datasource,
                reader: crate::request::account::bytes(),
                connection: context.connection.clone(),
                first: self.first.clone(),
                offset: 0,
                length,
            });
            bytes = pieces.map_ok(Vec::from).try_concat().await?;
        }
        let decoding = tokio::task::spawn_blocking(move || decode(&bytes, size, chosen));
        decoding.await.map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))
    }
}

fn decode(bytes: &[u8], file_bytes: u64, chosen: Option<TextEncoding>) -> Option<FileText> {
    let extent = TextExtent::of(bytes, file_bytes);
    let encoding = chosen.or_else(|| TextEncoding::detect(bytes, extent))?;
    let (text, has_bom) = (encoding.decode(bytes, extent), encoding.has_bom(bytes));
    let again = encoding.encode(&[if has_bom { BOM } else { "" }, &text].concat());
    let is_exact = again.is_ok_and(|again| again == bytes);
    Some(FileText { text, encoding, has_bom, extent, is_exact })
}
