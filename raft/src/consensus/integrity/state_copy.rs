//! Copies a group's state from any replica to a damaged one. Unlike a Raft snapshot, the copy is
//! requested by the receiver, and neither replica needs to be the leader.

use std::pin::Pin;
use std::sync::Arc;
use std::{fs, io};

use futures_util::{Stream, StreamExt, stream};
use skep_placement::ids::{NodeId, RaftId};
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::rows::RowReader;
use super::spare::Spare;
use super::{blocking, remove_folder, rows, state_files};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::snapshot::{BuiltSnapshot, SnapshotFolder};
use crate::consensus::replica::{snapshot_receiver, snapshot_sender};
use crate::consensus::transport::admission::AdmittedPeer;
use crate::format::raft_types::{decode_snapshot_meta, encode_snapshot_meta};
use crate::log::{GroupKey, GroupLog};
use crate::types::SnapshotMeta;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{CopyStateRequest, SnapshotPart};

/// The folder in which a copy is received. A node rebuilds one replica at a time.
const INCOMING: &str = "incoming";

/// The stream that transfers a copy. Its first part is a header that describes the rest.
pub(crate) type StateParts = Pin<Box<dyn Stream<Item = Result<SnapshotPart, Status>> + Send>>;

/// Returns the index of the first entry that a state lacks.
pub(super) fn next_index(position: &SnapshotMeta) -> u64 {
    position.last_log_id.map_or(0, |last| last.index + 1)
}

/// Streams a checkpoint of the local replica, if it covers all entries before `next_index_min`.
pub(crate) async fn serve(
    context: &Context,
    caller: AdmittedPeer,
    next_index_min: u64,
) -> Result<StateParts, Status> {
    let replica = context.replica(caller.group).filter(|replica| replica.alarm.damage().is_none());
    let replica = replica.ok_or_else(|| Status::unavailable("it has no intact replica"))?;
    // The two replicas must be of the same generation, but a damaged caller may be unable to read
    // its own. So check that the group's record lists both: it lists only one generation's
    // replicas.
    let are_peers = context.directory().groups.get(&caller.group).is_some_and(|entry| {
        entry.member(replica.id).is_some()
            && entry.member(caller.from).is_some_and(|member| member.node == caller.node)
    });
    if !are_peers {
        return Err(Status::failed_precondition("the replicas are not members of the same group"));
    }
    if next_index(&replica.state.applied_position()) < next_index_min.max(1) {
        return Err(Status::unavailable("its replica is too far behind"));
    }
    let built = blocking(move || replica.state.build_snapshot()).await?;
    let files = snapshot_sender::list_files(&built.folder).await?;
    let header =
        SnapshotPart { meta: encode_snapshot_meta(&built.meta), files, ..Default::default() };
    let (sender, parts) = mpsc::channel(2);
    let failure = stream::once(snapshot_sender::send_parts(sender, header, built.folder))
        .filter_map(|sent| async { Some(Err(Status::internal(sent.err()?.to_string()))) });
    Ok(Box::pin(stream::select(ReceiverStream::new(parts).map(Ok), failure)))
}

/// Fetches a node's state. The result is durable, and every row of it has been read.
pub(super) async fn fetch(
    context: &Context,
    key: GroupKey,
    node: NodeId,
    next_index_min: u64,
) -> Result<BuiltSnapshot, Status> {
    let channel = context.peers.channel(node).map_err(io::Error::other)?;
    let mut client =
        MetadataClient::new(channel).max_decoding_message_size(limits::MESSAGE_BYTES_MAX);
    let envelope = Some(context.envelope(key.group, key.raft, RaftId(0)));
    let begun = timeout(limits::SNAPSHOT_DEADLINE, async {
        let request = CopyStateRequest { envelope, next_index_min };
        let mut parts = client.copy_state(request).await?.into_inner();
        Ok::<_, Status>((parts.message().await?.unwrap_or_default(), parts))
    });
    let (first, parts) = begun.await.map_err(io::Error::from)??;
    let meta = decode_snapshot_meta(&first.meta).map_err(io::Error::other)?;
    let (folder, stores) = (incoming(context).await?, Arc::clone(&context.options.stores));
    let folder =
        snapshot_receiver::receive(folder, stores, first.files, meta.clone(), parts, None).await?;
    rows::hash(context, Arc::clone(&folder)).await?;
    Ok(BuiltSnapshot { meta, folder })
}

/// Copies the newest spare that covers all entries before `next_index_min`. The result is durable,
/// and every row of it has been read.
pub(super) async fn from_spare(
    context: &Context,
    log: GroupLog,
    next_index_min: u64,
) -> io::Result<BuiltSnapshot> {
    let folder = Arc::new(incoming(context).await?);
    let (options, reader) = (context.options.clone(), RowReader::of(context));
    blocking(move || {
        let mut spares = Spare::list(&options.list_device_folders());
        spares
            .retain(|spare| spare.is_continued_by(&log) && spare.last.index + 1 >= next_index_min);
        let mut failure = io::Error::other("no device has one from which the log continues");
        for spare in spares {
            let copied = state_files::copy(&spare.folder, folder.path(), None);
            match copied.and_then(|()| spare.verify(folder.path(), &reader)) {
                Ok(meta) => return Ok(BuiltSnapshot { meta, folder }),
                Err(error) => failure = error,
            }
            remove_folder(folder.path())?;
        }
        Err(failure)
    })
    .await
}

/// Returns an empty state. A replica that still has its whole log can rebuild its state from that
/// by applying the log again.
pub(super) async fn empty(context: &Context) -> io::Result<BuiltSnapshot> {
    let folder = Arc::new(incoming(context).await?);
    let path = folder.path().to_owned();
    blocking(move || fs::create_dir(path)).await?;
    Ok(BuiltSnapshot { meta: SnapshotMeta::default(), folder })
}

/// Removes what an interrupted copy has left, and returns the folder for the next one.
async fn incoming(context: &Context) -> io::Result<SnapshotFolder> {
    let path = context.options.data_dir.join(INCOMING);
    blocking(move || remove_folder(&path).map(|()| SnapshotFolder::new(path))).await
}
