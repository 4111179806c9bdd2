//! Detects workspaces that expose the same files, so that a right in one workspace would bypass the
//! protection of the other.
//!
//! Only workspaces created by administrators are compared, because a cell shares another
//! workspace's files on purpose. The check uses the ancestors that a root had when it became a
//! root, even if it has moved since. A root cannot be moved into a workspace that does not already
//! contain it, and the gateway checks that a new root contains no root that has moved.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::EntryId;

use crate::wire::meta::v1::{WorkspaceRecord, WorkspaceRoot, WorkspaceScope};

/// A pair of workspaces where one contains files of the other.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Overlap {
    /// The slug of the enclosing workspace.
    pub outer: String,
    /// The slug of the enclosed workspace.
    pub inner: String,
}

/// Finds all overlaps, sorted by slug.
#[must_use]
pub fn overlaps(workspaces: &[WorkspaceRecord]) -> Vec<Overlap> {
    let mut by_root: BTreeMap<(u64, &[u8]), Vec<&str>> = BTreeMap::new();
    for workspace in workspaces.iter().filter(|workspace| is_compared(workspace)) {
        for root in &workspace.roots {
            by_root.entry((root.datasource, &root.entry)).or_default().push(&workspace.slug);
        }
    }
    let mut found = BTreeSet::new();
    for workspace in workspaces.iter().filter(|workspace| is_compared(workspace)) {
        for root in &workspace.roots {
            for folder in folders(root) {
                let others = by_root.get(&(root.datasource, folder)).into_iter().flatten();
                for other in others.filter(|other| **other != workspace.slug) {
                    let (mut outer, mut inner) = ((*other).to_owned(), workspace.slug.clone());
                    if folder == root.entry.as_ref() && inner < outer {
                        // Workspaces with the same root find each other. Order the pair so that it
                        // is reported once.
                        std::mem::swap(&mut outer, &mut inner);
                    }
                    found.insert(Overlap { outer, inner });
                }
            }
        }
    }
    found.into_iter().collect()
}

/// Returns true if two workspaces have files in common.
pub(crate) fn do_overlap(one: &WorkspaceRecord, other: &WorkspaceRecord) -> bool {
    is_compared(one)
        && is_compared(other)
        && one.roots.iter().any(|root| {
            other.roots.iter().any(|beside| is_inside(root, beside) || is_inside(beside, root))
        })
}

fn is_inside(root: &WorkspaceRoot, outer: &WorkspaceRoot) -> bool {
    root.datasource == outer.datasource
        && folders(root).any(|folder| folder == outer.entry.as_ref())
}

/// Returns the ids of a root and its ancestors, always including the datasource's root.
fn folders(root: &WorkspaceRoot) -> impl Iterator<Item = &[u8]> {
    let top =
        (root.entry.as_ref() != EntryId::ROOT.0.as_slice()).then_some(EntryId::ROOT.0.as_slice());
    let above =
        root.above.iter().map(AsRef::as_ref).filter(|folder| *folder != EntryId::ROOT.0.as_slice());
    std::iter::once(root.entry.as_ref()).chain(above).chain(top)
}

fn is_compared(workspace: &WorkspaceRecord) -> bool {
    workspace.scope() == WorkspaceScope::Admin
}

#[cfg(test)]
mod tests {
    use super::{Overlap, do_overlap, overlaps};
    use crate::wire::meta::v1::{WorkspaceRecord, WorkspaceRoot, WorkspaceScope};

    fn id(number: u8) -> bytes::Bytes {
        vec![number; 16].into()
    }

    /// Builds a workspace whose root is the last folder of the path `folders`. Folder 0 is the
    /// datasource's root.
    fn workspace(slug: &str, datasource: u64, folders: &[u8]) -> WorkspaceRecord {
        let (entry, above) = folders.split_last().expect("a root");
        let above = above.iter().map(|folder| id(*folder)).collect();
        let root =
            WorkspaceRoot { datasource, entry: id(*entry), above, ..WorkspaceRoot::default() };
        WorkspaceRecord {
            slug: slug.to_owned(),
            scope: WorkspaceScope::Admin.into(),
            roots: vec![root],
            ..WorkspaceRecord::default()
        }
    }

    #[test]
    fn equal_and_nested_roots_overlap() {
        let all = [
            workspace("whole", 1, &[0]),
            workspace("a", 1, &[0, 1]),
            workspace("deep", 1, &[0, 1, 2]),
            workspace("b", 1, &[0, 3]),
            workspace("again", 1, &[0, 3]),
            workspace("elsewhere", 2, &[0, 1]),
            WorkspaceRecord { scope: WorkspaceScope::Room.into(), ..workspace("cell", 1, &[0, 1]) },
        ];
        let pair =
            |outer: &str, inner: &str| Overlap { outer: outer.to_owned(), inner: inner.to_owned() };
        let expected = [
            pair("a", "deep"),
            pair("again", "b"),
            pair("whole", "a"),
            pair("whole", "again"),
            pair("whole", "b"),
            pair("whole", "deep"),
        ];
        assert_eq!(overlaps(&all), expected);
        for one in &all {
            for other in all.iter().filter(|other| other.slug != one.slug) {
                let is_listed = expected.contains(&pair(&one.slug, &other.slug))
                    || expected.contains(&pair(&other.slug, &one.slug));
                assert_eq!(do_overlap(one, other), is_listed, "{} and {}", one.slug, other.slug);
            }
        }
    }
}
