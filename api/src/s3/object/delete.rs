//! `DeleteObject` and `DeleteObjects`. Deleting a key or a version that is absent succeeds.

use axum::response::IntoResponse;
use futures_util::future::join_all;
use http::StatusCode;
use s3s::S3ErrorCode as Code;
use s3s::dto::{self, Delete, DeleteObjectsOutput, DeletedObject, ETag, ObjectIdentifier};
use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{ObjectVersion, RemoveKey};
use skep_placement::ids::VersionId;
use skep_ports::error_code::ErrorCode;
use time::OffsetDateTime;

use super::conditions::ExpectedObject;
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::limits;
use crate::s3::body::RequestBody;
use crate::s3::call::{Call, set_header};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::xml::{request, stand_in};
use crate::s3::{Address, object_lock, version_id, xml};
use crate::service::objects;

/// The marker or the version that a deletion in a versioned bucket has written or deleted.
type Removed = S3Result<Option<ObjectVersion>>;

pub(in crate::s3) async fn one(call: &Call) -> S3Result {
    let expected = ExpectedObject::of(&call.headers)?;
    let removed = remove(call, &call.caller, &call.address, call.version()?, &expected).await?;
    let mut headers = call.version_header(removed.map(|it| it.public_id()));
    if removed.is_some_and(|it| it.is_marker) {
        set_header(&mut headers, version_id::MARKER_HEADER, "true");
    }
    Ok((StatusCode::NO_CONTENT, headers).into_response())
}

pub(in crate::s3) async fn many(call: &Call, body: &mut RequestBody) -> S3Result {
    // The body stays charged to the account while its keys are in memory.
    let text = body.read(call).await?;
    let sent: Delete = request::parse(text.clone()).await?;
    let mut results = Vec::new();
    for some in sent.objects.chunks(limits::S3_DELETIONS_AT_ONCE) {
        let removals: Vec<_> = some.iter().map(|it| Box::pin(remove_named(call, it))).collect();
        for result in join_all(removals).await {
            results.push(of_one_key(result)?);
        }
    }
    // A version that could not take the place of a deleted one may be gone by now.
    for (result, named) in results.iter_mut().zip(&sent.objects).rev() {
        if result.as_ref().is_err_and(|failure| failure.cause.code == ErrorCode::AlreadyExists) {
            *result = of_one_key(Box::pin(remove_named(call, named)).await)?;
        }
    }
    let (mut deleted, mut errors) = (Vec::new(), Vec::new());
    for (result, named) in results.into_iter().zip(&sent.objects) {
        let (key, version_id) = (Some(named.key.clone()), named.version_id.clone());
        match result {
            Ok(removed) => {
                let marker = removed.filter(|it| it.is_marker);
                deleted.push(DeletedObject {
                    key,
                    version_id,
                    delete_marker: marker.map(|_| true),
                    delete_marker_version_id: marker.map(|it| version_id::shown(it.public_id())),
                });
            }
            Err(failure) => {
                let subject = format!("DELETE {}", call.address.with_key(&named.key).gate_path());
                call.caller.app().refusals().note(&failure.cause, call.caller.context(), subject);
                let code = Some(failure.code.as_str().to_owned());
                errors.push(dto::Error { code, key, message: Some(failure.message()), version_id });
            }
        }
    }
    let (deleted, errors) = ((sent.quiet != Some(true)).then_some(deleted), Some(errors));
    Ok(xml::response(&DeleteObjectsOutput { deleted, errors, ..DeleteObjectsOutput::default() }))
}

/// Fails for a fault of the server. SDKs repeat a whole request, but never a single key.
fn of_one_key(result: Removed) -> S3Result<Removed> {
    match result {
        Err(failure) if failure.code.status_code().is_some_and(|it| it.is_server_error()) => {
            Err(failure)
        }
        result => Ok(result),
    }
}

async fn remove_named(call: &Call, named: &ObjectIdentifier) -> Removed {
    let address = call.address.with_key(&named.key);
    let caller = call.caller.as_if("DELETE", &address.gate_path())?;
    let modified = named.last_modified_time.clone().map(OffsetDateTime::from);
    let expected = ExpectedObject {
        etags: named.e_tag.as_ref().map(ETag::value),
        etags_not: None,
        size: named.size.map(i64::cast_unsigned),
        modified_seconds: modified.map(|time| time.unix_timestamp().cast_unsigned()),
    };
    let version = version_id::parse(named.version_id.as_deref().filter(|id| !id.is_empty()))?;
    remove(call, &caller, &address, version, &expected).await
}

async fn remove(
    call: &Call,
    caller: &Caller,
    address: &Address,
    version: Option<VersionId>,
    expected: &ExpectedObject<'_>,
) -> Removed {
    // Success would tell the client that the listed object is gone. Deleting that object would be
    // worse: a sync takes the stand-in for a surplus key, even right after it has sent the file.
    if stand_in::is_in(&address.key) {
        let why = "this key stands for one that XML cannot hold; list with encoding-type=url";
        return refuse(Code::InvalidArgument, why);
    }
    let removal = async {
        let object = address.source(caller)?;
        objects::write_scope::check(caller, &object.path).await?;
        let object_id = version.and_then(|it| object_id::of_version(&it.0));
        let bypass_governance = object_id.is_some() && object_lock::bypasses_governance(call);
        let mut wanted = RemoveKey { object_id, bypass_governance, ..RemoveKey::default() };
        let condition = expected.check_version(caller, &object, version, &mut wanted).await?;
        let removed = match version.filter(|_| object_id.is_none()) {
            None => objects::remove(caller, &object, condition, wanted).await,
            Some(_) if object.is_folder => Ok(None),
            Some(version) => {
                let proof = caller.at::<WriteContent>(&object.path)?;
                let deleted = caller.service().delete_version(proof, version, caller.context());
                deleted.await.map(|_| None)
            }
        };
        removed.map_err(S3Failure::of_lookup)
    };
    match removal.await {
        Err(S3Failure { code: Code::NoSuchKey | Code::NoSuchVersion, .. })
            if expected.etags.is_none() =>
        {
            Ok(None)
        }
        result => result,
    }
}
