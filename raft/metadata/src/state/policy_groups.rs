//! Reads and checks the records of security policies. Their rules are evaluated elsewhere, and
//! never by a command.
//!
//! The default groups are part of the code. A stored group replaces the default group that has the
//! same uuid.

mod defaults;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use prost::Message;

use crate::keys::{PolicyGroupKey, TrailingName};
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::{PolicyGroupRecord, ResourceGroup};

pub(crate) static DEFAULTS: LazyLock<Vec<PolicyGroupRecord>> = LazyLock::new(defaults::groups);

/// The reason why a policy group cannot be stored, worded for its author.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{why}")]
pub struct InvalidRule {
    why: String,
}

impl InvalidRule {
    pub(crate) fn new(why: impl Into<String>) -> Self {
        Self { why: why.into() }
    }

    /// Names the rule or condition that is at fault.
    pub(crate) fn at(self, place: &str) -> Self {
        Self::new(format!("{place}: {}", self.why))
    }
}

impl SystemView {
    /// Looks up a stored or default policy group.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn policy_group(&self, uuid: &str) -> Result<Option<PolicyGroupRecord>, StateError> {
        find(self.state(), uuid)
    }

    /// Returns all policy groups in force, ordered by uuid.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn policy_groups(&self) -> Result<Vec<PolicyGroupRecord>, StateError> {
        all(self.state())
    }
}

/// Returns true if a default group has this uuid.
#[must_use]
pub fn is_default(uuid: &str) -> bool {
    DEFAULTS.iter().any(|group| group.uuid == uuid)
}

/// Returns true if there is a group with this uuid that a grant can name.
pub(crate) fn exists(state: &dyn ReadState, uuid: &str) -> Result<bool, StateError> {
    Ok(find(state, uuid)?.is_some_and(|group| group.group() == ResourceGroup::Acl))
}

pub(crate) fn find(
    state: &dyn ReadState,
    uuid: &str,
) -> Result<Option<PolicyGroupRecord>, StateError> {
    let stored = read::get(state, &PolicyGroupKey { uuid: TrailingName(uuid.to_owned()) })?;
    Ok(stored.or_else(|| default_named(uuid)))
}

pub(crate) fn default_named(uuid: &str) -> Option<PolicyGroupRecord> {
    DEFAULTS.iter().find(|group| group.uuid == uuid).cloned()
}

pub(crate) fn all(state: &dyn ReadState) -> Result<Vec<PolicyGroupRecord>, StateError> {
    let mut groups = DEFAULTS.clone();
    for row in read::rows::<PolicyGroupKey>(state, &[], Direction::Forward) {
        let (_, stored) = row?;
        groups.retain(|group| group.uuid != stored.uuid);
        groups.push(stored);
    }
    groups.sort_by(|one, other| one.uuid.cmp(&other.uuid));
    Ok(groups)
}

/// Checks the names and sizes in a group, but not the meaning of its rules.
pub(crate) fn check_form(group: &PolicyGroupRecord) -> Result<(), InvalidRule> {
    check_id(&group.uuid)?;
    if group.group() == ResourceGroup::Unspecified {
        return Err(InvalidRule::new("the resource group must be rest, acl or oidc"));
    }
    at_most(group.name.len(), limits::NAME_BYTES_MAX, "bytes in a name")?;
    at_most(group.rules.len(), limits::POLICY_RULES_MAX, "rules in a group")?;
    at_most(group.encoded_len(), limits::POLICY_GROUP_BYTES_MAX, "bytes in a group")?;
    let mut ids = BTreeSet::new();
    for rule in &group.rules {
        check_id(&rule.id)?;
        if !ids.insert(&rule.id) {
            return Err(InvalidRule::new(format!("two rules have the id {}", rule.id)));
        }
        at_most(rule.conditions.len(), limits::POLICY_CONDITIONS_MAX, "conditions in a rule")?;
        for list in [&rule.subjects, &rule.resources, &rule.actions] {
            if list.is_empty() {
                let why = "a rule needs a subject, a resource and an action";
                return Err(InvalidRule::new(why).at(&rule.id));
            }
            at_most(list.len(), limits::POLICY_LIST_MAX, "subjects, resources or actions")?;
        }
    }
    Ok(())
}

fn check_id(id: &str) -> Result<(), InvalidRule> {
    at_most(id.len(), limits::NAME_BYTES_MAX, "bytes in an id")?;
    let is_plain = id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if id.is_empty() || !is_plain {
        let why = format!("the id {id:?} must consist of letters, digits, dashes and underscores");
        return Err(InvalidRule::new(why));
    }
    Ok(())
}

pub(crate) fn at_most(count: usize, count_max: usize, what: &str) -> Result<(), InvalidRule> {
    if count > count_max {
        return Err(InvalidRule::new(format!("at most {count_max} {what} are allowed")));
    }
    Ok(())
}
