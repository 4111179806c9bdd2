//! The parts that the addresses of the recycle bin and of old versions share. They speak WebDAV, so
//! the policies on a file's address in `/dav` bind them, besides those on their twins in REST.

mod bin;
mod versions;

use axum::body::Body;
use axum::response::Response;
use bytes::Bytes;
use http::request::Parts;
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::dav::{if_header, path};
use crate::exchange::download::{Disposition, DownloadMode, file_response};
use crate::exchange::range;
use crate::limits;
use crate::request::app_call::{AppCall, HistoryCall};
use crate::request::body::read_whole;
use crate::request::dav_address::{DavAddress, destination_of};
use crate::service::content::OpenRequest;
use crate::service::paths::user_path::UserPath;

/// A request for deleted items or old versions.
struct HistoryRequest<'a> {
    caller: Caller,
    parts: &'a Parts,
    /// The address below the login.
    address: UserPath,
    xml: Bytes,
}

pub(super) async fn serve(
    caller: Caller,
    address: DavAddress<'_>,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    let xml = read_whole(body, limits::XML_BODY_BYTES).await?;
    let caller = caller.refreshed(&caller.context().continued()).await?;
    let request = HistoryRequest { caller, parts, address: path::decoded(address.below)?, xml };
    let leads_to_restore = destination_of(&parts.headers).is_some_and(|to| {
        to.area == address.area && to.below.split('/').find(|it| !it.is_empty()) == Some("restore")
    });
    match AppCall::of(parts.method.as_str(), parts.uri.path()) {
        Some(AppCall::Bin(HistoryCall::Restore) | AppCall::Versions(HistoryCall::Restore))
            if !leads_to_restore =>
        {
            let why = format!("Destination: this can only move to {}/restore/", address.prefix);
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
        Some(AppCall::Bin(call)) => Box::pin(bin::serve(&request, call)).await,
        Some(AppCall::Versions(call)) => Box::pin(versions::serve(&request, call)).await,
        _ => Err(Failure::new(ErrorCode::MethodNotAllowed, "use PROPFIND, GET, MOVE or DELETE")),
    }
}

impl HistoryRequest<'_> {
    fn missing(&self) -> Failure {
        Failure::not_found(&self.address.to_string())
    }

    /// Returns the caller with the conditions of the request, if WebDAV allows a method on a path.
    fn caller_at(&self, method: &str, path: &UserPath) -> Result<Caller, Failure> {
        self.caller.as_if(method, &format!("/dav/{path}"))?;
        if_header::attach_to_caller(self.caller.continued(), path, self.parts)
    }

    async fn download(
        &self,
        path: &UserPath,
        version: Option<VersionId>,
    ) -> Result<Response, Failure> {
        let caller = self.caller.admitted_as("GET", &format!("/dav/{path}"))?;
        let headers = &self.parts.headers;
        let (offset, length) = range::prefetch_range(range::parse_range(headers));
        let proof = caller.at::<ReadContent>(path)?;
        let wanted = OpenRequest { version, offset, length };
        let file = Box::new(caller.service().open_file(proof, wanted, caller.context()).await?);
        let mode = DownloadMode::of(&self.parts.method);
        file_response(file, headers, mode, Disposition::Attachment, caller.context()).await
    }
}
