//! The query parameters with which a download selects a version of a file.

use axum::extract::Query;
use http::{HeaderMap, Uri};
use serde::Deserialize;
use skep_ports::error_code::{ErrorCode, Failure};

use super::conditions::version_id;
use super::range::{parse_range, prefetch_range};
use crate::service::content::OpenRequest;

/// The selected version. The default is the current one.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct FileQuery {
    /// A version id, under the parameter name that Cells clients use.
    #[serde(rename = "versionId")]
    version_id: String,
    /// An instant: RFC 3339 or Unix time.
    pub(crate) at: String,
}

impl FileQuery {
    pub(crate) fn of(uri: &Uri) -> Result<Self, Failure> {
        let Query(query) = Query::<Self>::try_from_uri(uri).map_err(|error| {
            let why = format!("query string: {error}; the parameters are versionId and at");
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        if !query.version_id.is_empty() && !query.at.is_empty() {
            let why = "query string: send versionId or at, not both";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(query)
    }

    pub(crate) fn selects_present(&self) -> bool {
        self.version_id.is_empty() && self.at.is_empty()
    }

    /// Returns the request that opens this version at the range that the headers ask for.
    pub(crate) fn open_request(&self, headers: &HeaderMap) -> Result<OpenRequest, Failure> {
        let (offset, length) = prefetch_range(parse_range(headers));
        let version =
            if self.version_id.is_empty() { None } else { Some(version_id(&self.version_id)?) };
        Ok(OpenRequest { version, offset, length })
    }
}
