//! Counts the downloads of public links, in the group that stores the files.
//!
//! Invariant: no byte of a file goes to a visitor before that group has counted the download. The
//! command's idempotency key names the visitor and the content, so a retry or a resumed download
//! is counted once, on whichever node it arrives. The one exception is a link without a limit on a
//! full disk, since a full cluster must still serve reads.

use bytes::Bytes;
use ring::digest::{SHA256, digest};
use skep_metadata::wire::meta::v1::{
    Actor, Command, DownloadsQuery, ForgetDownloads, Idempotency, Query, TakeDownload, TreeCommand,
    WorkspaceRecord, answer, command, query, tree_command,
};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::link_ended;
use crate::auth::rights::{Action, Authorized};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::{Service, command_of, required};

impl Service {
    /// Counts a download if the proof is a link visitor's. `content` identifies the bytes.
    pub(crate) async fn take_download<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        content: &[u8],
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let Some(session) = proof.who().link_session() else { return Ok(()) };
        let (place, share) = (proof.subject(), proof.subject().workspace());
        let named = [&session.link.0[..], &session.visitor, content].concat();
        let key = Bytes::copy_from_slice(digest(&SHA256, &named).as_ref());
        let visitors = self.visitors();
        if visitors.was_counted(&key) {
            return Ok(());
        }
        visitors.downloads.check(context.remote)?;
        visitors.downloads.count(context.remote);
        let max = share.link.as_ref().map_or(0, |link| link.downloads_max);
        let take = tree_command::What::TakeDownload(TakeDownload {
            link: share.id.clone(),
            max,
            path: Some(place.entry()),
            recipient: session.recipient.iter().flat_map(|recipient| recipient.0).collect(),
        });
        let what = command::What::Tree(TreeCommand { what: Some(take) });
        let once = Idempotency { key: key.clone(), request: key.clone(), step: key.clone() };
        let adjust = |command: &mut Command| command.idempotency = Some(once.clone());
        let context = context.aside().continued();
        match self.propose_with(proof, place.group(), what, &context, adjust).await {
            Ok(_counted) => visitors.note_counted(key),
            Err(failure) if failure.code == ErrorCode::LimitReached => return Err(link_ended()),
            Err(failure) if failure.code == ErrorCode::NoSpace && max == 0 => {
                let mut line = self.audit_line(proof, "download", &context);
                line.subject = place.path().to_string();
                line.subject.truncate(line.subject.floor_char_boundary(limits::REFUSAL_TEXT_BYTES));
                self.audit_queue().add(place.group(), line);
                visitors.note_counted(key);
            }
            Err(failure) => return Err(failure),
        }
        Ok(())
    }

    /// Fails if the downloads of a link are used up, which ends the link.
    pub(in crate::service) async fn check_not_used_up(
        &self,
        link: &WorkspaceRecord,
        deadline: Instant,
    ) -> Result<(), Failure> {
        let most = link.link.as_ref().map_or(0, |link| link.downloads_max);
        if most != 0 && self.downloads_by(link, &link.id, deadline).await? >= most {
            return Err(link_ended());
        }
        Ok(())
    }

    /// Returns the number of downloads through a link.
    ///
    /// Public: the count decides whether a visitor is let in at all.
    pub(crate) async fn downloads_of(
        &self,
        link: &WorkspaceRecord,
        context: &RequestContext,
    ) -> Result<u64, Failure> {
        self.downloads_by(link, &link.id, context.deadline()).await
    }

    /// Returns the count with this id, which is that of the link or of one of its recipients.
    ///
    /// Public: the count belongs to the link's record, which the caller has already got.
    pub(crate) async fn downloads_by(
        &self,
        link: &WorkspaceRecord,
        id: &Bytes,
        deadline: Instant,
    ) -> Result<u64, Failure> {
        let what = Some(query::What::Downloads(DownloadsQuery { link: id.clone() }));
        let question = Query { what, ..Query::default() };
        match self.metadata().query(group_of(link), question, deadline).await?.what {
            Some(answer::What::Downloads(count)) => Ok(count),
            _ => required(None, "download count"),
        }
    }

    /// Removes the count of a deleted link or recipient. The command also tells the group that
    /// rights have changed. The group then rejects downloads that were authorized before the
    /// deletion, which would otherwise recreate the count.
    pub(super) async fn forget_downloads(
        &self,
        link: &WorkspaceRecord,
        id: &Bytes,
        context: &RequestContext,
    ) {
        let context = context.aside().continued();
        let forgotten = async {
            let forget = ForgetDownloads { link: id.clone() };
            let what = Some(tree_command::What::ForgetDownloads(forget));
            let what = command::What::Tree(TreeCommand { what });
            let mut command = command_of(Actor::default(), 0, what, &context);
            let view = self.metadata().system(context.deadline()).await?;
            command.rights_revision = view.rights_revision()?;
            self.metadata().propose(group_of(link), command, context.deadline()).await?;
            Ok::<(), Failure>(())
        };
        if let Err(failure) = forgotten.await {
            tracing::debug!(%failure, "the download count of a deleted link was left behind");
        }
    }
}

fn group_of(link: &WorkspaceRecord) -> GroupId {
    link.roots.first().map_or(GroupId::SYSTEM, |root| DatasourceId(root.datasource).into())
}
