//! Creates blank documents, from the fewest parts that Office Open XML (ECMA-376) requires.

use std::io::{Cursor, Write};

use bytes::Bytes;
use futures_util::stream;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::Precondition;
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;
use zip::ZipWriter;
use zip::result::ZipResult;
use zip::write::SimpleFileOptions;

use super::{document, settings};
use crate::app::Caller;
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::files::tree::entry_id;
use crate::service::paths::user_path::UserPath;

/// The parts of each kind of file. Each is a line with its name, its XML, and an empty line.
const PARTS: [(&str, &str); 3] = [
    (".docx", include_str!("blank/docx.txt")),
    (".xlsx", include_str!("blank/xlsx.txt")),
    (".pptx", include_str!("blank/pptx.txt")),
];

/// A blank document to create.
#[derive(Debug, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct BlankRequest {
    /// A free path that ends in `.docx`, `.xlsx` or `.pptx`.
    path: String,
}

/// A new document.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct BlankCreated {
    /// The file's id.
    uuid: String,
}

/// Stores a blank document. It never replaces a file.
pub(crate) async fn create(caller: &Caller, sent: BlankRequest) -> Result<BlankCreated, Failure> {
    settings::required(caller)?;
    let path: UserPath = sent.path.parse()?;
    let lower = sent.path.to_ascii_lowercase();
    let (_, parts) = PARTS.iter().find(|(ending, _)| lower.ends_with(ending)).ok_or_else(|| {
        Failure::new(ErrorCode::BadRequest, "Path: the name must end in .docx, .xlsx or .pptx")
    })?;
    let bytes = Bytes::from(pack(parts).expect("fixed parts can be packed in memory"));
    let request = PutRequest {
        expected_length: u64::try_from(bytes.len()).ok(),
        condition: Some(Precondition { must_not_exist: true, ..Precondition::default() }),
        ..PutRequest::default()
    };
    let caller = document::uploader(caller, &path)?;
    let body: ByteStream = Box::pin(stream::iter([Ok(bytes)]));
    let put = caller
        .service()
        .put_file(caller.at(&path)?, request, PutExtras::default(), body, caller.context())
        .await?;
    Ok(BlankCreated { uuid: entry_id(&put.entry).to_string() })
}

fn pack(parts: &str) -> ZipResult<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, xml) in parts.split("\n\n").filter_map(|part| part.split_once('\n')) {
        archive.start_file(name, SimpleFileOptions::default())?;
        archive.write_all(br#"<?xml version="1.0" encoding="UTF-8" standalone="yes"?>"#)?;
        archive.write_all(xml.as_bytes())?;
    }
    Ok(archive.finish()?.into_inner())
}
