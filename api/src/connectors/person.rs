//! Decides on a person's access from their groups, without I/O.

use std::collections::BTreeMap;

use super::settings::ConnectorSettings;
use crate::limits;

/// A person as a provider or a directory describes them.
#[derive(Clone, Default)]
pub(super) struct OutsidePerson {
    /// The id that survives a change of the login. It is empty if the entry has none.
    pub(super) subject: String,
    pub(super) login: String,
    pub(super) display_name: String,
    pub(super) email: String,
    /// The domain that the provider vouches for, or empty.
    pub(super) domain: String,
    /// True if the directory marks the account as disabled or expired.
    pub(super) is_locked: bool,
    /// The attribute that would tell whether the person has left, if the directory withholds it.
    pub(super) withheld: Option<&'static str>,
    pub(super) groups: Vec<OutsideGroup>,
    /// True if groups may be missing, because their scope was not granted or they are hidden.
    pub(super) may_lack_groups: bool,
}

#[derive(Clone)]
pub(super) struct OutsideGroup {
    pub(super) id: String,
    pub(super) name: String,
    /// The distinguished name, or the text of the claim.
    pub(super) full_name: String,
    /// True if the settings use the short name, and another group has it too.
    pub(super) has_namesake: bool,
}

/// The answer to whether a person is in a group that the settings name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Membership {
    No,
    /// The person is in one of several groups with that name, which may be the wrong one.
    Ambiguous,
    Yes,
}

/// A role that a person's groups lead to.
pub(super) struct OutsideRole {
    pub(super) label: String,
    /// The group's full name in lowercase. It is empty for a role that a mapping names.
    pub(super) full_name: String,
    pub(super) membership: Membership,
}

impl OutsidePerson {
    pub(super) fn admission(&self, settings: &ConnectorSettings) -> Membership {
        if self.is_locked || !settings.admits_domain(&self.domain) {
            Membership::No
        } else if settings.allowed_groups.is_empty() {
            Membership::Yes
        } else {
            self.membership(&settings.allowed_groups).max(self.membership(&settings.admin_groups))
        }
    }

    /// Returns the person's roles by their keys. A group's own role has another kind of key than a
    /// named one, so nobody gets an existing role by naming a group after it.
    pub(super) fn roles(&self, settings: &ConnectorSettings) -> BTreeMap<String, OutsideRole> {
        let Some(mappings) = &settings.roles else {
            return self.groups.iter().map(OutsideGroup::own_role).collect();
        };
        let mut roles = BTreeMap::new();
        for mapping in mappings {
            for group in self.groups.iter().filter(|group| group.matches(&mapping.group)) {
                let Some((key, label)) = named_role(&mapping.role) else {
                    roles.extend([group.own_role()]);
                    continue;
                };
                let membership = group.membership(&mapping.group);
                let role = roles.entry(key).or_insert(OutsideRole {
                    label,
                    full_name: String::new(),
                    membership,
                });
                role.membership = role.membership.max(membership);
            }
        }
        roles
    }

    pub(super) fn membership(&self, patterns: &[String]) -> Membership {
        let of_all = |pattern| self.groups.iter().map(move |group| group.membership(pattern));
        patterns.iter().map(String::as_str).flat_map(of_all).max().unwrap_or(Membership::No)
    }
}

impl OutsideGroup {
    /// Returns the key of the role that stands for this group alone, and that role.
    pub(super) fn own_role(&self) -> (String, OutsideRole) {
        let role = OutsideRole {
            label: one_line(&self.name),
            full_name: one_line(&self.full_name.to_lowercase()),
            membership: Membership::Yes,
        };
        (format!("group:{}", self.id), role)
    }

    pub(super) fn matches(&self, pattern: &str) -> bool {
        let folded = |name: &str| name.trim().to_lowercase().replace(", ", ",");
        // A group must not pass for another by having the other's full name as its short one.
        let name = folded(if is_full_name(pattern) { &self.full_name } else { &self.name });
        let pattern = folded(pattern);
        pattern.strip_suffix('*').map_or(name == pattern, |start| name.starts_with(start))
    }

    fn membership(&self, pattern: &str) -> Membership {
        if !self.matches(pattern) {
            Membership::No
        } else if self.has_namesake && is_short_name(pattern) {
            Membership::Ambiguous
        } else {
            Membership::Yes
        }
    }
}

fn is_full_name(pattern: &str) -> bool {
    pattern.contains('=') || pattern.starts_with('/')
}

/// Returns true for a pattern that is meant for one group, but may fit several.
pub(super) fn is_short_name(pattern: &str) -> bool {
    !is_full_name(pattern) && !pattern.trim().ends_with('*')
}

/// Returns the key and the label of the role that a mapping names, if it names one.
pub(super) fn named_role(name: &str) -> Option<(String, String)> {
    let label = one_line(name);
    (!label.is_empty()).then(|| (format!("role:{label}"), label))
}

/// Makes any text fit for a label.
pub(super) fn one_line(text: &str) -> String {
    let text = text.trim().replace(char::is_control, " ");
    text[..text.floor_char_boundary(limits::NAME_BYTES)].to_owned()
}
