//! Decides on a person's access from their groups, without I/O.

use std::collections::BTreeMap;

use super::settings::ConnectorSettings;
use crate::limits;

/// A person as a provider or a directory describes them.
#[derive(Clone, Default)]
pub(super) struct OutsidePerson {
    /// The id that survives a change of the login.
    pub(super) subject: String,
    pub(super) login: String,
    pub(super) display_name: String,
    pub(super) email: String,
    /// The domain that the provider vouches for, or empty.
    pub(super) domain: String,
    /// True if the directory marks the account as disabled or expired.
    pub(super) is_locked: bool,
    pub(super) groups: Vec<OutsideGroup>,
}

#[derive(Clone)]
pub(super) struct OutsideGroup {
    pub(super) id: String,
    pub(super) name: String,
    /// The distinguished name, or the text of the claim.
    pub(super) full_name: String,
}

impl OutsidePerson {
    pub(super) fn is_admitted(&self, settings: &ConnectorSettings) -> bool {
        let (groups, domains) = (&settings.allowed_groups, &settings.allowed_domains);
        let is_of_domain = !self.domain.is_empty()
            && domains.iter().any(|domain| domain.eq_ignore_ascii_case(&self.domain));
        !self.is_locked
            && (groups.is_empty() || self.is_in(groups) || self.is_in(&settings.admin_groups))
            && (domains.is_empty() || is_of_domain)
    }

    /// Returns `None` if the connector does not decide who is an administrator.
    pub(super) fn is_admin(&self, settings: &ConnectorSettings) -> Option<bool> {
        (!settings.admin_groups.is_empty()).then(|| self.is_in(&settings.admin_groups))
    }

    /// Returns the labels of the person's roles by their keys. A group's own role has another kind
    /// of key than a named one, so nobody gets an existing role by naming a group after it.
    pub(super) fn roles(&self, settings: &ConnectorSettings) -> BTreeMap<String, String> {
        let own = |group: &OutsideGroup| (format!("group:{}", group.id), one_line(&group.name));
        let Some(mappings) = &settings.roles else { return self.groups.iter().map(own).collect() };
        let mut roles = BTreeMap::new();
        for mapping in mappings {
            let groups = self.groups.iter().filter(|group| group.matches(&mapping.group));
            roles.extend(groups.map(|it| named_role(&mapping.role).unwrap_or_else(|| own(it))));
        }
        roles
    }

    pub(super) fn is_in(&self, patterns: &[String]) -> bool {
        patterns.iter().any(|pattern| self.groups.iter().any(|group| group.matches(pattern)))
    }
}

impl OutsideGroup {
    fn matches(&self, pattern: &str) -> bool {
        let folded = |name: &str| name.trim().to_lowercase().replace(", ", ",");
        // A group must not pass for another by having the other's full name as its short one.
        let is_full = pattern.contains('=') || pattern.starts_with('/');
        let name = folded(if is_full { &self.full_name } else { &self.name });
        let pattern = folded(pattern);
        pattern.strip_suffix('*').map_or(name == pattern, |start| name.starts_with(start))
    }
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
