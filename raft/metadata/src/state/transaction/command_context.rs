//! The part of a transaction that is reset for each command: its caller, the caller's rights,
//! and what the command has done so far.

use std::cell::Cell;
use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::{ContentId, RecordId};

use super::Transaction;
use crate::keys::RightsIndexKey;
use crate::state::access::reach::{Reaches, Sight};
use crate::state::limits;
use crate::state::rejection::{Stop, refuse};
use crate::store::StateError;
use crate::wire::meta::v1::{Actor, Command, Credential, RejectionCode, Restrictions, Saver};

/// The caller of the current command, and the context of its request.
#[derive(Clone, Debug, Default)]
pub(super) struct CommandContext {
    actor: Actor,
    credential: Option<Credential>,
    is_arrival: bool,
    account: Option<RecordId>,
    rights_index: u64,
    request_id: String,
    from: String,
    lock_tokens: Vec<Bytes>,
    /// The number of entries inspected for rules on the properties of files.
    inspected: Cell<u64>,
    fence: u64,
    restrictions: Restrictions,
    saver: Option<Saver>,
    /// The caller's reaches (rights by entry) for the command, or for the batch step that is
    /// running.
    reaches: Reaches,
    /// The reaches of those batch steps that have their own, by index.
    step_reaches: BTreeMap<u32, Reaches>,
    /// True if the command has changed access rights.
    changed_rights: bool,
    /// The chunked contents that the command has committed.
    new_contents: Vec<ContentId>,
    /// True if the command has changed something that is covered by the lock whose fence (fencing
    /// token) it carries.
    fence_met: bool,
    /// The number of recycle bins that the command has created.
    bins_made: u64,
    /// True if the command keeps the versions of the keys that it changes.
    may_change_objects: bool,
}

impl Transaction<'_> {
    /// Sets the caller and request context from a command.
    pub(crate) fn set_caller(&mut self, command: &Command) -> Result<(), StateError> {
        assert!(self.overlay.is_at_savepoint(), "a rejection would roll back earlier changes");
        assert!(!self.is_folder_cache_enabled(), "the folder cache outlived its batch");
        self.context = CommandContext {
            account: command.charged_account(),
            actor: command.actor.clone().unwrap_or_default(),
            credential: command.credential,
            is_arrival: command.is_arrival,
            rights_index: command.rights_index,
            request_id: command.request_id.clone(),
            from: command.from.clone(),
            lock_tokens: command.lock_tokens.clone(),
            fence: command.fence,
            saver: command.saver.clone().filter(|it| it.credential.len() <= 32),
            restrictions: command.restrictions.clone().unwrap_or_default(),
            inspected: Cell::new(0),
            reaches: Reaches::default(),
            step_reaches: BTreeMap::new(),
            changed_rights: false,
            new_contents: Vec::new(),
            fence_met: false,
            bins_made: 0,
            may_change_objects: false,
        };
        let highest = self.get(&RightsIndexKey {})?.unwrap_or(0);
        if command.rights_index > highest {
            self.put(&RightsIndexKey {}, &command.rights_index);
        }
        Ok(())
    }

    /// Resolves a command's reaches, which can be expensive. Nothing is restricted before this.
    pub(crate) fn set_reaches(&mut self, command: &Command) -> Result<(), StateError> {
        let reaches_of = |sent| Reaches::of(&self.overlay, sent, self.stamp);
        self.context.reaches = reaches_of((&command.reach, &command.source_reach))?;
        for own in &command.step_reaches {
            let reaches = reaches_of((&own.reach, &own.source_reach))?;
            self.context.step_reaches.extend(own.steps.iter().map(|step| (*step, reaches.clone())));
        }
        Ok(())
    }

    pub(crate) fn actor(&self) -> &Actor {
        &self.context.actor
    }

    pub(crate) fn credential(&self) -> Option<Credential> {
        self.context.credential
    }

    /// Returns true if the command belongs to a move between workspaces that works by copying.
    pub(crate) fn is_arrival(&self) -> bool {
        self.context.is_arrival
    }

    /// Returns the account that is charged, or `None` for the cluster's own commands.
    pub(crate) fn account(&self) -> Option<RecordId> {
        self.context.account
    }

    /// Returns [`Transaction::account`] in the form that records store.
    pub(crate) fn account_bytes(&self) -> Bytes {
        self.account().map(|id| Bytes::copy_from_slice(&id.0)).unwrap_or_default()
    }

    pub(crate) fn rights_index(&self) -> u64 {
        self.context.rights_index
    }

    /// Returns the id of the request that the command belongs to.
    pub(crate) fn request_id(&self) -> &str {
        &self.context.request_id
    }

    /// Returns the client's address, which is empty for internal commands.
    pub(crate) fn client_address(&self) -> &str {
        &self.context.from
    }

    /// Returns the lock tokens that the caller submitted.
    pub(crate) fn lock_tokens(&self) -> &[Bytes] {
        &self.context.lock_tokens
    }

    /// Returns the fence of the lock that the command relies on, or 0 if there is none.
    pub(crate) fn fence(&self) -> u64 {
        self.context.fence
    }

    /// Returns the restrictions that must survive if the command replaces an entry.
    pub(crate) fn restrictions(&self) -> &Restrictions {
        &self.context.restrictions
    }

    /// Returns the client, if the command may be a step of a save. No upload in a batch is one.
    pub(crate) fn saver(&self) -> Option<&Saver> {
        self.context.saver.as_ref().filter(|_| !self.is_folder_cache_enabled())
    }

    /// Returns the state as the caller may see it.
    pub(crate) fn sight(&self) -> Sight<'_> {
        Sight::new(&self.overlay, self.context.reaches.target.as_deref())
    }

    /// Returns the state as the caller may see it at the source of a move or copy.
    pub(crate) fn source_sight(&self) -> Sight<'_> {
        Sight::new(&self.overlay, self.context.reaches.source.as_deref())
    }

    /// Runs `work` with the rights that the caller has at the source of a move or copy.
    pub(crate) fn as_source<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let source = &self.context.reaches.source;
        self.with_reaches(Reaches { target: source.clone(), source: source.clone() }, work)
    }

    /// Runs `work` with the rights that the caller has in a step of a batch.
    pub(crate) fn as_step<T>(&mut self, step: usize, work: impl FnOnce(&mut Self) -> T) -> T {
        match u32::try_from(step).ok().and_then(|step| self.context.step_reaches.remove(&step)) {
            Some(reaches) => self.with_reaches(reaches, work),
            None => work(self),
        }
    }

    fn with_reaches<T>(&mut self, reaches: Reaches, work: impl FnOnce(&mut Self) -> T) -> T {
        let before = std::mem::replace(&mut self.context.reaches, reaches);
        let result = work(self);
        self.context.reaches = before;
        result
    }

    /// Counts an entry that is inspected for a security policy, and rejects the command if there
    /// are too many.
    pub(crate) fn count_inspection(&self) -> Result<(), Stop> {
        let inspected = &self.context.inspected;
        if inspected.replace(inspected.get() + 1) < limits::ENTRIES_INSPECTED_MAX {
            return Ok(());
        }
        let detail = "this folder is too large to check against the rules on its files; \
                      select its parts instead";
        Err(refuse(RejectionCode::LimitReached, detail))
    }

    pub(crate) fn note_new_content(&mut self, content: ContentId) {
        self.context.new_contents.push(content);
    }

    pub(crate) fn take_new_contents(&mut self) -> Vec<ContentId> {
        std::mem::take(&mut self.context.new_contents)
    }

    /// Records that the command has changed access rights.
    pub(crate) fn note_change_of_rights(&mut self) {
        self.context.changed_rights = true;
    }

    pub(crate) fn has_changed_rights(&self) -> bool {
        self.context.changed_rights
    }

    /// Records that the command has changed something that its fence's lock covers.
    pub(crate) fn meet_fence(&mut self) {
        self.context.fence_met = true;
    }

    /// Returns true if the command has changed something that its fence's lock covers.
    pub(crate) fn fence_is_met(&self) -> bool {
        self.context.fence_met
    }

    /// Lets the command change a versioned bucket. It is then no step of a save, which would change
    /// other keys too.
    pub(crate) fn allow_object_changes(&mut self) {
        self.context.may_change_objects = true;
        self.context.saver = None;
    }

    pub(crate) fn may_change_objects(&self) -> bool {
        self.context.may_change_objects
    }

    /// Records that the command has created a recycle bin.
    pub(crate) fn count_bin(&mut self) {
        self.context.bins_made += 1;
    }

    /// Returns the number of recycle bins that the command has created.
    pub(crate) fn bins_made(&self) -> u64 {
        self.context.bins_made
    }
}
