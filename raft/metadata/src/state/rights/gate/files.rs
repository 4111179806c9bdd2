//! The rules in groups of the kind `acl`. A rule can only take rights away: either from a grant
//! that names the rule's group, or from the people whom the rule names.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::rule::{Rule, folder_of};
use super::{Asking, Person, Rules};
use crate::state::rights::bits::{ADD, CHANGE, DOWNLOAD, READ, REMOVE};
use crate::state::rights::entry_rules::{may_escape, passes_without_note};
use crate::wire::meta::v1::{
    EntryProperty, EntryRule, EntryTest, PolicyGroupRecord, PolicyRule, RestoredName,
};

/// The actions that rules can name, and the rights that they stand for.
pub(super) const FILE_ACTIONS: [(&str, u32); 5] = [
    ("read", READ | DOWNLOAD),
    ("write", ADD | CHANGE | REMOVE),
    ("download", DOWNLOAD),
    ("upload", ADD),
    ("delete", REMOVE),
];

/// A rule that denies something to this person in this request.
#[derive(Clone, Debug, PartialEq)]
pub struct FileRule {
    /// The rule, as `group/rule`.
    pub name: String,
    /// The folder in and below which it applies, or `None` for everywhere.
    pub folder: Option<EntryId>,
    /// The bits that it takes away.
    pub denied: u32,
    /// If there are any, it applies only to files that pass them all.
    pub tests: Vec<EntryTest>,
}

impl FileRule {
    fn of(rule: &Rule, folder: Option<EntryId>) -> Self {
        let mut denied = bits_of(rule);
        // Deny changes too. Otherwise the user could escape the rule by renaming the file or
        // editing its metadata.
        if !rule.entry_tests.is_empty() && denied & DOWNLOAD != 0 {
            denied |= CHANGE | REMOVE;
        }
        Self { name: rule.name.clone(), folder, denied, tests: rule.entry_tests.clone() }
    }

    /// Returns the form in which Raft groups apply the rule, if it has conditions on files.
    #[must_use]
    pub fn entry_rule(&self) -> Option<EntryRule> {
        (!self.tests.is_empty()).then(|| EntryRule {
            within: self.folder.map_or_else(Bytes::new, |id| Bytes::copy_from_slice(&id.0)),
            denied: self.denied,
            tests: self.tests.clone(),
        })
    }
}

/// The maximum rights that a grant can give, according to the policy group that it names.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GrantLimit {
    /// The rights bits that the policy group allows.
    pub rights: u32,
    /// Further restrictions for certain files, each with its name.
    pub entry_rules: Vec<(String, EntryRule)>,
    /// The group's conditions in words.
    pub conditions: Vec<String>,
}

impl Rules {
    /// Returns the folders that rules name.
    pub(crate) fn folders(&self) -> impl Iterator<Item = EntryId> {
        self.files.iter().flat_map(|rule| rule.folders.iter().copied())
    }

    /// Returns the namespaces of the notes that rules test.
    pub(crate) fn tested_namespaces(&self) -> Vec<String> {
        let tests = self.files.iter().flat_map(|rule| &rule.entry_tests);
        let tests = tests.filter(|test| test.property() == EntryProperty::Note);
        tests.map(|test| test.namespace.clone()).collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Returns the tests that restrict a file without notes, as in "only files tagged public".
    pub(crate) fn opening_tests(&self) -> Vec<EntryTest> {
        let tests = self.files.iter().filter(|rule| !rule.allows).flat_map(|it| &it.entry_tests);
        let tests = tests.filter(|test| test.property() == EntryProperty::Note);
        tests.filter(|test| passes_without_note(test)).cloned().collect()
    }

    /// Returns true if a rule could stop denying one of `rights` when files pass from `owner` to
    /// `heir`. `moves` is true if their paths change, and `is_near` selects the folders that count.
    pub(crate) fn may_lapse(
        &self,
        [owner, heir]: [&Person; 2],
        moves: bool,
        rights: u32,
        is_near: impl Fn(EntryId) -> bool,
    ) -> bool {
        self.files.iter().filter(|rule| !rule.allows).any(|rule| {
            let tests_path = rule.entry_tests.iter().any(|it| it.property() == EntryProperty::Path);
            let spares_heir = rule.names(owner) && !rule.names(heir);
            (spares_heir || (moves && tests_path))
                && FileRule::of(rule, None).denied & rights != 0
                && (rule.covers("acl") || rule.folders.iter().any(|folder| is_near(*folder)))
        })
    }

    /// Returns the groups with a rule that denies something to `heir`, but not to `owner`.
    pub(crate) fn bind_only(&self, heir: &Person, owner: &Person) -> BTreeSet<String> {
        let bans = self.files.iter().filter(|it| !it.allows && it.names(heir) && !it.names(owner));
        bans.map(|rule| rule.group.clone()).collect()
    }

    /// Returns true if a group has a rule that allows something through a grant of `person`, or
    /// with `None` through a grant of anybody.
    #[must_use]
    pub fn allow_on_grant(&self, group: &str, person: Option<&Person>) -> bool {
        let mut rules = self.files.iter().filter(|it| it.allows && it.group == group);
        rules.any(|it| {
            it.covers("acl") && (it.names_grants || person.is_none_or(|who| it.names(who)))
        })
    }

    /// Returns true if the group that a grant names has a rule for only one of two people.
    pub(crate) fn tell_apart(&self, group: &str, one: &Person, other: &Person) -> bool {
        let mut rules = self.files.iter().filter(|rule| rule.group == group && !rule.names_grants);
        rules.any(|rule| rule.names(one) != rule.names(other))
    }

    /// Returns true if a rule has a condition on the paths of files.
    pub(crate) fn test_paths(&self) -> bool {
        let mut tests = self.files.iter().flat_map(|rule| &rule.entry_tests);
        tests.any(|test| test.property() == EntryProperty::Path)
    }

    /// Returns true if a rule against reading covers an entry's last name, but not its next.
    pub(crate) fn lapse_with(&self, names: &[RestoredName]) -> bool {
        let mut bans = self.files.iter().filter(|it| !it.allows && bits_of(it) & DOWNLOAD != 0);
        bans.any(|rule| may_escape(&rule.entry_tests, names))
    }

    /// Returns true if a rule on files has a condition on cookies.
    #[must_use]
    pub fn need_cookies_for_files(&self) -> bool {
        self.files.iter().any(|rule| rule.tests_cookies)
    }

    /// Returns true if any rule denies access to files to people whom it names.
    #[must_use]
    pub fn has_file_rules(&self) -> bool {
        self.has_file_rules
    }

    /// Returns the file rules that hold for a request.
    #[must_use]
    pub fn file_rules(&self, asking: &Asking<'_>) -> Vec<FileRule> {
        let applies =
            |rule: &&Rule| !rule.allows && rule.names(asking.person) && rule.holds(asking.facts);
        let mut found = Vec::new();
        for rule in self.files.iter().filter(applies) {
            if rule.covers("acl") {
                found.push(FileRule::of(rule, None));
            } else {
                found.extend(rule.folders.iter().map(|folder| FileRule::of(rule, Some(*folder))));
            }
        }
        found
    }

    /// Evaluates the group that a grant names. A group that does not exist allows nothing.
    #[must_use]
    pub fn on_grant(&self, group: &str, asking: &Asking<'_>) -> GrantLimit {
        let applies = |rule: &&Rule| {
            rule.group == group
                && rule.covers("acl")
                && (rule.names_grants || rule.names(asking.person))
        };
        let (mut limit, mut denied) = (GrantLimit::default(), 0);
        for rule in self.files.iter().filter(applies) {
            if !rule.wording.is_empty() {
                let effect = if rule.allows { "only if" } else { "restricted if" };
                limit.conditions.push(format!("{effect} {}", rule.wording));
            }
            if !rule.holds(asking.facts) {
                continue;
            }
            if rule.allows {
                limit.rights |= bits_of(rule);
            } else if let Some(entry_rule) = FileRule::of(rule, None).entry_rule() {
                limit.entry_rules.push((rule.name.clone(), entry_rule));
            } else {
                denied |= bits_of(rule);
            }
        }
        // A rule that allows counts only for the addresses for which it holds.
        if let Some(facts) = asking.facts.filter(|it| !it.request.forwarded_for.is_empty()) {
            for address in facts.addresses() {
                let rules = self.files.iter().filter(applies);
                let allowing = rules.filter(|it| it.allows && it.holds_from(facts, address));
                limit.rights &= allowing.fold(0, |all, rule| all | bits_of(rule));
            }
        }
        limit.rights &= !denied;
        limit
    }
}

/// Returns the entries that a rule names, if it forbids reading or downloading them.
#[must_use]
pub fn entries_hidden_by(group: &PolicyGroupRecord, rule: &PolicyRule) -> Vec<EntryId> {
    if rule.allow || !rule.resources.iter().any(|resource| folder_of(resource).is_some()) {
        return Vec::new();
    }
    let hiding = Rule::compile(group, rule).filter(|rule| bits_of(rule) & DOWNLOAD != 0);
    hiding.map(|rule| rule.folders).unwrap_or_default()
}

pub(super) fn bits_of(rule: &Rule) -> u32 {
    let named = FILE_ACTIONS.iter().filter(|(action, _)| rule.has_action(action));
    named.fold(0, |all, (_, bits)| all | bits)
}
