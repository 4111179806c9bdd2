//! Follows nested groups upwards from users.
//!
//! The server is asked for the groups of each member. Reading the members of each group instead
//! would need the server's rules for comparing names, and Active Directory cuts long lists short.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::try_join_all;

use super::{LdapDirectory, LdapEntry};
use crate::connectors::error::ConnectorError;
use crate::connectors::person::OutsideGroup;
use crate::limits::{DIRECTORY_ENTRIES, DIRECTORY_REQUESTS};

/// The groups above some users. All keys are distinguished names.
#[derive(Default)]
pub(super) struct Memberships {
    groups: BTreeMap<String, OutsideGroup>,
    parents: BTreeMap<String, Vec<String>>,
    /// The groups that a member names but that the search did not find. The value is true if such a
    /// group hides its members, and false if it merely does not count.
    unfound: BTreeMap<String, bool>,
    /// The members of the groups that hide them.
    in_hidden_group: BTreeSet<String>,
}

impl Memberships {
    pub(super) async fn read(
        directory: &LdapDirectory,
        users: &[LdapEntry],
    ) -> Result<Self, ConnectorError> {
        let mut all = Self::default();
        if directory.schema.uses_groups {
            let mut new = all.add_parents(directory, users).await?;
            while !new.is_empty() {
                new = all.add_parents(directory, &new).await?;
            }
            for name in namesakes(directory).await?.keys() {
                all.groups.values_mut().for_each(|it| it.has_namesake |= it.matches(name));
            }
        }
        Ok(all)
    }

    /// Returns each group above a member once, even if groups contain each other.
    pub(super) fn of(&self, member: &str) -> Vec<OutsideGroup> {
        let (mut seen, mut open) = (BTreeSet::new(), vec![member]);
        while let Some(member) = open.pop() {
            let parents = self.parents.get(member).into_iter().flatten().map(String::as_str);
            open.extend(parents.filter(|parent| seen.insert(*parent)));
        }
        seen.into_iter().filter_map(|dn| self.groups.get(dn).cloned()).collect()
    }

    /// Returns true if a user, or one of their groups, is in a group that hides its members.
    pub(super) fn are_hidden_above(&self, user: &str, groups: &[OutsideGroup]) -> bool {
        self.in_hidden_group.contains(user)
            || groups.iter().any(|group| self.in_hidden_group.contains(&group.full_name))
    }

    /// Compares the groups that were found for a member with those that its own entry names.
    async fn note_hidden(
        &mut self,
        directory: &LdapDirectory,
        member: &LdapEntry,
        found: &[LdapEntry],
    ) -> Result<(), ConnectorError> {
        let mut named = directory.schema.groups_named_by(member);
        named.retain(|dn| !found.iter().any(|group| group.dn.eq_ignore_ascii_case(dn)));
        let mut new = named.clone();
        new.retain(|dn| !self.unfound.contains_key(*dn));
        for batch in new.chunks(DIRECTORY_REQUESTS) {
            let mut checks = Vec::new();
            for dn in batch {
                directory.keep(size_of::<String>() + dn.len())?;
                checks.push(directory.hides(dn, member));
            }
            let answers = try_join_all(checks).await?;
            for (dn, hides) in batch.iter().zip(answers) {
                self.unfound.insert((*dn).to_owned(), hides);
            }
        }
        if named.iter().any(|dn| self.unfound.get(*dn) == Some(&true)) {
            self.in_hidden_group.insert(member.dn.clone());
        }
        Ok(())
    }

    /// Notes the direct groups of these members, and returns those that were not known before.
    async fn add_parents(
        &mut self,
        directory: &LdapDirectory,
        members: &[LdapEntry],
    ) -> Result<Vec<LdapEntry>, ConnectorError> {
        let (schema, mut new) = (&directory.schema, Vec::new());
        for batch in members.chunks(DIRECTORY_REQUESTS) {
            let mut searches = Vec::new();
            for member in batch {
                let (filter, wanted) = (schema.groups_of(member), schema.group_attributes());
                searches.push(directory.search(&schema.group_base, filter, wanted));
            }
            let answers = try_join_all(searches).await?;
            for (member, groups) in batch.iter().zip(answers) {
                self.note_hidden(directory, member, &groups).await?;
                for group in groups {
                    directory.keep(size_of::<String>() + group.dn.len())?;
                    self.parents.entry(member.dn.clone()).or_default().push(group.dn.clone());
                    if self.groups.insert(group.dn.clone(), schema.group(&group)).is_none() {
                        directory.keep(group.size_bytes())?;
                        new.push(group);
                    }
                }
            }
            if self.groups.len() > DIRECTORY_ENTRIES {
                return Err(ConnectorError::TooManyEntries);
            }
        }
        Ok(new)
    }
}

/// Returns the size of a group in memory.
pub(super) fn size_bytes(group: &OutsideGroup) -> usize {
    size_of::<OutsideGroup>() + group.id.len() + group.name.len() + group.full_name.len()
}

/// Returns the short names in the settings that several groups have, with those groups' full names.
pub(super) async fn namesakes(
    directory: &LdapDirectory,
) -> Result<BTreeMap<String, Vec<String>>, ConnectorError> {
    let schema = &directory.schema;
    let mut namesakes = BTreeMap::new();
    for batch in schema.short_group_names.chunks(DIRECTORY_REQUESTS) {
        let mut searches = Vec::new();
        for name in batch {
            let filter = schema.groups_named(name);
            searches.push(directory.search(&schema.group_base, filter, schema.group_attributes()));
        }
        for (name, mut groups) in batch.iter().zip(try_join_all(searches).await?) {
            groups.retain(|group| schema.group(group).matches(name));
            if groups.len() > 1 {
                directory.keep(groups.iter().map(LdapEntry::size_bytes).sum())?;
                namesakes.insert(name.clone(), groups.into_iter().map(|group| group.dn).collect());
            }
        }
    }
    Ok(namesakes)
}
