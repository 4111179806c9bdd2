//! `PutObject`, and the steps that it shares with the other writes.

use std::sync::Arc;

use axum::response::{IntoResponse, Response};
use futures_util::TryStreamExt;
use http::HeaderMap;
use http::header::ETAG;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::{Entry, VersionProperties};
use skep_ports::error_code::Failure;

use super::conditions::ExpectedObject;
use super::properties;
use crate::auth::rights::{Authorized, WriteContent};
use crate::s3::body::{Payload, RequestBody, check_md5};
use crate::s3::bucket::lifecycle;
use crate::s3::call::{Call, set_header};
use crate::s3::checksum::{ObjectChecksum, hex, md5};
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::s3::object_lock;
use crate::s3::version_id;
use crate::service::content::PutRequest;
use crate::service::content::extras::PutExtras;
use crate::service::objects::{self, ObjectPath};
use crate::service::paths::place::Place;

pub(in crate::s3) const FOLDER_IS_EMPTY: &str =
    "a key that ends in a slash is a folder, and has no bytes";

pub(in crate::s3) async fn object(call: &Call, body: &mut RequestBody) -> S3Result {
    let write = ObjectWrite::prepare(call, properties::sent_in(&call.headers)?).await?;
    body.check_whole(call)?;
    let payload = body.open(call).await?;
    let checksum = Arc::clone(&payload.extras.checksum);
    let entry = write.store(call, payload).await?;
    let mut response = stored(&entry.md5, checksum.get().map_or("", String::as_str));
    lifecycle::announce(response.headers_mut(), &entry);
    Ok((version_id::of_write(version_id::of_entry(&entry)), response).into_response())
}

/// Builds the response for a stored object or part.
pub(in crate::s3) fn stored(md5: &[u8], checksum: &str) -> Response {
    let mut headers = HeaderMap::new();
    set_header(&mut headers, ETAG, &format!("\"{}\"", hex(md5)));
    if let Some(checksum) = ObjectChecksum::of_record(checksum) {
        checksum.add_to(&mut headers);
    }
    headers.into_response()
}

/// A write to the key of a request, whose name, rights and conditions have been checked.
pub(in crate::s3) struct ObjectWrite {
    pub(in crate::s3) object: ObjectPath,
    pub(in crate::s3) proof: Authorized<WriteContent, Place>,
    pub(in crate::s3) request: PutRequest,
    pub(in crate::s3) extras: PutExtras,
}

impl ObjectWrite {
    pub(in crate::s3) async fn prepare(
        call: &Call,
        mut properties: VersionProperties,
    ) -> S3Result<Self> {
        let (caller, object) = (call.caller.continued(), call.address.target(&call.caller)?);
        let proof = caller.at::<WriteContent>(&object.path).map_err(S3Failure::of_write)?;
        let condition = ExpectedObject::of(&call.headers)?.check(&caller, &object).await?;
        if properties.hold.is_none() {
            properties.hold = object_lock::of_write(call)?;
        }
        let media_type = properties::media_type(&properties);
        let request =
            PutRequest { media_type, condition, recursive: true, ..PutRequest::default() };
        let extras = PutExtras {
            properties,
            want_md5: true,
            implicit_parents: true,
            ..PutExtras::default()
        };
        Ok(Self { object, proof, request, extras })
    }

    /// Stores the bytes. The returned entry has their MD5.
    pub(in crate::s3) async fn store(self, call: &Call, mut payload: Payload) -> S3Result<Entry> {
        let Self { object, proof, mut request, mut extras } = self;
        let caller = call.caller.continued();
        if object.is_folder {
            while let Some(piece) = payload.bytes.try_next().await.map_err(Failure::from)? {
                if !piece.is_empty() {
                    return refuse(Code::InvalidArgument, FOLDER_IS_EMPTY);
                }
            }
            check_md5(&payload.request, b"")?;
            let made = objects::put_folder(&caller, &object, extras.properties, request.condition);
            let folder = Box::pin(made).await.map_err(S3Failure::of_write)?;
            return Ok(Entry { md5: md5(b"").to_vec().into(), ..folder });
        }
        request.expected_length = payload.request.expected_length;
        request.expected_md5 = payload.request.expected_md5;
        extras.checksum = payload.extras.checksum;
        let put =
            caller.service().put_file(proof, request, extras, payload.bytes, caller.context());
        Ok(put.await.map_err(S3Failure::of_write)?.entry)
    }
}
