//! `/a/skep/people/check-import`: reads and checks a list of people.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use skep_convert::text::{TextEncoding, TextExtent};
use skep_convert::workbook::is_workbook;
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::page::text::chosen_encoding;
use crate::service::people::import::{self, AcceptedChanges, ImportedPerson, sheet};
use crate::service::people::malformed;

/// A list of people, as CSV, XLSX, ODS or XLS.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = skepCheckImportRequest)]
pub(crate) struct CheckImportRequest {
    /// The bytes of the file, in Base64.
    file: String,
    /// The encoding, such as `windows-1250`. By default, it is detected.
    encoding: String,
    /// Checks the rows as if the `MissingGroups` of the answer had been created.
    accept_missing_groups: bool,
    /// Lets rows give existing accounts other addresses, whose holders can reset the passwords.
    accept_new_addresses: bool,
}

/// The rows of a file, as they were understood.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepCheckedImport)]
pub(crate) struct CheckedImport {
    /// The encoding of CSV. It is empty for a workbook.
    encoding: String,
    /// The name of the sheet that was read. It is empty for CSV.
    sheet: String,
    /// The paths of the groups that the rows need and that do not exist, parents first.
    missing_groups: Vec<String>,
    /// The line that names the columns, from 1. Those above it are ignored.
    header_line: usize,
    /// The headings of the columns that are ignored.
    skipped_columns: Vec<String>,
    rows: Vec<CheckedImportRow>,
    /// The present values of the accounts that the rows change.
    existing: Vec<ImportedAccount>,
}

/// An account as it is before the import.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepImportedAccount)]
pub(crate) struct ImportedAccount {
    /// The line of its row.
    line: usize,
    name: String,
    email: String,
    group_path: String,
    /// True if the row needs `AcceptNewAddresses`.
    gets_address: bool,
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
    /// True if the account is new, or if the row has a problem.
    create_only: bool,
    group_path: String,
    /// The password from the file. It is empty for an account that exists.
    password: String,
    attributes: BTreeMap<String, String>,
}

/// Reads a list of people and checks all of its rows. It changes nothing.
#[utoipa::path(
    post, path = "/a/skep/people/check-import", tag = "users", request_body = CheckImportRequest,
    responses((status = 200, body = CheckedImport), (status = 400, body = RestError))
)]
pub(crate) async fn check_import(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _is_admin = caller.administer()?;
    let sent: CheckImportRequest = request.json()?;
    let bytes = STANDARD.decode(&sent.file).map_err(|error| malformed(format!("File: {error}")))?;
    let mut sheet_name = String::new();
    let mut encoding_name = "";
    let text = if is_workbook(&bytes) {
        let sheet = sheet::read(&caller, bytes.into()).await?;
        sheet_name = sheet.name;
        sheet.csv
    } else {
        let encoding = chosen_encoding(&sent.encoding)?
            .or_else(|| TextEncoding::detect(&bytes, TextExtent::Whole))
            .ok_or_else(|| malformed("this file is not text; save the sheet as CSV UTF-8"))?;
        encoding_name = encoding.name();
        encoding.decode(&bytes, TextExtent::Whole)
    };
    let accepted = AcceptedChanges {
        missing_groups: sent.accept_missing_groups,
        new_addresses: sent.accept_new_addresses,
    };
    let checked = import::check(&caller, &text, accepted).map_err(|mut failure| {
        if !sheet_name.is_empty() {
            failure.detail = format!("only the sheet {sheet_name} was read: {}", failure.detail);
        }
        failure
    })?;
    Ok(answer(CheckedImport {
        encoding: encoding_name.to_owned(),
        sheet: sheet_name,
        missing_groups: checked.missing_groups.into_iter().collect(),
        header_line: checked.header_line,
        skipped_columns: checked.skipped_columns,
        existing: checked.people.iter().filter_map(account_of).collect(),
        rows: checked.people.into_iter().map(row_of).collect(),
    }))
}

fn account_of(person: &ImportedPerson) -> Option<ImportedAccount> {
    person.existing.as_ref().map(|account| ImportedAccount {
        line: person.line,
        name: account.name.clone(),
        email: account.email.clone(),
        group_path: account.group_path.clone(),
        gets_address: account.gets_address,
    })
}

fn row_of(ImportedPerson { line, form, problem, .. }: ImportedPerson) -> CheckedImportRow {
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
