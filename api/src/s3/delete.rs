//! `DeleteObject` and `DeleteObjects`. Deleting a key or a version that is absent succeeds.

use axum::response::IntoResponse;
use futures_util::future::join_all;
use http::StatusCode;
use s3s::S3ErrorCode as Code;
use s3s::dto::{self, Delete, DeleteObjectsOutput, DeletedObject, ETag, ObjectIdentifier};
use skep_placement::ids::VersionId;
use time::OffsetDateTime;

use super::body::RequestBody;
use super::call::{self, Call};
use super::conditions::ExpectedObject;
use super::failure::{S3Failure, S3Result, refuse};
use super::xml::{request, stand_in};
use super::{Address, xml};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::limits;
use crate::service::objects;

pub(super) async fn one(call: &Call) -> S3Result {
    let expected = ExpectedObject::of(&call.headers)?;
    remove(&call.caller, &call.address, call.version()?, &expected).await?;
    Ok((StatusCode::NO_CONTENT, call.version_header()).into_response())
}

pub(super) async fn many(call: &Call, body: &mut RequestBody) -> S3Result {
    // The body stays charged to the account while its keys are in memory.
    let text = body.read(call).await?;
    let sent: Delete = request::parse(text.clone()).await?;
    let (mut deleted, mut errors) = (Vec::new(), Vec::new());
    for some in sent.objects.chunks(limits::S3_DELETIONS_AT_ONCE) {
        let removals: Vec<_> = some.iter().map(|it| Box::pin(remove_named(call, it))).collect();
        for (result, named) in join_all(removals).await.into_iter().zip(some) {
            let (key, version_id) = (Some(named.key.clone()), named.version_id.clone());
            let Err(failure) = result else {
                deleted.push(DeletedObject { key, version_id, ..DeletedObject::default() });
                continue;
            };
            // SDKs repeat a request that has failed as a whole, but never a single key.
            if failure.code.status_code().is_some_and(|status| status.is_server_error()) {
                return Err(failure);
            }
            let subject = format!("DELETE {}", call.address.with_key(&named.key).gate_path());
            call.caller.app().refusals().note(&failure.cause, call.caller.context(), subject);
            let (code, message) = (Some(failure.code.as_str().to_owned()), Some(failure.message()));
            errors.push(dto::Error { code, key, message, version_id });
        }
    }
    let (deleted, errors) = ((sent.quiet != Some(true)).then_some(deleted), Some(errors));
    Ok(xml::response(&DeleteObjectsOutput { deleted, errors, ..DeleteObjectsOutput::default() }))
}

async fn remove_named(call: &Call, named: &ObjectIdentifier) -> S3Result<()> {
    let address = call.address.with_key(&named.key);
    let caller = call.caller.as_if("DELETE", &address.gate_path())?;
    let modified = named.last_modified_time.clone().map(OffsetDateTime::from);
    let expected = ExpectedObject {
        etags: named.e_tag.as_ref().map(ETag::value),
        etags_not: None,
        size: named.size.map(i64::cast_unsigned),
        modified_seconds: modified.map(|time| time.unix_timestamp().cast_unsigned()),
    };
    let version = call::version(named.version_id.as_deref().filter(|id| !id.is_empty()))?;
    remove(&caller, &address, version, &expected).await
}

async fn remove(
    caller: &Caller,
    address: &Address,
    version: Option<VersionId>,
    expected: &ExpectedObject<'_>,
) -> S3Result<()> {
    // Success would tell the client that the listed object is gone. Deleting that object would be
    // worse: a sync takes the stand-in for a surplus key, even right after it has sent the file.
    if stand_in::is_in(&address.key) {
        let why = "this key stands for one that XML cannot hold; list with encoding-type=url";
        return refuse(Code::InvalidArgument, why);
    }
    let removal = async {
        let object = address.source(caller)?;
        let condition = expected.check(caller, &object).await?;
        let removed = match version {
            None => objects::remove(caller, &object, condition).await,
            Some(_) if object.is_folder => Ok(()),
            Some(version) => {
                let proof = caller.at::<WriteContent>(&object.path)?;
                caller.service().delete_version(proof, version, caller.context()).await.map(drop)
            }
        };
        removed.map_err(S3Failure::of_lookup)
    };
    match removal.await {
        Err(S3Failure { code: Code::NoSuchKey | Code::NoSuchVersion, .. })
            if expected.etags.is_none() =>
        {
            Ok(())
        }
        result => result,
    }
}
