//! `/a/skep/text`: converts between files and text, for previews and the editor.

use axum::response::{IntoResponse, Response};
use serde::{Deserialize, Serialize};
use skep_convert::text::{BOM, TextEncoding, TextExtent};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::exchange::charged_response::charged;
use crate::exchange::conditions::version_id;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::service::content::{OpenFile, OpenRequest};
use crate::service::scan_turns::ScanKind;

/// The file to decode.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepReadTextRequest)]
pub(crate) struct ReadTextRequest {
    /// The file. `slug@time` names the past.
    path: String,
    /// The version of the file. The default is the current one.
    version_id: Option<String>,
    /// The encoding, such as `windows-1250`. By default, it is detected.
    encoding: String,
}

/// The text of a file.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepFileText)]
pub(crate) struct FileTextMessage {
    /// False if the file is not text. All other fields are then empty.
    is_text: bool,
    /// The text, with its own line ends.
    text: String,
    encoding: String,
    /// True if the file begins with a byte order mark.
    bom: bool,
    /// False if this is only the beginning.
    complete: bool,
    /// True if encoding the text again gives the same bytes.
    exact: bool,
    /// The ETag of the version that was read.
    etag: String,
}

/// A text to turn into the bytes of a file.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepEncodeTextRequest)]
pub(crate) struct EncodeTextRequest {
    text: String,
    encoding: String,
    /// Begins the file with a byte order mark.
    bom: bool,
}

/// Decodes the first MiB of a file. This counts as a download only if the file is text.
#[utoipa::path(
    post, path = "/a/skep/text", tag = "page", operation_id = "read_text",
    request_body = ReadTextRequest,
    responses((status = 200, body = FileTextMessage), (status = 404, body = RestError))
)]
pub(crate) async fn read(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Text).await?;
    let wanted: ReadTextRequest = request.json()?;
    let (chosen, context) = (chosen_encoding(&wanted.encoding)?, caller.context());
    let version = wanted.version_id.as_deref().map(version_id).transpose()?;
    let proof = caller.at::<ReadContent>(&wanted.path.parse()?)?;
    let range = OpenRequest { version, offset: 0, length: limits::SHOWN_TEXT_BYTES };
    let file = caller.service().open_file(proof, range, context).await?;
    Ok(decoded(&caller, file, chosen).await?)
}

/// Answers with the beginning of an open file as text.
pub(crate) async fn decoded(
    caller: &Caller,
    file: OpenFile,
    chosen: Option<TextEncoding>,
) -> Result<Response, Failure> {
    let context = caller.context();
    let Some(read) = file.peek_text(limits::SHOWN_TEXT_BYTES, chosen, context).await? else {
        return Ok(answer(FileTextMessage::default()));
    };
    let (etag, mut memory) = (file.etag(), caller.service().collected_size());
    memory.add(read.text.len())?;
    let _audited_and_counted = file.read(0, 0, context).await?;
    let message = FileTextMessage {
        is_text: true,
        text: read.text,
        encoding: read.encoding.name().to_owned(),
        bom: read.has_bom,
        complete: read.extent == TextExtent::Whole,
        exact: read.is_exact,
        etag,
    };
    Ok(charged(answer(message), memory))
}

/// Returns the bytes of a text in an encoding, which browsers cannot compute. It stores nothing.
#[utoipa::path(
    post, path = "/a/skep/text/encode", tag = "page", operation_id = "encode_text",
    request_body = EncodeTextRequest,
    responses(
        (status = 200, description = "the bytes", content(("application/octet-stream"))),
        (status = 400, body = RestError)
    )
)]
pub(crate) async fn encode(request: RestRequest) -> RestResult {
    let (caller, _turn) = request.caller().await?.in_turn(ScanKind::Text).await?;
    let EncodeTextRequest { text, encoding, bom } = request.json()?;
    let (encoding, mut memory) = (named_encoding(&encoding)?, caller.service().collected_size());
    memory.add(2 * text.len())?;
    let text = [if bom { BOM } else { "" }, &text].concat();
    let encoded = tokio::task::spawn_blocking(move || encoding.encode(&text)).await;
    let encoded = encoded.map_err(|error| Failure::new(ErrorCode::Internal, error.to_string()))?;
    let bytes = encoded.map_err(|letter| {
        let why = format!("the encoding {} lacks the character {letter}", encoding.name());
        Failure::new(ErrorCode::BadRequest, why)
    })?;
    Ok(charged(bytes.into_response(), memory))
}

/// Parses the field `Encoding`. Returns `None` if it is empty.
pub(crate) fn chosen_encoding(label: &str) -> Result<Option<TextEncoding>, Failure> {
    (!label.is_empty()).then(|| named_encoding(label)).transpose()
}

fn named_encoding(label: &str) -> Result<TextEncoding, Failure> {
    let why = "Encoding: use a name such as UTF-8, UTF-16LE or windows-1252";
    TextEncoding::named(label).ok_or_else(|| Failure::new(ErrorCode::BadRequest, why))
}
