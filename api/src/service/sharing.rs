//! Creates, changes and deletes shares, which are cells and public links.
//!
//! This module decides who may see, change or delete the share itself. Access to the shared files
//! is authorized like any other file access, and is always limited by the owner's current rights.
//! The checks on files in this module therefore only serve to give early and clear errors.
//!
//! Invariant: if the caller may not read a share's card (see below), the answer is the same as if
//! the share did not exist.
//!
//! A *cell* shares files and folders with other users. A share's *card* is its name, description
//! and members.

pub(crate) mod cells;
mod delegation;
mod downloads;
pub(crate) mod exposure;
pub(crate) mod hand_over;
pub(crate) mod icons;
pub(crate) mod links;
pub(super) mod moved_root;
pub(crate) mod recipients;
pub(crate) mod report;
pub(crate) mod resuming;
pub(crate) mod roots;
pub(crate) mod shown_cells;
pub(crate) mod sweep;
pub(crate) mod teams;
pub(crate) mod uploads;
pub(crate) mod visitors;

use std::collections::BTreeMap;

use skep_metadata::state::people::is_internal;
use skep_metadata::state::resource_policy::{ObjectAction, Subjects, Visibility};
use skep_metadata::state::rights::{self, bits};
use skep_metadata::state::saved_form::SavedForm;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, DeleteShare, GrantRecord, PutShare, PutSharingRules, ResourcePolicy,
    UserProfile, WorkspaceCommand, WorkspaceRecord, WorkspaceScope, cluster_command, command,
    workspace_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::people::Viewer;
use super::revision::check_save;
use super::{Service, id_bytes};
use crate::app::Caller;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Administer, Authorized, ChangeAccount, Cluster, Subject, if_allowed};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;

/// The rights of a cell's members, by role. A value of 0 excludes that person.
pub(crate) type Members = BTreeMap<RecordId, u32>;

/// A cell or a link, as it is stored or about to be stored.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Share {
    pub(crate) record: WorkspaceRecord,
    pub(crate) members: Members,
}

impl Share {
    /// Reads a share without asking who may see it. Returns `None` for an admin workspace.
    pub(crate) fn read(view: &SystemView, id: RecordId) -> Result<Option<Self>, Failure> {
        let found = view.workspace(id)?.filter(|record| record.scope() != WorkspaceScope::Admin);
        let Some(record) = found else { return Ok(None) };
        let members = view
            .grants_on(id)?
            .iter()
            .map(|grant| (record_id(&grant.user), bits::of_grant(grant).unwrap_or(0)))
            .collect();
        Ok(Some(Self { record, members }))
    }

    /// Like [`Share::read`], with only the members that decide about one person. A cell can have a
    /// thousand. Never store the result.
    pub(crate) fn read_for(
        view: &SystemView,
        id: RecordId,
        subjects: &Subjects,
    ) -> Result<Option<Self>, Failure> {
        let found = view.workspace(id)?.filter(|record| record.scope() != WorkspaceScope::Admin);
        let Some(record) = found else { return Ok(None) };
        let mut share = Self { record, members: BTreeMap::new() };
        let roles = subjects.roles.iter().chain(&subjects.owner).chain([&subjects.user]);
        for role in roles.filter(|_| share.record.link.is_none()) {
            let grant = view.grant(*role, id)?;
            share.members.extend(grant.map(|grant| (*role, bits::of_grant(&grant).unwrap_or(0))));
        }
        Ok(Some(share))
    }

    /// Reads a share whose card the caller may see.
    pub(crate) async fn visible(caller: &Caller, id: RecordId) -> Result<Option<Self>, Failure> {
        let Some(share) = Self::read(caller.view(), id)? else { return Ok(None) };
        Ok(share.is_visible(caller, &viewer(caller)?.subjects).await?.then_some(share))
    }

    /// Returns true if the caller may see the card. Anyone but the owner and administrators must
    /// also be able to open the target of a link.
    pub(crate) async fn is_visible(
        &self,
        caller: &Caller,
        subjects: &Subjects,
    ) -> Result<bool, Failure> {
        if !self.allows(subjects, ObjectAction::Read) {
            return Ok(false);
        }
        let needs_target = self.is_link() && !self.is_managed_by(subjects);
        Ok(!needs_target || roots::seen_by(caller, self).await?.iter().any(Option::is_some))
    }

    /// Like [`Share::visible`], for an id that a client sent. `scope` restricts the kind of share.
    pub(crate) async fn named(
        caller: &Caller,
        uuid: &str,
        scope: Option<WorkspaceScope>,
    ) -> Result<Self, Failure> {
        let found = Self::visible(caller, uuid.parse().unwrap_or_default()).await?;
        found
            .filter(|share| scope.is_none_or(|scope| scope == share.record.scope()))
            .ok_or_else(no_share)
    }

    /// Starts a new share of the caller's, if the caller may have one.
    fn new(caller: &Caller, scope: WorkspaceScope) -> Result<Self, Failure> {
        let _may_create = authorize(caller, ShareOperation::Create(scope))?;
        let record = WorkspaceRecord {
            id: id_bytes(caller.service().draw_id()),
            owner: id_bytes(caller.user().0),
            scope: scope.into(),
            ..WorkspaceRecord::default()
        };
        Ok(Self { record, members: Members::new() })
    }

    pub(crate) fn id(&self) -> RecordId {
        record_id(&self.record.id)
    }

    pub(crate) fn owner(&self) -> RecordId {
        record_id(&self.record.owner)
    }

    pub(crate) fn is_link(&self) -> bool {
        self.record.link.is_some()
    }

    /// Returns the roles that have rights in the cell.
    pub(crate) fn roles(&self) -> Vec<RecordId> {
        self.members.iter().filter(|(_, rights)| **rights != 0).map(|(role, _)| *role).collect()
    }

    pub(crate) fn visibility(&self) -> Visibility {
        Visibility::of_workspace(&self.record, &self.roles())
    }

    /// Applies the resource policies. The policy rows for members do not apply to a person who is
    /// excluded from the cell.
    pub(crate) fn allows(&self, subjects: &Subjects, action: ObjectAction) -> bool {
        let roles = if self.has_member(subjects) { subjects.roles.as_slice() } else { &[] };
        Visibility::of_workspace(&self.record, roles).allows(subjects, action)
    }

    /// Returns true if the grants give a person any right, whatever the date.
    pub(crate) fn has_member(&self, subjects: &Subjects) -> bool {
        let counts = |role: &&RecordId| {
            **role != rights::ROOT_GROUP || subjects.profile != UserProfile::Shared
        };
        match self.members.get(&subjects.user) {
            Some(own) => *own != 0,
            None if subjects.owner.is_some_and(|id| self.members.get(&id) == Some(&0)) => false,
            None => subjects
                .roles
                .iter()
                .filter(counts)
                .any(|role| self.members.get(role).is_some_and(|rights| *rights != 0)),
        }
    }

    pub(crate) fn is_managed_by(&self, subjects: &Subjects) -> bool {
        subjects.is_admin() || subjects.user == self.owner()
    }

    /// Returns the operation that turns `was` into this share.
    fn operation_since(&self, was: Option<&Self>) -> ShareOperation {
        let Some(was) = was else { return ShareOperation::Create(self.record.scope()) };
        let mut described = was.clone();
        described.record.label.clone_from(&self.record.label);
        described.record.description.clone_from(&self.record.description);
        if let Some((old, new)) = described.record.link.as_mut().zip(self.record.link.as_ref()) {
            old.label_follows_name = new.label_follows_name;
        }
        if described == *self {
            ShareOperation::Card(self.id(), ObjectAction::Write)
        } else if self.is_wider_than(was) {
            ShareOperation::Widen(self.id())
        } else {
            ShareOperation::Manage(self.id())
        }
    }

    /// Returns true if this share gives some access that `was` does not give. A new address or
    /// password counts, because it lets in people who did not know the old one.
    fn is_wider_than(&self, was: &Self) -> bool {
        // A limit of 0 stands for no limit.
        let is_raised = |old: u64, new: u64| old != 0 && !(1..=old).contains(&new);
        let (old, new) = (&was.record, &self.record);
        let is_wider_link = old.link.as_ref().zip(new.link.as_ref()).is_some_and(|(old, new)| {
            new.rights & !old.rights != 0
                || is_raised(old.downloads_max, new.downloads_max)
                || new.hash != old.hash
                || (new.shows_documents && !old.shows_documents)
                || (new.password_phc != old.password_phc && !old.password_phc.is_empty())
                || (old.only_recipients && !new.only_recipients)
                || new.recipients.iter().any(|recipient| !old.recipients.contains(recipient))
        });
        is_wider_link
            || new.access_start < old.access_start
            || is_raised(old.access_end, new.access_end)
            || is_raised(old.quota_bytes, new.quota_bytes)
            || cells::widened(Some(was), &self.members).values().any(|rights| *rights != 0)
    }

    /// Refuses to save this share over `was` if it comes from a stale form.
    fn check_save(
        &self,
        caller: &Caller,
        was: Option<&Self>,
        revision: &str,
    ) -> Result<(), Failure> {
        let Some(was) = was else { return Ok(()) };
        let form = |share: &Self| SavedForm::of_workspace(&share.record, &share.members);
        check_save(caller.view(), caller.facts().now_micros, revision, (form(was), form(self)))
    }

    /// Stores the share, unless it has changed since it was read. Returns its id, which differs
    /// from [`Share::id`] if an earlier attempt of the same request has created the share.
    async fn store(&self, caller: &Caller, proof: ShareProof) -> Result<RecordId, Failure> {
        let put = self.put_command(caller).await?;
        propose(caller, proof, workspace_command::What::PutShare(put)).await
    }

    async fn put_command(&self, caller: &Caller) -> Result<PutShare, Failure> {
        Ok(PutShare {
            workspace: Some(roots::dated(caller, self.record.clone()).await?),
            grants: grants_of(&self.members),
            changed_at_was: self.record.changed_at,
            new_paths: roots::new_paths(caller, &self.record).await?,
            ..PutShare::default()
        })
    }

    /// Replaces the resource policies that are not locked.
    pub(crate) async fn set_policies(
        mut self,
        caller: &Caller,
        sent: Vec<ResourcePolicy>,
        revision: &str,
    ) -> Result<(), Failure> {
        let proof = authorize(caller, ShareOperation::Card(self.id(), ObjectAction::EditRules))?;
        if let Some(policies) = viewer(caller)?.changed_policies(&self.visibility(), sent)? {
            let was = self.clone();
            self.record.policies = policies;
            self.check_save(caller, Some(&was), revision)?;
            self.store(caller, proof).await?;
        }
        Ok(())
    }

    /// Deletes the share. Its files stay where they are.
    pub(crate) async fn delete(self, caller: &Caller) -> Result<(), Failure> {
        let proof = authorize(caller, ShareOperation::Manage(self.id()))?;
        let delete = DeleteShare { workspace: self.record.id.clone(), is_link: self.is_link() };
        propose(caller, proof, workspace_command::What::DeleteShare(delete)).await?;
        if let Some(link) = &self.record.link {
            caller
                .service()
                .forget_downloads(&self.record, &self.record.id, caller.context())
                .await;
            recipients::forget(caller, &self.record, &link.recipients).await;
        }
        Ok(())
    }
}

/// An operation on a share as an object.
#[derive(Clone, Copy, Debug)]
enum ShareOperation {
    Create(WorkspaceScope),
    /// An action that the share's resource policies decide.
    Card(RecordId, ObjectAction),
    /// A change that only the owner and administrators may make.
    Manage(RecordId),
    /// Such a change that also gives more access, which an external owner may not do.
    Widen(RecordId),
    /// A change of a cell's members by one of its managers.
    ManageMembers(RecordId),
    Leave(RecordId),
}

/// A user's operation on a share. It is checked again before each proposal.
#[derive(Debug)]
struct ShareAccess {
    user: RecordId,
    operation: ShareOperation,
}

type ShareProof = Authorized<ChangeAccount, ShareAccess>;

impl Subject for ShareAccess {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Account(self.user)
    }

    fn shown(&self) -> String {
        "the share".to_owned()
    }

    fn check(&self, view: &SystemView, who: &SignedIn, _: rights::Action) -> Result<(), Failure> {
        let viewer = Viewer::asking(view, who)?;
        let share = |id| Share::read(view, id)?.ok_or_else(no_share);
        let (is_allowed, why) = match self.operation {
            ShareOperation::Create(_) if !is_internal(&viewer.user) => {
                (false, "external users cannot share")
            }
            ShareOperation::Create(WorkspaceScope::Link) => {
                (!view.sharing_rules()?.no_links, "public links are turned off")
            }
            ShareOperation::Create(_) => (!view.sharing_rules()?.no_cells, "cells are turned off"),
            ShareOperation::Card(id, action) => {
                (share(id)?.allows(&viewer.subjects, action), "you may not change this share")
            }
            ShareOperation::Widen(_) if !is_internal(&viewer.user) => {
                (false, "external users can only restrict or delete a share of their own")
            }
            ShareOperation::Manage(id) | ShareOperation::Widen(id) => (
                share(id)?.is_managed_by(&viewer.subjects),
                "only the owner of a share and administrators can do this",
            ),
            ShareOperation::ManageMembers(id) => {
                (share(id)?.has_manager(&viewer.subjects), "you may not change this share")
            }
            ShareOperation::Leave(id) => (
                share(id)?.has_member(&viewer.subjects),
                "only members can leave a cell; its owner can delete it",
            ),
        };
        if is_allowed { Ok(()) } else { Err(forbidden(why)) }
    }
}

fn authorize(caller: &Caller, operation: ShareOperation) -> Result<ShareProof, Failure> {
    caller.authorize(ShareAccess { user: caller.user(), operation })
}

/// Returns true if the caller may create a cell, and add items to one.
pub(crate) fn may_create_cells(caller: &Caller) -> Result<bool, Failure> {
    Ok(if_allowed(authorize(caller, ShareOperation::Create(WorkspaceScope::Room)))?.is_some())
}

/// Returns the caller as a reader of cards. Scoped tokens and link visitors are refused.
pub(crate) fn viewer(caller: &Caller) -> Result<Viewer, Failure> {
    let _has_account = caller.own::<ChangeAccount>()?;
    Viewer::asking(caller.view(), caller.who())
}

/// Reads a share again after the caller has changed it.
pub(crate) async fn reread(caller: &Caller, id: RecordId) -> Result<(Caller, Share), Failure> {
    let caller = caller.refreshed(&caller.context().continued()).await?;
    let share = Share::read(caller.view(), id)?.ok_or_else(no_share)?;
    Ok((caller, share))
}

/// Checks the lengths of a share's label and description.
///
/// Public: it is a pure function.
pub(crate) fn check_texts(label: &str, description: &str) -> Result<(), Failure> {
    let (label_max, text_max) = (limits::SHARE_LABEL_BYTES, limits::SHARE_TEXT_BYTES);
    if label.len() > label_max || description.len() > text_max {
        return Err(bad(format!(
            "Label has at most {label_max} bytes, and Description {text_max}"
        )));
    }
    Ok(())
}

async fn propose(
    caller: &Caller,
    proof: ShareProof,
    what: workspace_command::What,
) -> Result<RecordId, Failure> {
    let what = command::What::Workspace(WorkspaceCommand { what: Some(what) });
    let context = caller.context().continued();
    let proposed = caller.service().propose(&proof, GroupId::SYSTEM, what, &context).await?;
    Ok(record_id(&proposed.done.share))
}

fn grants_of(members: &Members) -> Vec<GrantRecord> {
    let grant = |(role, rights): (&RecordId, &u32)| GrantRecord {
        user: id_bytes(role.0),
        rights: Some(*rights),
        ..GrantRecord::default()
    };
    members.iter().map(grant).collect()
}

impl Service {
    /// Replaces the cluster's sharing rules. They apply when a share is next created or changed.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the rules contradict each other; [`ErrorCode::Conflict`] if
    /// they have changed since they were read; [`ErrorCode::Unknown`].
    pub async fn put_sharing_rules(
        &self,
        proof: Authorized<Administer, Cluster>,
        change: PutSharingRules,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let put = cluster_command::What::PutSharingRules(change);
        let what = command::What::Cluster(ClusterCommand { what: Some(put) });
        self.propose(&proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}

/// Generates lower-case letters and digits, each of which carries five random bits.
fn draw_text(caller: &Caller, length: usize) -> String {
    const ALPHABET: &[u8; 32] = b"abcdefghijkmnpqrstuvwxyz23456789";
    let mut bytes = vec![0; length];
    caller.service().random().fill(&mut bytes);
    bytes.iter().map(|byte| char::from(ALPHABET[usize::from(byte % 32)])).collect()
}

pub(crate) fn no_share() -> Failure {
    Failure::not_found("the share")
}

/// Builds the failure for a link that is unknown, early, closed, expired or out of downloads. It is
/// the same in all these cases.
pub(crate) fn link_ended() -> Failure {
    let why = "This link does not exist, has not started yet, or has ended.";
    Failure::new(ErrorCode::NotFound, why)
}

fn forbidden(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::Forbidden, why)
}

fn bad(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
