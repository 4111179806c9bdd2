//! Finds the shares that pass the report's filter, and describes them from the system group alone.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use skep_metadata::keys::{Descending, OwnedKind};
use skep_metadata::state::people::{ROOT_GROUP, RoleHolder, is_internal, label_of};
use skep_metadata::state::resource_policy::Subjects;
use skep_metadata::state::rights::bits;
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{WorkspaceRecord, WorkspaceScope};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::{ReportCursor, ShareFilter, ShareKind, ShareRow};
use crate::app::Caller;
use crate::limits;
use crate::service::objects::public;
use crate::service::people::identity::record_id;
use crate::service::sharing::Share;

/// A share's record, and its row without the paths.
pub(super) struct FoundShare {
    pub(super) record: WorkspaceRecord,
    pub(super) row: ShareRow,
}

struct ExternalUser {
    login: String,
    subjects: Subjects,
}

/// The shares that have yet to be examined.
pub(super) struct Selection {
    filter: ShareFilter,
    examined: ReportCursor,
    waiting: VecDeque<(Descending, RecordId)>,
    /// The external users of each role that was met, because many cells have the same large group.
    externals: BTreeMap<RecordId, Vec<ExternalUser>>,
}

impl Selection {
    /// Selects the first `limit` candidates after a position.
    pub(super) fn new(
        view: &SystemView,
        filter: ShareFilter,
        after: ReportCursor,
        limit: usize,
    ) -> Result<Self, Failure> {
        let mut found = Vec::new();
        let has_links = filter.scope != Some(WorkspaceScope::Room) && !filter.with_externals;
        let has_cells = filter.scope != Some(WorkspaceScope::Link) && !filter.without_password;
        let classes = [
            has_links.then_some((WorkspaceClass::Links, OwnedKind::Link)),
            has_cells.then_some((WorkspaceClass::Cells, OwnedKind::Cell)),
        ];
        for (class, kind) in classes.into_iter().flatten() {
            let Some(owner) = filter.owner else {
                found.extend(view.workspaces_from(class, after.0, limit)?);
                continue;
            };
            for id in view.owned(owner, kind)? {
                found.extend(view.workspace(id)?.map(|it| (Descending(it.created_at), id)));
            }
        }
        if has_links {
            found.extend(view.workspaces_from(WorkspaceClass::PublicBuckets, after.0, limit)?);
        }
        found.retain(|position| *position > after.0);
        found.sort_unstable();
        found.truncate(limit);
        Ok(Self { filter, examined: after, waiting: found.into(), externals: BTreeMap::new() })
    }

    /// Returns the position of the last share that was examined, or `None` if none is left.
    pub(super) fn cursor(&self) -> Option<ReportCursor> {
        (!self.waiting.is_empty()).then_some(self.examined)
    }

    /// Examines a bounded number of shares, and returns up to `count` that pass.
    pub(super) fn take(
        &mut self,
        caller: &Caller,
        count: usize,
    ) -> Result<Vec<FoundShare>, Failure> {
        let mut found = Vec::new();
        let mut parts = 0;
        for _ in 0..limits::REPORT_SHARES_EXAMINED {
            let Some(position) = self.waiting.pop_front() else { break };
            self.examined = ReportCursor(position);
            let Some(share) = self.examine(caller, position.1)? else { continue };
            parts += share.record.roots.len() + share.row.members.len() + share.row.externals.len();
            found.push(share);
            if found.len() == count || parts >= limits::REPORT_PAGE_PARTS {
                break;
            }
        }
        Ok(found)
    }

    fn examine(&mut self, caller: &Caller, id: RecordId) -> Result<Option<FoundShare>, Failure> {
        let view = caller.view();
        let Some(record) = view.workspace(id)? else { return Ok(None) };
        let (kind, owner, rights) = match (&record.link, &record.public_reading) {
            (Some(link), _) => (ShareKind::Link, &record.owner, link.rights),
            (None, Some(policy)) => (ShareKind::Bucket, &policy.author, bits::READING),
            (None, None) if record.scope() == WorkspaceScope::Room => {
                (ShareKind::Cell, &record.owner, 0)
            }
            (None, None) => return Ok(None),
        };
        let owner = record_id(owner);
        let has_password = record.link.as_ref().is_some_and(|link| !link.password_phc.is_empty());
        if self.filter.owner.is_some_and(|wanted| wanted != owner)
            || (self.filter.without_password && has_password)
            || (self.filter.without_end && record.access_end != 0)
        {
            return Ok(None);
        }
        let cell = if kind == ShareKind::Cell { Share::read(view, id)? } else { None };
        let externals = cell.as_ref().map(|cell| self.externals_in(view, cell)).transpose()?;
        let externals = externals.unwrap_or_default();
        if self.filter.with_externals && externals.is_empty() {
            return Ok(None);
        }
        let owner = view.user(owner)?.unwrap_or_default();
        let granted = cell.iter().flat_map(|cell| cell.members.values());
        let row = ShareRow {
            id,
            kind,
            label: if record.label.is_empty() { &record.slug } else { &record.label }.clone(),
            owner_name: label_of(&owner).to_owned(),
            owner: owner.login,
            paths: Vec::new(),
            rights: granted.fold(rights, |all, more| all | more),
            has_password,
            members: cell.map(|cell| members_of(view, &cell)).transpose()?.unwrap_or_default(),
            externals,
            created_at: record.created_at,
            ends_at: record.access_end,
            has_ended: (1..=caller.facts().now_micros).contains(&record.access_end)
                || (kind == ShareKind::Bucket && !public::is_open(caller, &record)?),
        };
        Ok(Some(FoundShare { record, row }))
    }

    fn externals_in(&mut self, view: &SystemView, cell: &Share) -> Result<Vec<String>, Failure> {
        let mut logins = BTreeSet::new();
        // External users get nothing that is granted to the root group.
        for role in cell.roles().into_iter().filter(|role| *role != ROOT_GROUP) {
            let users = match self.externals.entry(role) {
                Entry::Occupied(known) => known.into_mut(),
                Entry::Vacant(unknown) => unknown.insert(externals_with(view, role)?),
            };
            let members = users.iter().filter(|user| cell.has_member(&user.subjects));
            logins.extend(members.map(|user| user.login.clone()));
        }
        Ok(logins.into_iter().collect())
    }
}

fn externals_with(view: &SystemView, role: RecordId) -> Result<Vec<ExternalUser>, Failure> {
    let mut externals = Vec::new();
    for id in view.users_with_role(role, usize::MAX)? {
        if let Some(user) = view.user(id)?.filter(|user| !is_internal(user)) {
            let subjects = Subjects::of(view, &user)?;
            externals.push(ExternalUser { login: user.login, subjects });
        }
    }
    Ok(externals)
}

/// Names a person by login, because people choose their own display names.
fn members_of(view: &SystemView, cell: &Share) -> Result<Vec<String>, Failure> {
    let mut names = Vec::new();
    for role in cell.roles() {
        names.extend(view.role_holder(role)?.map(|holder| match holder {
            RoleHolder::User(user) => user.login,
            other => format!("“{}”", other.label()),
        }));
    }
    names.sort_unstable();
    Ok(names)
}
