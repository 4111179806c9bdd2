//! DELETE, COPY and MOVE, each a single service call.
//!
//! A copy or move that crosses datasources, or is too large for one command, runs as a job.

use axum::response::{IntoResponse, Response};
use http::header::LOCATION;
use http::request::Parts;
use http::{HeaderMap, HeaderValue, StatusCode};
use skep_metadata::wire::meta::v1::Precondition;
use skep_ports::error_code::{ErrorCode, Failure};

use super::out_of_share::{leaves_share, move_out_of_share};
use super::transfer_job::{TransferMethod, earlier_answer, transfer_as_job};
use super::{context, path, refuse_workspace};
use crate::app::Caller;
use crate::auth::rights::{ReadContent, ReadTree, WriteTree};
use crate::exchange::conditions;
use crate::service::files::transfer::{TransferRequest, Transferred};
use crate::service::files::tree::{DeleteRequest, StatRequest, is_folder};
use crate::service::objects::spelling;
use crate::service::paths::user_path::UserPath;

/// The `Depth` header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Depth {
    Zero,
    One,
    Infinity,
}

/// Moves an entry to the workspace's recycle bin, or deletes it permanently if it is already there.
pub(super) async fn delete(
    caller: &Caller,
    path: &UserPath,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    refuse_workspace(path)?;
    let mut request =
        DeleteRequest { permanently: false, condition: conditions::for_change(headers)? };
    if depth(headers)? != Depth::Infinity {
        require_file(caller, path, &mut request.condition).await?;
    }
    caller.service().delete(caller.at::<WriteTree>(path)?, request, &context(caller)).await?;
    Ok(StatusCode::NO_CONTENT.into_response())
}

/// The parsed headers of a COPY or MOVE request.
pub(super) struct TransferHeaders {
    pub(super) to: UserPath,
    /// The URL path of `to`.
    location: String,
    pub(super) request: TransferRequest,
}

/// Copies a file or a folder. With `Depth: 0`, a folder is copied without its members.
pub(crate) async fn copy(
    caller: &Caller,
    from: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let mut transfer = parse_headers(from, parts)?;
    if let Some(response) = earlier_answer(caller, &transfer).await? {
        return Ok(response);
    }
    transfer.request.shallow = match depth(&parts.headers)? {
        Depth::Zero => true,
        Depth::Infinity => false,
        Depth::One => {
            require_file(caller, from, &mut transfer.request.condition).await?;
            false
        }
    };
    copy_parsed(caller, from, transfer, parts).await
}

/// Copies in one command if it can, and otherwise by a job.
pub(super) async fn copy_parsed(
    caller: &Caller,
    from: &UserPath,
    mut transfer: TransferHeaders,
    parts: &Parts,
) -> Result<Response, Failure> {
    transfer.to = spelling::checked_target(caller, from, transfer.to).await?;
    let (source, target) = (caller.at::<ReadContent>(from)?, caller.at::<WriteTree>(&transfer.to)?);
    let done = caller
        .service()
        .copy_entry(source, target, transfer.request.clone(), &context(caller))
        .await;
    match done {
        Err(failure) if needs_job(&failure) && !transfer.request.shallow => {
            transfer_as_job(caller, TransferMethod::Copy, from, &transfer, parts).await
        }
        other => transferred(other, &transfer),
    }
}

/// Moves or renames an entry.
pub(super) async fn rename(
    caller: &Caller,
    from: &UserPath,
    parts: &Parts,
) -> Result<Response, Failure> {
    let mut transfer = parse_headers(from, parts)?;
    if leaves_share(caller, from, &transfer.to) {
        return Box::pin(move_out_of_share(caller, from, transfer, parts)).await;
    }
    if let Some(response) = earlier_answer(caller, &transfer).await? {
        return Ok(response);
    }
    if depth(&parts.headers)? != Depth::Infinity {
        require_file(caller, from, &mut transfer.request.condition).await?;
    }
    transfer.to = spelling::checked_target(caller, from, transfer.to).await?;
    let (source, target) = (caller.at::<WriteTree>(from)?, caller.at::<WriteTree>(&transfer.to)?);
    let done = caller
        .service()
        .move_entry(source, target, transfer.request.clone(), &context(caller))
        .await;
    match done {
        Err(failure) if needs_job(&failure) => {
            transfer_as_job(caller, TransferMethod::Move, from, &transfer, parts).await
        }
        other => transferred(other, &transfer),
    }
}

/// Accepts a `Depth` that makes no sense for a folder, and binds the change to the file that it has
/// found. Source: RFC 4918, section 10.2.
async fn require_file(
    caller: &Caller,
    path: &UserPath,
    condition: &mut Option<Precondition>,
) -> Result<(), Failure> {
    let proof = caller.at::<ReadTree>(path)?;
    let entry = caller.service().stat(proof, StatRequest::default(), caller.context()).await?;
    if is_folder(&entry) {
        return Err(Failure::new(ErrorCode::BadRequest, "Depth: must be infinity for a folder"));
    }
    condition.get_or_insert_default().entry = entry.entry;
    Ok(())
}

/// Returns true unless the `Overwrite` header forbids it.
pub(crate) fn may_overwrite(headers: &HeaderMap) -> Result<bool, Failure> {
    match headers.get("overwrite").map(|value| value.as_bytes().to_ascii_lowercase()).as_deref() {
        None | Some(b"t" | b"true") => Ok(true),
        Some(b"f" | b"false") => Ok(false),
        Some(_) => Err(Failure::new(ErrorCode::BadRequest, "Overwrite: must be T or F")),
    }
}

fn parse_headers(from: &UserPath, parts: &Parts) -> Result<TransferHeaders, Failure> {
    refuse_workspace(from)?;
    let to = path::destination(parts)?;
    refuse_workspace(&to)?;
    if from == &to || to.is_within(from) {
        return Err(Failure::new(
            ErrorCode::IntoItself,
            format!("cannot copy or move {from} onto or into itself ({to})"),
        ));
    }
    let overwrite = may_overwrite(&parts.headers)?;
    let request = TransferRequest {
        overwrite,
        condition: conditions::for_change(&parts.headers)?,
        ..TransferRequest::default()
    };
    Ok(TransferHeaders { location: path::Mount::of_request(parts).href(&to), to, request })
}

fn depth(headers: &HeaderMap) -> Result<Depth, Failure> {
    match headers.get("depth").map(HeaderValue::as_bytes) {
        None => Ok(Depth::Infinity),
        Some(b"0") => Ok(Depth::Zero),
        Some(b"1") => Ok(Depth::One),
        Some(value) if value.eq_ignore_ascii_case(b"infinity") => Ok(Depth::Infinity),
        Some(_) => Err(Failure::new(ErrorCode::BadRequest, "Depth: must be 0, 1 or infinity")),
    }
}

fn transferred(
    done: Result<Transferred, Failure>,
    transfer: &TransferHeaders,
) -> Result<Response, Failure> {
    let done = done?;
    let response = success_response(done.created, transfer);
    Ok(if done.has_skipped { marked_as_skipping(response) } else { response })
}

/// Tells the client that entries were left out, such as those of the past that it cannot reach.
pub(crate) fn marked_as_skipping(response: Response) -> Response {
    ([("x-skep-skipped", "true")], response).into_response()
}

pub(super) fn success_response(created: bool, transfer: &TransferHeaders) -> Response {
    let mut response =
        if created { StatusCode::CREATED } else { StatusCode::NO_CONTENT }.into_response();
    if let (true, Ok(location)) = (created, HeaderValue::from_str(&transfer.location)) {
        response.headers_mut().insert(LOCATION, location);
    }
    response
}

fn needs_job(failure: &Failure) -> bool {
    matches!(failure.code, ErrorCode::AcrossDatasources | ErrorCode::TooLarge)
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue, Request};

    use super::{Depth, depth, parse_headers};
    use skep_ports::error_code::ErrorCode;

    fn parts(destination: &'static str, overwrite: Option<&'static str>) -> http::request::Parts {
        let mut request = Request::builder()
            .uri("/dav/ws/a")
            .header("destination", destination)
            .header("host", "here");
        if let Some(overwrite) = overwrite {
            request = request.header("overwrite", overwrite);
        }
        request.body(()).expect("a request").into_parts().0
    }

    #[test]
    fn overwriting_is_the_default() {
        let from = "ws/a".parse().expect("a path");
        let overwrite = |value| {
            parse_headers(&from, &parts("/dav/ws/b", value))
                .map(|transfer| transfer.request.overwrite)
                .map_err(|failure| failure.code)
        };
        assert_eq!(overwrite(None), Ok(true));
        assert_eq!(overwrite(Some("T")), Ok(true));
        assert_eq!(overwrite(Some("F")), Ok(false));
        assert_eq!(overwrite(Some("maybe")), Err(ErrorCode::BadRequest));
    }

    #[test]
    fn target_cannot_be_inside_the_source_or_a_workspace_root() {
        let from = "ws/a".parse().expect("a path");
        let code =
            |to| parse_headers(&from, &parts(to, None)).map(|_| ()).map_err(|failure| failure.code);
        assert_eq!(code("/dav/ws/a"), Err(ErrorCode::IntoItself));
        assert_eq!(code("/dav/ws/a/b"), Err(ErrorCode::IntoItself));
        assert_eq!(code("/dav/other"), Err(ErrorCode::Forbidden));
        assert_eq!(code("/dav/ws/ab"), Ok(()));
    }

    #[test]
    fn depths_are_read() {
        let of = |value: &'static str| {
            depth(&HeaderMap::from_iter([(
                http::HeaderName::from_static("depth"),
                HeaderValue::from_static(value),
            )]))
        };
        assert_eq!(depth(&HeaderMap::new()), Ok(Depth::Infinity));
        assert_eq!(
            (of("0"), of("1"), of("Infinity")),
            (Ok(Depth::Zero), Ok(Depth::One), Ok(Depth::Infinity))
        );
        assert!(of("2").is_err());
    }
}
