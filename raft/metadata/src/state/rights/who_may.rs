//! Finds everyone who has a right on an entry.
//!
//! Invariant: the users and links listed are exactly those that a decision would allow. The
//! candidates are found through the workspaces that have a root above the entry, because there is
//! no other way to access it. The full decision is then run for each candidate.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_placement::ids::{EntryId, RecordId};

use super::layers::Evaluation;
use super::{Principal, Question, ROOT_GROUP, bits, public_bucket};
use crate::state::{limits, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{LocateAnswer, WorkspaceRecord, WorkspaceScope};

/// The holders of a right.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holders {
    /// One line per holder.
    pub lines: Vec<HolderLine>,
    /// True if there were too many users to examine. Some lines then name the roles that were
    /// granted the right, although some of their members may not have it.
    pub groups_only: bool,
}

/// One holder of a right.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HolderLine {
    /// The user, role or link.
    pub holder: Holder,
    /// The workspaces through which it has the right.
    pub through: Vec<RecordId>,
    /// The conditions on requests, in words. Empty if one of the workspaces gives the right
    /// unconditionally.
    pub conditions: Vec<String>,
}

/// Someone who can have a right.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Holder {
    /// A user.
    User(RecordId),
    /// The members of a user group, role or team.
    Role(RecordId),
    /// Anyone who has a public link.
    Link(RecordId),
}

/// Lists the holders of a right. Conditions on requests are assumed to have the result that gives
/// more access. Rules on the properties of files count if `found` is the target with its notes.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn who_may(
    view: &SystemView,
    now_micros: u64,
    question: &Question<'_>,
    found: Option<&LocateAnswer>,
) -> Result<Holders, StateError> {
    let whole = view.whole_of(question.target.datasource)?;
    let mut ways = BTreeSet::from_iter(view.workspaces_at(whole, EntryId::ROOT)?);
    for entry in &question.target.chain {
        ways.extend(view.workspaces_at(question.target.datasource, *entry)?);
    }
    let rules = question.rules(view)?;
    let mut room = limits::HOLDERS_EXAMINED_MAX;
    let mut lines = BTreeMap::new();
    for id in &ways {
        let workspace = &view.workspace(*id)?.unwrap_or_default();
        for holder in candidates(view, workspace, question, &mut room)? {
            let principal = &match holder {
                Holder::Link(link) => Principal::Visitor(link),
                Holder::User(user) => match view.user(user)? {
                    Some(user) if !user.disabled => Principal::User(user.into()),
                    Some(_) | None => continue,
                },
                Holder::Role(_) => {
                    add_way(&mut lines, holder, *id, Vec::new());
                    continue;
                }
            };
            let (rules, scopes, facts) = (Arc::clone(&rules), &[], None);
            let evaluation =
                Evaluation { view, principal, scopes, facts, now_micros, rules, explains: false };
            let (rights, conditions) = evaluation.rights_on(workspace, question.target, found)?;
            if rights & question.needs == question.needs {
                add_way(&mut lines, holder, *id, conditions);
            }
        }
    }
    let groups_only = lines.keys().any(|holder| matches!(holder, Holder::Role(_)));
    Ok(Holders { lines: lines.into_values().collect(), groups_only })
}

fn add_way(
    lines: &mut BTreeMap<Holder, HolderLine>,
    holder: Holder,
    workspace: RecordId,
    conditions: Vec<String>,
) {
    let empty = || HolderLine { holder, through: Vec::new(), conditions: Vec::new() };
    let line = lines.entry(holder).or_insert_with(empty);
    if conditions.is_empty() {
        line.conditions.clear();
    } else if line.through.is_empty() || !line.conditions.is_empty() {
        line.conditions.extend(conditions);
        line.conditions.sort();
        line.conditions.dedup();
    }
    line.through.push(workspace);
}

/// Returns everyone who might have the right through a workspace. A role with more members than
/// there is `room` for is returned as a whole.
fn candidates(
    view: &SystemView,
    workspace: &WorkspaceRecord,
    question: &Question<'_>,
    room: &mut usize,
) -> Result<BTreeSet<Holder>, StateError> {
    let id = read::stored_id(&workspace.id, "a workspace id")?;
    if workspace.scope() == WorkspaceScope::Link {
        return Ok(BTreeSet::from([Holder::Link(id)]));
    }
    if workspace.roots.iter().all(|root| root.folder_per_user) {
        let whole = view.whole_of(question.target.datasource)?;
        let homes = workspace.roots.iter().filter_map(|root| question.target.home_in(root, whole));
        return Ok(homes.map(Holder::User).collect());
    }
    let mut roles = BTreeSet::from_iter(RecordId::try_from(workspace.owner.as_ref()).ok());
    if bits::of_permission(workspace.default_permission()) & question.needs != 0 {
        roles.insert(ROOT_GROUP);
    }
    for grant in view.grants_on(id)? {
        if bits::anywhere(&grant) & question.needs != 0 {
            roles.insert(read::stored_id(&grant.user, "a role id")?);
        }
    }
    let mut found = BTreeSet::new();
    found.extend(public_bucket::names(workspace, question.target).then_some(Holder::Link(id)));
    for role in roles {
        let users = view.users_with_role(role, *room + 1)?;
        if users.len() > *room {
            found.insert(Holder::Role(role));
        } else {
            found.extend(users.iter().copied().map(Holder::User));
        }
        *room = room.saturating_sub(users.len());
    }
    Ok(found)
}
