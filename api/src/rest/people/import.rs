//! `/a/skep/people/check-import`: reads and checks a CSV file of people.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use skep_convert::text::{TextEncoding, TextExtent};
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::page::text::chosen_encoding;
use crate::service::people::import::{self, ImportedPerson};
use crate::service::people::malformed;

/// A CSV file of people.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepCheckImportRequest)]
pub(crate) struct CheckImportRequest {
    /// The bytes of the file, in Base64.
    file: String,
    /// The encoding, such as `windows-1250`. By default, it is detected.
    encoding: String,
}

/// The rows of a file, as they were understood.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepCheckedImport)]
pub(crate) struct CheckedImport {
    encoding: String,
    /// The line that names the columns, from 1. Those above it are ignored.
    header_line: usize,
    /// The headings of the columns that are ignored.
    skipped_columns: Vec<String>,
    rows: Vec<CheckedImportRow>,
}

/// One person. Without a problem, the row is a body for `PUT /a/user/{Login}`.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepCheckedImportRow)]
pub(crate) struct CheckedImportRow {
    line: usize,
    /// The reason why the row cannot be imported, or an empty text.
    problem: String,
    login: String,
    /// True if the account is new.
    create_only: bool,
    group_path: String,
    /// The password from the file. It is empty for an account that exists.
    password: String,
    attributes: BTreeMap<String, String>,
}

/// Reads a CSV file of people and checks all of its rows. It changes nothing.
#[utoipa::path(
    post, path = "/a/skep/people/check-import", tag = "users", request_body = CheckImportRequest,
    responses((status = 200, body = CheckedImport), (status = 400, body = RestError))
)]
pub(crate) async fn check_import(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _is_admin = caller.administer()?;
    let sent: CheckImportRequest = request.json()?;
    let bytes = STANDARD.decode(&sent.file).map_err(|error| malformed(format!("File: {error}")))?;
    let encoding = chosen_encoding(&sent.encoding)?
        .or_else(|| TextEncoding::detect(&bytes, TextExtent::Whole))
        .ok_or_else(|| malformed("this file is not text; save the sheet as CSV"))?;
    let checked = import::check(&caller, &encoding.decode(&bytes, TextExtent::Whole))?;
    Ok(answer(CheckedImport {
        encoding: encoding.name().to_owned(),
        header_line: checked.header_line,
        skipped_columns: checked.skipped_columns,
        rows: checked.people.into_iter().map(row_of).collect(),
    }))
}

fn row_of(ImportedPerson { line, form, problem }: ImportedPerson) -> CheckedImportRow {
    CheckedImportRow {
        line,
        problem: problem.map(|failure| failure.detail).unwrap_or_default(),
        login: form.login,
        create_only: form.create_only,
        group_path: form.group_path.unwrap_or_default(),
        password: form.password.map(|secret| secret.expose().to_owned()).unwrap_or_default(),
        attributes: form.attributes,
    }
}
