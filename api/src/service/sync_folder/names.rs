//! Shares out the names at the top of a sync folder between workspaces and the home's entries.
//!
//! Invariant: no name that is given here equals any other at the top, even if case is ignored.

use std::collections::BTreeSet;

use skep_metadata::state::limits::DESKTOP_WORKSPACES_MAX;
use skep_metadata::state::name::{composed, folded_login as folded};
use skep_metadata::wire::meta::v1::{DesktopWorkspace, RenamedEntry, SyncLayout, WorkspaceRecord};

use crate::service::paths::instant;

/// The length to which a name is cut before it gets a number.
const NUMBERED_BYTES: usize = 240;
/// The length of a stem. Cutting a name never reaches it.
const STEM_CHARACTERS: usize = 16;

/// The meaning of a name at the top.
#[derive(Debug, PartialEq)]
pub(super) enum Holder<'a> {
    /// `instant` is empty, or `@` and a time.
    Workspace { workspace: &'a DesktopWorkspace, instant: &'a str },
    /// The home's entry with this name, which need not exist.
    Entry(&'a str),
    /// The name is too much like one that was given.
    Nobody,
}

/// A layout with an index of its names.
#[derive(Debug)]
pub(super) struct TopNames {
    layout: SyncLayout,
    /// The folded names of the workspaces and of the renamed entries.
    given: BTreeSet<String>,
}

impl TopNames {
    pub(super) fn new(layout: SyncLayout) -> Self {
        let of_entries = layout.entries.iter().map(|it| folded(&it.shown));
        let given = layout.workspaces.iter().map(|it| folded(&it.name)).chain(of_entries).collect();
        Self { layout, given }
    }

    pub(super) fn layout(&self) -> &SyncLayout {
        &self.layout
    }

    pub(super) fn holder<'a>(&'a self, name: &'a str) -> Holder<'a> {
        let SyncLayout { workspaces, entries, .. } = &self.layout;
        for (plain, instant) in [(name, ""), split_instant(name)] {
            if let Some(workspace) = workspaces.iter().find(|it| is_same(&it.name, plain)) {
                return Holder::Workspace { workspace, instant };
            }
        }
        if let Some(entry) = entries.iter().find(|it| is_same(&it.shown, name)) {
            return Holder::Entry(&entry.stored);
        }
        if self.is_given(name) || entries.iter().any(|it| is_same(&it.stored, name)) {
            return Holder::Nobody;
        }
        Holder::Entry(name)
    }

    /// Returns the name of a home's entry, or `None` if it needs another and has none yet.
    pub(super) fn of_entry<'a>(&'a self, stored: &'a str) -> Option<&'a str> {
        match self.layout.entries.iter().find(|it| it.stored == stored) {
            Some(entry) => Some(entry.shown.as_str()),
            None => (!self.is_given(stored)).then_some(stored),
        }
    }

    /// Returns the name for a slug, which may end with an instant.
    pub(super) fn of_slug(&self, slug: &str) -> Option<String> {
        [(slug, ""), split_instant(slug)].into_iter().find_map(|(plain, instant)| {
            let mut present = self.layout.workspaces.iter().filter(|it| it.missing_since == 0);
            present.find(|it| it.slug == plain).map(|it| format!("{}{instant}", it.name))
        })
    }

    /// Names new workspaces, and then the entries whose names are taken. `entries` must include
    /// all of the home's that share a [`stem`] with a slug or with a name in the layout.
    pub(super) fn extended(
        mut layout: SyncLayout,
        newcomers: &[WorkspaceRecord],
        entries: &BTreeSet<String>,
    ) -> SyncLayout {
        layout.entries.retain(|it| entries.contains(&it.stored));
        let mut names = Self::new(layout);
        let in_home: BTreeSet<String> = entries.iter().map(|name| folded(name)).collect();
        for workspace in newcomers {
            let name = names.give(&workspace.slug, &in_home);
            names.layout.workspaces.push(named(workspace, name));
        }
        for stored in entries {
            let has_room = names.layout.entries.len() < DESKTOP_WORKSPACES_MAX;
            if has_room && names.of_entry(stored).is_none() {
                let shown = names.give(stored, &in_home);
                names.layout.entries.push(RenamedEntry { stored: stored.clone(), shown });
            }
        }
        names.layout
    }

    fn give(&mut self, wanted: &str, in_home: &BTreeSet<String>) -> String {
        let start = &wanted[..wanted.floor_char_boundary(NUMBERED_BYTES)];
        let mut name = wanted.to_owned();
        let mut number = 1_u64;
        while self.is_given(&name) || in_home.contains(&folded(&name)) {
            number += 1;
            name = format!("{start} ({number})");
        }
        self.given.insert(folded(&name));
        name
    }

    fn is_given(&self, name: &str) -> bool {
        let (plain, instant) = split_instant(name);
        self.given.contains(&folded(name))
            || (!instant.is_empty() && self.given.contains(&folded(plain)))
    }
}

pub(super) fn named(workspace: &WorkspaceRecord, name: String) -> DesktopWorkspace {
    let id = workspace.id.clone();
    DesktopWorkspace { id, slug: workspace.slug.clone(), name, ..DesktopWorkspace::default() }
}

/// Returns the start that a name shares with all those that it could compete with.
pub(super) fn stem(name: &str) -> String {
    folded(name).chars().take_while(|it| !matches!(it, ' ' | '@')).take(STEM_CHARACTERS).collect()
}

/// Splits `name@time` before the `@`. The second part of any other name is empty.
pub(super) fn split_instant(name: &str) -> (&str, &str) {
    let at = name.rfind('@').filter(|at| instant::parse(&name[at + 1..]).is_ok());
    name.split_at(at.unwrap_or(name.len()))
}

pub(super) fn is_same(one: &str, other: &str) -> bool {
    composed(one) == composed(other)
}
