//! The JSON body of an error, with the field names that Cells clients expect.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_ports::error_code::{Failure, ScanRefusal};
use utoipa::ToSchema;

/// The body of an error response.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restError)]
pub(crate) struct RestError {
    /// The HTTP status.
    pub code: String,
    /// A short summary of the error.
    pub title: String,
    /// The location and cause of the error, and how to fix it.
    pub detail: String,
    /// The service that reports the error. Always `skep`.
    pub source: String,
    /// Additional fields. `code` is the machine-readable name of the error. `done` counts the
    /// request's items that were carried out before it, if there are any. `scan` is `pending` if a
    /// file waits for the virus scanner.
    pub meta: BTreeMap<String, String>,
}

impl RestError {
    pub(crate) fn of(failure: &Failure) -> Self {
        let mut meta = BTreeMap::from([("code".to_owned(), failure.code.name().to_owned())]);
        if failure.items_done > 0 {
            meta.insert("done".to_owned(), failure.items_done.to_string());
        }
        if failure.scan == Some(ScanRefusal::NotScanned) {
            meta.insert("scan".to_owned(), "pending".to_owned());
        }
        Self {
            code: failure.code.rest_status().as_u16().to_string(),
            title: failure.code.title().to_owned(),
            detail: failure.detail.clone(),
            source: "skep".to_owned(),
            meta,
        }
    }
}
