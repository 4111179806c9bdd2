//! Recognises the uploads after which `cec` may send the rest of a file as the file.
//!
//! Two seconds after any failed `PutObject`, `cec` sends another without rewinding its file. That
//! request is valid, and only its length betrays it.

use axum::extract::Request;
use http::Method;

use super::Address;
use super::call::{Parameters, header};
use super::object::copy;
use super::operation::selector;
use crate::app::failed_uploads::WatchedUpload;
use crate::request::context::RequestContext;
use crate::request::quirks::Quirk;

/// Describes a request if it is a `PutObject` from `cec`.
pub(crate) fn upload_of_cec(
    address: &Address,
    request: &Request,
    context: &RequestContext,
) -> Option<WatchedUpload> {
    let is_watched = request.method() == Method::PUT
        && Quirk::RetriesWithTail.applies(&context.facts)
        && !request.headers().contains_key(copy::SOURCE)
        && Parameters::of(request.uri()).is_ok_and(|it| selector(request.method(), &it).is_empty());
    is_watched.then(|| {
        let length = ["x-amz-decoded-content-length", "content-length"]
            .into_iter()
            .find_map(|name| header(request.headers(), name)?.parse::<u64>().ok());
        WatchedUpload::ThenTail { path: address.gate_path(), length: length.unwrap_or(0) }
    })
}
