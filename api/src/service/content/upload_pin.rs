//! Ties an upload to the entries that its path named when it began.
//!
//! Restrictions belong to entries, and a path can name others by the time that the body is stored.
//!
//! Invariants:
//! - An upload is committed only below the deepest folder that was on its path, and a restricted
//!   file that was at its path is the only file that it may write.
//! - It is refused if a restricted entry has left its path meanwhile, or a shared one has arrived.

use futures_util::{StreamExt, stream};
use serde::{Deserialize, Serialize};
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{
    Absence, Command, Entry, PathPin, Precondition, Query, StatQuery, TreeCommand, answer, command,
    query, tree_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId};
use skep_ports::ByteStream;
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use crate::auth::rights::{Authorized, WriteContent};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

/// The entries that an upload found when it began. A resumable upload stores them as JSON.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
pub(in crate::service) struct UploadPin {
    /// The id of the deepest folder on the path.
    pub(in crate::service) folder: Option<[u8; 16]>,
    /// The id of the file that the upload is to overwrite.
    pub(in crate::service) file: Option<[u8; 16]>,
    /// The stamp at which the upload began.
    pub(in crate::service) since: Option<u64>,
    /// True if the commit itself decides which file it may overwrite.
    #[serde(skip)]
    pub(in crate::service) ignores_file: bool,
    /// True if no folder may leave the path, although `folder` does not name the deepest.
    #[serde(skip)]
    pub(in crate::service) keeps_folders: bool,
}

impl UploadPin {
    /// The pin of a write that begins with its commit.
    pub(super) const AT_COMMIT: Self =
        Self { folder: None, file: None, since: None, ignores_file: false, keeps_folders: false };

    /// Builds the pin from the result of a stat of the place.
    fn of(place: &Place, found: &Result<Entry, Absence>, stamp: u64) -> Self {
        let id = |bytes: &[u8]| bytes.try_into().ok();
        // A visitor never overwrites.
        let ignores_file = place.workspace().link.is_some();
        let begun = Self { since: Some(stamp), ignores_file, ..Self::AT_COMMIT };
        match found {
            // A shared file is addressed by its id, wherever it moves.
            _ if place.is_workspace_root() => Self::AT_COMMIT,
            Ok(entry) => Self { folder: id(&entry.parent), file: id(&entry.entry), ..begun },
            Err(absence) => Self { folder: id(&absence.folder), ..begun },
        }
    }
}

impl Service {
    /// Begins an upload. Returns its pin, and what is at its place.
    pub(super) async fn take_pin(
        &self,
        proof: &mut Authorized<WriteContent, Place>,
        context: &RequestContext,
    ) -> Result<(UploadPin, Result<Entry, Absence>), Failure> {
        let question = |place: &Place| {
            query::What::Stat(StatQuery { path: Some(place.entry()), ..StatQuery::default() })
        };
        let answer = self.query_creating_home_with(proof, &question, context).await?;
        let found = match answer.what {
            Some(answer::What::Entry(entry)) => Ok(entry),
            Some(answer::What::Absence(absence)) => Err(absence),
            other => return Err(absent_or_fault(proof.subject(), other)),
        };
        Ok((UploadPin::of(proof.subject(), &found, answer.stamp), found))
    }

    /// Moves a pin up to the deepest restricted folder, if there is one. An implicit folder may
    /// vanish with another key at any time, and that must not fail the upload.
    pub(super) async fn loosened(
        &self,
        pin: UploadPin,
        place: &Place,
        context: &RequestContext,
    ) -> Result<UploadPin, Failure> {
        let view = self.metadata().system_stale();
        let may_be_restricted = rights::has_restricted_entries(&view)?;
        let Some(deepest) = pin.folder.filter(|_| may_be_restricted).map(EntryId) else {
            return Ok(UploadPin { folder: None, ..pin });
        };
        let (_, above) =
            self.locate(place.datasource(), deepest, context).await?.unwrap_or_default();
        for EntryId(folder) in above.into_iter().chain([deepest]).rev() {
            if rights::is_restricted(&view, &folder)? {
                return Ok(UploadPin { folder: Some(folder), ..pin });
            }
        }
        Ok(UploadPin { folder: None, ..pin })
    }

    /// Adds a pin to the condition of a commit. An unrestricted file is not pinned, so the upload
    /// still succeeds if somebody deletes or replaces that file.
    pub(in crate::service) fn pinned(
        &self,
        pin: UploadPin,
        place: &Place,
        mut condition: Option<Precondition>,
    ) -> Result<Option<Precondition>, Failure> {
        if let Some(folder) = pin.folder {
            condition.get_or_insert_default().within.push(id_bytes(folder));
        }
        let file = pin.file.filter(|_| !pin.ignores_file);
        if let Some(since) = pin.since {
            let condition = condition.get_or_insert_default();
            let mut path = place.entry();
            if pin.ignores_file {
                path.names.pop();
            }
            let added = PathPin {
                path: Some(path),
                since,
                known: condition.within.iter().cloned().chain(file.map(id_bytes)).collect(),
                keeps_folders: pin.keeps_folders,
                needs_history: needs_history(self)?,
                ..PathPin::default()
            };
            // Parts that are copied to another datasource keep the pin of their upload.
            condition.path_pin.get_or_insert_with(|| Box::new(added));
        }
        let Some(file) = file else { return Ok(condition) };
        // This view is at least as recent as the one that authorized the request.
        let view = self.metadata().system_stale();
        // Any file may have got a note that a policy tests.
        if !rights::note_restrictions(&view)?.namespaces.is_empty()
            || rights::is_restricted(&view, &file)?
        {
            condition.get_or_insert_default().entry = id_bytes(file);
        }
        Ok(condition)
    }
}

/// Returns true if any entry that has left a path could be a restricted one.
fn needs_history(service: &Service) -> Result<bool, Failure> {
    let view = service.metadata().system_stale();
    Ok(rights::has_restricted_entries(&view)?
        || !rights::note_restrictions(&view)?.namespaces.is_empty())
}

/// Prepares a commit for another attempt: accepts or refuses each change of its pinned path. Other
/// commands stay as they are.
pub(in crate::service) async fn review(
    service: &Service,
    group: GroupId,
    command: &mut Command,
    deadline: Instant,
) -> Result<(), Failure> {
    let Some(pin) = path_pin_of(command) else { return Ok(()) };
    let question = Query { what: Some(query::What::PathChanges(pin.clone())), reach: None };
    let answer = service.metadata().query(group, question, deadline).await?;
    // If there are too many changes, the next attempt reports that.
    let Some(answer::What::PathChanges(found)) = answer.what else { return Ok(()) };
    let view = service.metadata().system(deadline).await?;
    let restrictions = rights::note_restrictions(&view)?;
    pin.reviewed_at = answer.stamp;
    pin.accepted.clear();
    for change in found.changes {
        let adds_readers = if change.has_left {
            (!change.is_folder && !restrictions.namespaces.is_empty())
                || rights::is_restricted(&view, &change.entry)?
        } else {
            rights::opens_any(&view, DatasourceId(group.0), &[change.entry.clone()].into())?
        };
        let verdicts = if adds_readers { &mut pin.refused } else { &mut pin.accepted };
        verdicts.push(change.entry);
    }
    Ok(())
}

fn path_pin_of(command: &mut Command) -> Option<&mut PathPin> {
    match command.what.as_mut()? {
        command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) }) => {
            put.condition.as_mut()?.path_pin.as_deref_mut()
        }
        _ => None,
    }
}

/// Returns true if a body of `length` bytes ends within [`limits::PROMPT_BODY_WAIT`]. Such an
/// upload needs no pin. Whatever is read here is put back into `body`.
pub(in crate::service) async fn arrives_promptly(body: &mut ByteStream, length: u64) -> bool {
    let mut rest = std::mem::replace(body, Box::pin(stream::empty())).fuse();
    let mut pieces = Vec::new();
    let reading = async {
        let mut received = 0;
        while let Some(piece) = rest.next().await {
            // An error counts as too many bytes. The write reports both.
            let bytes = piece.as_ref().map_or(usize::MAX, |bytes| bytes.len().max(1));
            received = u64::try_from(bytes).unwrap_or(u64::MAX).saturating_add(received);
            pieces.push(piece);
            // An empty piece counts as one byte, and an empty body may consist of one.
            if received > length.max(1) {
                return false;
            }
        }
        true
    };
    let has_ended = tokio::time::timeout(limits::PROMPT_BODY_WAIT, reading).await;
    *body = Box::pin(stream::iter(pieces).chain(rest));
    has_ended.unwrap_or(false)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use futures_util::{StreamExt, TryStreamExt, stream};

    use super::arrives_promptly;
    use skep_ports::ByteStream;

    #[tokio::test]
    async fn only_a_complete_body_is_prompt_and_no_byte_is_lost() {
        let pieces = || stream::iter(["ab", "c"].map(|piece| Ok(Bytes::from(piece))));
        for (length, is_prompt) in [(3, true), (1, false)] {
            let mut body: ByteStream = Box::pin(pieces());
            assert_eq!(arrives_promptly(&mut body, length).await, is_prompt);
            assert_eq!(body.try_collect::<Vec<_>>().await.expect("no error").concat(), b"abc");
        }
        let mut empty: ByteStream = Box::pin(stream::iter([Ok(Bytes::new())]));
        assert!(arrives_promptly(&mut empty, 0).await);
        let mut stalled: ByteStream = Box::pin(pieces().chain(stream::pending()));
        assert!(!arrives_promptly(&mut stalled, 4).await);
    }
}
