//! Turns the parts of an upload into a version of a file.
//!
//! Invariant: just before the commit, every part has a write quorum on devices that are in service.

use std::time::Duration;

use futures_util::future::try_join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::wire::meta::v1::{
    ContentQuery, JoinedParts, PartRecord, PutFile, Query, answer, new_content, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_ports::{BodyError, ByteStream, ReadRequest};

use super::{Multipart, abort};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::limits;
use crate::service::Service;
use crate::service::content::extras::PutExtras;
use crate::service::content::upload_pin::UploadPin;
use crate::service::content::{PutRequest, PutResult};
use crate::service::paths::user_path::UserPath;
use crate::service::scan_turns::ScanKind;

/// The number of parts whose durability is checked at once.
const PARTS_AT_ONCE: usize = 16;

/// Joins parts in the given order, and ends their upload. A refusal keeps the upload as it is. The
/// bytes are copied only if the target is in another datasource.
pub(crate) async fn complete(
    caller: &Caller,
    upload: &Multipart,
    parts: &[PartRecord],
    target: &UserPath,
    request: PutRequest,
    extras: PutExtras,
) -> Result<PutResult, Failure> {
    let (service, proof) = (caller.service(), caller.at::<WriteContent>(target)?);
    let size: u64 = parts.iter().map(|part| part.size).sum();
    let pin = pin_of(upload, target, &extras);
    // As a step of a save, the upload began when it was opened.
    let age = Duration::from_micros(service.now_micros().saturating_sub(upload.record.opened_at));
    let mut context = caller.context().continued();
    context.save_step_at = context.save_step_at.map(|at| at.checked_sub(age).unwrap_or(at));
    if proof.subject().datasource() != upload.datasource {
        // A wrong clock may have left the stamps of the parts' datasource ahead of the target's.
        let since = Some(upload.record.began_at).filter(|at| *at != 0).or(pin.since);
        let pin = UploadPin { since, ..pin };
        let condition = service.pinned(pin, proof.subject(), request.condition)?;
        let request = PutRequest { expected_length: Some(size), condition, ..request };
        let body = read_parts(caller, upload, parts);
        let stored = service.put_file(proof, request, extras, body, &context).await?;
        if let Err(failure) = abort(caller, upload).await {
            tracing::debug!(%failure, "the parts of a completed upload stay until they expire");
        }
        return Ok(stored);
    }
    let turn = service.scan_turns().wait(ScanKind::UploadCheck).await?;
    for some in parts.chunks(PARTS_AT_ONCE) {
        let mut checks = Vec::new();
        for part in some.iter().filter(|part| part.content != 0) {
            checks.push(service.chunks().check_upload(upload.datasource, part.content));
        }
        try_join_all(checks).await?;
    }
    drop(turn);
    let parts = parts.iter().map(reference_to).collect();
    let from = new_content::From::Parts(JoinedParts { upload: upload.record.id.clone(), parts });
    let put = PutFile {
        version: upload.record.version.clone(),
        size,
        ..service.put_command(proof.subject(), pin, &request, extras)?
    };
    fail::fail_point!("multipart-before-join");
    let stored = service.commit_stored(proof, put, from, &context.continued()).await?;
    fail::fail_point!("multipart-joined");
    Ok(stored)
}

/// Returns the pin of an upload. If it was opened for another path, only the history shows what
/// was at the target then.
fn pin_of(upload: &Multipart, target: &UserPath, extras: &PutExtras) -> UploadPin {
    let is_same_path = upload.record.path == target.to_string();
    let stored = |id: &[u8]| id.try_into().ok().filter(|_| is_same_path);
    UploadPin {
        folder: stored(&upload.record.pinned_folder),
        file: stored(&upload.record.pinned_file),
        since: Some(upload.record.opened_at),
        ignores_file: false,
        // That refusal is a 412, the one answer after which sync clients give up their chunks.
        keeps_folders: !extras.implicit_parents,
    }
}

fn reference_to(part: &PartRecord) -> PartRecord {
    PartRecord { name: part.name.clone(), content: part.content, ..PartRecord::default() }
}

/// Streams the bytes of some parts of an upload, in the given order.
pub(crate) fn read_parts(caller: &Caller, upload: &Multipart, parts: &[PartRecord]) -> ByteStream {
    let (service, datasource) = (caller.service().clone(), upload.datasource);
    let stored: Vec<PartRecord> = parts.iter().filter(|part| part.content != 0).cloned().collect();
    let opened =
        stream::iter(stored).then(move |part| read_part(service.clone(), datasource, part));
    Box::pin(opened.try_flatten())
}

async fn read_part(
    service: Service,
    datasource: DatasourceId,
    part: PartRecord,
) -> Result<ByteStream, BodyError> {
    let (content, chunks_max) = (part.content, limits::CHUNKS_PER_PAGE);
    let asked = ContentQuery { content, chunks_max, ..ContentQuery::default() };
    let question = Query { what: Some(query::What::Content(asked)), reach: None };
    let deadline = tokio::time::Instant::now() + limits::METADATA_WAIT;
    let found = service.metadata().query(datasource.into(), question, deadline).await;
    let found = found.map_err(|error| BodyError::Unreadable(error.to_string()))?;
    let Some(answer::What::Content(first)) = found.what else {
        return Err(BodyError::Unreadable(format!("the part {:?} was replaced", part.name)));
    };
    let (reader, length) = (crate::request::account::bytes(), part.size);
    let read = ReadRequest { datasource, reader, connection: None, first, offset: 0, length };
    Ok(service.chunks().read(read))
}
