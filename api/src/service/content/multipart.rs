//! Multipart uploads, for any protocol. Parts have names, arrive in any order and through any node,
//! and are joined at the end.
//!
//! Invariants:
//! - A part is durable when it is acknowledged. It is freed only if it is replaced or its upload
//!   ends, never because a request fails or a completion is refused.
//! - Only its owner finds an upload, and each write checks the owner's rights again.
//! - A token with scopes opens and finds only the uploads whose path they cover.

mod completion;

use std::sync::Arc;

use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::wire::meta::v1::multipart_query::What as Asked;
use skep_metadata::wire::meta::v1::{
    ContentCommand, MultipartAnswer, MultipartQuery, MultipartRecord, PutPart, Query, answer,
    command, content_command, query,
};
pub(crate) use skep_metadata::wire::meta::v1::{MultipartOptions, PartRecord};
use skep_placement::ids::DatasourceId;
use tokio::time::Instant;

pub(crate) use self::completion::{complete, read_parts};
use super::extras::PutExtras;
use super::quota::Growth;
use super::{INLINE_LENGTH_BYTES_MAX, OpenFile, PutRequest, md5_bytes, write_request};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::service::objects::write_scope;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::{command_of, id_bytes, required};
use skep_ports::ByteStream;
use skep_ports::error_code::{ErrorCode, Failure};

/// The id of an upload, among those of its owner.
#[derive(Clone, Copy, Debug)]
pub(crate) enum MultipartId {
    /// A random id, which the completed version gets too.
    Drawn([u8; 16]),
    /// The hash of a name that the client has chosen, and may use again.
    Named([u8; 16]),
}

/// Public: an id grants no access.
impl MultipartId {
    /// Returns the id of the upload that a client calls `name`.
    pub(crate) fn named(name: &str) -> Self {
        let hash = skep_placement::chunk::hash(name.as_bytes());
        Self::Named(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    fn bytes(self) -> bytes::Bytes {
        let (Self::Drawn(id) | Self::Named(id)) = self;
        id_bytes(id)
    }
}

/// An open upload of the caller.
#[derive(Clone, Debug)]
pub(crate) struct Multipart {
    datasource: DatasourceId,
    pub(crate) record: MultipartRecord,
}

/// Opens an upload. `path` is its target, or any place where the caller may write if the target is
/// not known yet. The parts are stored in that datasource, and count towards those quotas.
pub(crate) async fn open(
    caller: &Caller,
    id: MultipartId,
    path: &UserPath,
    options: MultipartOptions,
) -> Result<(), Failure> {
    if caller.identity().link {
        let why = "uploads through a public link cannot have parts; send the whole file";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let (service, context) = (caller.service(), caller.context().aside());
    let mut proof = caller.at::<WriteContent>(path)?;
    write_scope::check(caller, path).await?;
    service.ensure_home(&mut proof, &context).await?;
    let (pin, _found) = service.take_pin(&mut proof, &context).await?;
    let pin = service.loosened(pin, proof.subject(), &context).await?;
    let open = content_command::What::OpenMultipart(MultipartRecord {
        id: id.bytes(),
        version: match id {
            MultipartId::Drawn(id) => id_bytes(id),
            MultipartId::Named(_) => id_bytes(service.draw_id()),
        },
        workspace: proof.subject().workspace().id.clone(),
        path: path.to_string(),
        options: Some(options),
        began_at: service.now_micros(),
        pinned_folder: pin.folder.map(id_bytes).unwrap_or_default(),
        pinned_file: pin.file.map(id_bytes).unwrap_or_default(),
        ..MultipartRecord::default()
    });
    service.propose(&proof, proof.subject().group(), on_content(open), &context).await?;
    Ok(())
}

/// Looks for an upload in every datasource. An unavailable one matters only if no other has it.
pub(crate) async fn find(caller: &Caller, id: MultipartId) -> Result<Option<Multipart>, Failure> {
    let mut searches = Vec::new();
    let mut datasources = caller.view().datasources()?;
    // There can be hundreds of parts, and only a few concern the caller.
    if datasources.iter().any(|it| it.parent != 0) {
        let roots = caller.roots::<WriteContent>()?;
        datasources.retain(|it| {
            !it.is_spread || roots.iter().any(|root| root.subject().datasource().0 == it.id)
        });
    }
    for datasource in datasources {
        searches.push(find_in(caller, DatasourceId(datasource.id), id));
    }
    let results = join_all(searches).await.into_iter().filter_map(Result::transpose);
    results.min_by_key(Result::is_err).transpose()
}

/// Looks for an upload in one datasource.
pub(crate) async fn find_in(
    caller: &Caller,
    datasource: DatasourceId,
    id: MultipartId,
) -> Result<Option<Multipart>, Failure> {
    let mut found = ask(caller, datasource, Asked::Upload(id.bytes())).await?;
    let Some(record) = found.uploads.pop() else { return Ok(None) };
    let is_covered = write_scope::covers(caller, &record.path).await?;
    Ok(is_covered.then_some(Multipart { datasource, record }))
}

/// Returns the caller's uploads in the workspace and datasource of a place, without their options.
pub(crate) async fn all_at(caller: &Caller, place: &Place) -> Result<Vec<Multipart>, Failure> {
    let datasource = place.datasource();
    let found = ask(caller, datasource, Asked::Workspace(place.workspace().id.clone())).await?;
    Ok(found.uploads.into_iter().map(|record| Multipart { datasource, record }).collect())
}

/// Returns the parts of an upload, in the byte order of their names.
pub(crate) async fn parts(caller: &Caller, upload: &Multipart) -> Result<Vec<PartRecord>, Failure> {
    Ok(ask(caller, upload.datasource, Asked::PartsOf(upload.record.id.clone())).await?.parts)
}

/// Returns the sizes and checksums of the parts from which a file was joined, if it was.
pub(crate) async fn layout(caller: &Caller, file: &OpenFile) -> Result<Vec<PartRecord>, Failure> {
    Ok(ask(caller, file.place().datasource(), Asked::LayoutOf(file.version.content)).await?.parts)
}

/// Stores a part, in place of any with its name. Of `request`, only the length and MD5 apply.
pub(crate) async fn put_part(
    caller: &Caller,
    upload: &Multipart,
    name: &str,
    request: &PutRequest,
    extras: PutExtras,
    mut body: ByteStream,
) -> Result<PartRecord, Failure> {
    let (service, begun) = (caller.service(), Instant::now());
    let proof = caller.at::<WriteContent>(&upload.record.path.parse()?)?;
    if proof.subject().datasource() != upload.datasource {
        return Err(Failure::not_found(&upload.record.path));
    }
    let mut writing = write_request(&proof, request, &extras, caller.context());
    // A part is never inline. A long one is written like a file, which registers its chunks early.
    writing.is_part = match request.expected_length {
        Some(length) => length <= INLINE_LENGTH_BYTES_MAX,
        None => is_short(&mut body).await?,
    };
    let body = service.within_quota(&proof, Growth::default(), body)?;
    let body = service.arriving.limit(proof.quotas(), body);
    let written = service.write_body(proof.subject(), writing, body).await?;
    if let Some(fault) = service.checksum_fault(request, &written) {
        return Err(fault);
    }
    let part = PartRecord {
        name: name.to_owned(),
        size: written.size,
        md5: md5_bytes(&written),
        checksum: extras.checksum.get().cloned().unwrap_or_default(),
        ..PartRecord::default()
    };
    let put = content_command::What::PutPart(PutPart {
        upload: upload.record.id.clone(),
        part: Some(part.clone()),
        content: None,
        target: Some(proof.subject().entry()),
    });
    let context = caller.context().aside().after_transfer(begun.elapsed());
    let stored =
        service.commit_written(Arc::new(proof), on_content(put), written, &context).await?;
    fail::fail_point!("multipart-part-stored");
    Ok(PartRecord { content: stored.done.number, stored_at: service.now_micros(), ..part })
}

/// Returns true if a body is short enough to be stored inline. It puts back what it has read.
async fn is_short(body: &mut ByteStream) -> Result<bool, Failure> {
    let mut rest = std::mem::replace(body, Box::pin(stream::empty())).fuse();
    let (mut pieces, mut length) = (Vec::new(), 0);
    while length <= INLINE_LENGTH_BYTES_MAX
        && let Some(piece) = rest.try_next().await?
    {
        length += piece.len() as u64;
        pieces.push(Ok(piece));
    }
    *body = Box::pin(stream::iter(pieces).chain(rest));
    Ok(length <= INLINE_LENGTH_BYTES_MAX)
}

/// Ends an upload and frees its parts. Its owner may do that even after losing the right to write.
pub(crate) async fn abort(caller: &Caller, upload: &Multipart) -> Result<(), Failure> {
    let context = caller.context().aside().continued();
    let abort = on_content(content_command::What::AbortMultipart(upload.record.id.clone()));
    let command = command_of(caller.who().actor(), caller.view().index()?, abort, &context);
    let metadata = caller.service().metadata();
    metadata.propose(upload.datasource.into(), command, context.deadline()).await?;
    Ok(())
}

async fn ask(
    caller: &Caller,
    datasource: DatasourceId,
    what: Asked,
) -> Result<MultipartAnswer, Failure> {
    let asked = MultipartQuery { owner: id_bytes(caller.user().0), what: Some(what) };
    let question = Query { what: Some(query::What::Multipart(asked)), reach: None };
    let (metadata, deadline) = (caller.service().metadata(), caller.context().deadline());
    match metadata.query(datasource.into(), question, deadline).await?.what {
        Some(answer::What::Multipart(found)) => Ok(found),
        _ => required(None, "uploads"),
    }
}

fn on_content(what: content_command::What) -> command::What {
    command::What::Content(ContentCommand { what: Some(what) })
}
