//! Acquires, refreshes, releases and lists locks. WebDAV, REST and Cells' `content_lock` share one
//! lock mechanism, which the datasource's group stores and enforces.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    BatchStep, Entry, HoldsStill, LockKind, LockRecord, LocksQuery, Precondition, RefreshLock,
    RemoveLock, SetLock, TreeBatch, answer, batch_step, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::handle::Proposed;

use super::tree::{absent_or_fault, entry_of};
use crate::auth::rights::{Action, Administer, Authorized, Cluster, ReadTree, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::outsiders::Outsiders;
use crate::service::{Service, id_bytes};

/// The options for acquiring a lock.
#[derive(Clone, Debug, Default)]
pub struct LockRequest {
    /// The lifetime, or 0 for the default. It is capped at the maximum.
    pub seconds: u64,
    /// Allows other shared locks on the same entry.
    pub shared: bool,
    /// Also covers all descendants.
    pub deep: bool,
    /// The owner description supplied by a WebDAV client.
    pub owner_xml: String,
    /// Creates an empty file if the path does not exist.
    pub make_file: bool,
    /// The precondition for acquiring the lock.
    pub condition: Option<Precondition>,
}

/// The checks to run on a place, in addition to the request's state lists (the conditions of a
/// WebDAV `If` header).
#[derive(Clone, Debug, Default)]
pub struct ConditionCheck {
    /// The precondition on the entry.
    pub condition: Option<Precondition>,
    /// The access that existing locks must permit.
    pub access: LockAccess,
}

/// The access that existing locks must permit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LockAccess {
    /// No write access, because the entry is only read.
    #[default]
    Nothing,
    /// Modifying the entry, or creating it if it does not exist.
    Change,
    /// Removing the entry and its descendants, or creating it if it does not exist.
    Removal,
}

/// The result of acquiring a lock.
#[derive(Clone, Debug)]
pub struct Locked {
    /// The lock, including its token and fencing number.
    pub lock: LockRecord,
    /// True if an empty file was created for the lock.
    pub created: bool,
}

/// A lock as one user sees it.
#[derive(Clone, Debug)]
pub struct SeenLock {
    /// The lock. Its token is removed unless the caller owns it.
    pub lock: LockRecord,
    /// The locked path. A lock above the workspace is shown on the workspace root.
    pub path: UserPath,
    /// True if the caller holds the lock.
    pub own: bool,
}

/// The locks that one query has found.
#[derive(Clone, Debug)]
pub struct LockList {
    /// The locks that the caller may see.
    pub locks: Vec<SeenLock>,
    /// True if further locks did not fit.
    pub is_truncated: bool,
}

/// The locks below a folder that a list includes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocksBelow {
    /// No lock below the folder.
    None,
    /// The locks on its direct members.
    OfMembers,
    /// The locks on all its descendants.
    All,
}

impl Service {
    /// Takes a lock.
    ///
    /// # Errors
    /// [`ErrorCode::Locked`] by another lock, [`ErrorCode::NotFound`],
    /// [`ErrorCode::ParentNotFound`], [`ErrorCode::Forbidden`] for a workspace itself,
    /// [`ErrorCode::LimitReached`], [`ErrorCode::PreconditionFailed`]; [`ErrorCode::Unknown`].
    pub async fn lock(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        request: LockRequest,
        context: &RequestContext,
    ) -> Result<Locked, Failure> {
        refuse_workspace(proof.subject())?;
        self.ensure_home(&mut proof, context).await?;
        let command = SetLock {
            path: Some(proof.subject().entry()),
            token: id_bytes(self.draw_id()),
            lifetime_seconds: lifetime(request.seconds),
            shared: request.shared,
            deep: request.deep,
            owner_xml: request.owner_xml,
            kind: LockKind::Webdav.into(),
            entry: if request.make_file { id_bytes(self.draw_entry().0) } else { Bytes::new() },
            version: if request.make_file { id_bytes(self.draw_version().0) } else { Bytes::new() },
            condition: request.condition,
            ..SetLock::default()
        };
        let proposed =
            self.propose_tree(&proof, tree_command::What::SetLock(command), context).await?;
        let created = proposed.done.created;
        Ok(Locked { lock: lock_of(proposed, proof.subject())?, created })
    }

    /// Extends one of the caller's locks. The place may be any that the lock covers.
    ///
    /// # Errors
    /// [`ErrorCode::LockLost`] if it has expired or belongs to someone else;
    /// [`ErrorCode::NotFound`], [`ErrorCode::Unknown`].
    pub async fn refresh_lock(
        &self,
        proof: Authorized<WriteTree, Place>,
        token: [u8; 16],
        seconds: u64,
        context: &RequestContext,
    ) -> Result<LockRecord, Failure> {
        let command = RefreshLock {
            path: Some(proof.subject().entry()),
            token: id_bytes(token),
            lifetime_seconds: lifetime(seconds),
        };
        let proposed =
            self.propose_tree(&proof, tree_command::What::RefreshLock(command), context).await?;
        lock_of(proposed, proof.subject())
    }

    /// Releases a lock. The place may be any that the lock covers. With an administrator's proof,
    /// any user's lock can be released.
    ///
    /// # Errors
    /// [`ErrorCode::LockLost`] if no lock has this token, [`ErrorCode::Forbidden`] if it belongs to
    /// someone else; [`ErrorCode::NotFound`], [`ErrorCode::Unknown`].
    pub async fn unlock(
        &self,
        proof: Authorized<WriteTree, Place>,
        token: [u8; 16],
        breaking: Option<Authorized<Administer, Cluster>>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let command = RemoveLock {
            path: Some(proof.subject().entry()),
            token: id_bytes(token),
            anybodys: breaking.is_some(),
            ..RemoveLock::default()
        };
        self.propose_tree(&proof, tree_command::What::RemoveLock(command), context)
            .await
            .map(|_done| ())
    }

    /// Removes all locks on an entry, regardless of owner, and returns their number.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::Unknown`].
    pub async fn break_locks(
        &self,
        proof: Authorized<WriteTree, Place>,
        breaking: Authorized<Administer, Cluster>,
        context: &RequestContext,
    ) -> Result<u64, Failure> {
        drop(breaking);
        let command = RemoveLock {
            path: Some(proof.subject().entry()),
            anybodys: true,
            ..RemoveLock::default()
        };
        self.propose_tree(&proof, tree_command::What::RemoveLock(command), context)
            .await
            .map(|proposed| proposed.done.count)
    }

    /// Lists the locks that cover an entry and those that `below` selects.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::Unavailable`].
    pub async fn locks_of(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        below: LocksBelow,
        context: &RequestContext,
    ) -> Result<LockList, Failure> {
        let question = LocksQuery {
            path: Some(proof.subject().entry()),
            below: below != LocksBelow::None,
            members_only: below == LocksBelow::OfMembers,
        };
        let answer =
            self.query_creating_home(&mut proof, query::What::Locks(question), context).await?;
        let page = match answer.what {
            Some(answer::What::Locks(page)) => page,
            other => return Err(absent_or_fault(proof.subject(), other)),
        };
        let (root, is_truncated) = (proof.subject().root(), page.truncated);
        let user = proof.actor();
        let now = self.now_micros();
        let mut seen = Vec::with_capacity(page.locks.len());
        for held in page.locks {
            let Some(mut lock) = held.lock.filter(|lock| lock.expires_at > now) else { continue };
            let owner = lock.owner.as_ref().filter(|_| lock.kind() != LockKind::Editor);
            let own = owner.is_some_and(|owner| {
                owner.user == user.user && (!user.user.is_empty() || owner.login == user.login)
            });
            if !own {
                lock.token = Bytes::new();
                lock.fence = 0;
            }
            seen.push((held.names, lock, own));
        }
        if seen.is_empty() {
            return Ok(LockList { locks: Vec::new(), is_truncated });
        }
        let mut size = self.collected_size();
        let mut outsiders = Outsiders::of(&self.metadata().system_stale(), proof.who())?;
        for (names, lock, _) in &mut seen {
            if let Some(owner) = &mut lock.owner
                && outsiders.conceal(&mut owner.login)?
            {
                lock.owner_xml.clear();
            }
            size.add(skep_metadata::query::path_bytes(names) + lock.owner_xml.len())?;
        }
        // Lock paths start at the datasource root, so strip the components down to the workspace
        // root. Unless the root's path is absolute, its depth has to be queried.
        let is_named_from_the_top = root.base.iter().all(|byte| *byte == 0);
        let depth = if is_named_from_the_top {
            root.names.len()
        } else {
            self.depth_of_root(&proof, context).await?
        };
        let place = proof.subject();
        let locks = seen
            .into_iter()
            .map(|(names, lock, own)| {
                let path = place.root_path().descendant(names.get(depth..).unwrap_or_default())?;
                Ok(SeenLock { lock, path, own })
            })
            .collect::<Result<_, Failure>>()?;
        Ok(LockList { locks, is_truncated })
    }

    /// Returns the depth of the workspace root in the datasource's tree.
    async fn depth_of_root(
        &self,
        proof: &Authorized<ReadTree, Place>,
        context: &RequestContext,
    ) -> Result<usize, Failure> {
        let place = proof.subject();
        let root = place.root_id().unwrap_or_default();
        let located = self.locate(place.datasource(), root, context).await?;
        let (names, _) = located.ok_or_else(|| Failure::not_found(&place.path().to_string()))?;
        Ok(names.len() + place.root_depth())
    }

    /// Checks the request's state lists and the given conditions, without changing anything. This
    /// is for read-only requests and as an early check before long ones. The state machine
    /// evaluates them, just as it does for changes.
    ///
    /// # Errors
    /// [`ErrorCode::PreconditionFailed`], [`ErrorCode::Locked`], [`ErrorCode::LockLost`],
    /// [`ErrorCode::ParentNotFound`]; [`ErrorCode::Unavailable`].
    pub async fn check_conditions<A: Action>(
        &self,
        proof: Authorized<A, Place>,
        check: ConditionCheck,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let still = HoldsStill {
            path: Some(proof.subject().entry()),
            condition: check.condition,
            changeable: check.access == LockAccess::Change,
            removable: check.access == LockAccess::Removal,
            ..HoldsStill::default()
        };
        let steps = vec![BatchStep { what: Some(batch_step::What::HoldsStill(still)) }];
        let what = tree_command::What::Batch(TreeBatch { steps });
        // A fencing number does not apply to reads. Drop the idempotency key, so that a repeated
        // request is checked again.
        let context = if check.access == LockAccess::Nothing {
            context.without_fence()
        } else {
            context.clone()
        }
        .once();
        self.propose_tree(&proof, what, &context).await.map(|_done| ())
    }

    /// Acquires Cells' `content_lock` on a file, or extends it if the caller already holds it.
    ///
    /// # Errors
    /// As [`Service::lock`].
    pub async fn set_content_lock(
        &self,
        proof: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        refuse_workspace(proof.subject())?;
        let command = SetLock {
            path: Some(proof.subject().entry()),
            token: id_bytes(self.draw_id()),
            lifetime_seconds: limits::CONTENT_LOCK_SECONDS,
            kind: LockKind::Content.into(),
            ..SetLock::default()
        };
        let proposed =
            self.propose_tree(&proof, tree_command::What::SetLock(command), context).await?;
        entry_of(proposed, proof.subject())
    }

    /// Releases the caller's `content_lock`. Does nothing if the file has none.
    ///
    /// # Errors
    /// [`ErrorCode::Locked`] if someone else holds it; [`ErrorCode::NotFound`],
    /// [`ErrorCode::Unknown`].
    pub async fn remove_content_lock(
        &self,
        proof: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<Entry, Failure> {
        let command = RemoveLock {
            path: Some(proof.subject().entry()),
            kind: LockKind::Content.into(),
            ..RemoveLock::default()
        };
        let proposed =
            self.propose_tree(&proof, tree_command::What::RemoveLock(command), context).await?;
        entry_of(proposed, proof.subject())
    }
}

fn refuse_workspace(place: &Place) -> Result<(), Failure> {
    if place.is_root_folder() {
        return Err(Failure::new(
            ErrorCode::Forbidden,
            format!("{}: a workspace root cannot be locked; lock a folder in it", place.path()),
        ));
    }
    Ok(())
}

fn lifetime(seconds: u64) -> u64 {
    if seconds == 0 { limits::LOCK_SECONDS } else { seconds.min(limits::LOCK_SECONDS_MAX) }
}

fn lock_of(proposed: Proposed, place: &Place) -> Result<LockRecord, Failure> {
    let missing = || {
        Failure::new(
            ErrorCode::Internal,
            format!("{}: the lock was acquired but is missing from the result", place.path()),
        )
    };
    proposed.done.lock.ok_or_else(missing)
}
