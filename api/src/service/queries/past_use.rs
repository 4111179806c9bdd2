//! Tells which queries can show the past that an entry had in another place.
//!
//! Most queries that could do so show only the present. They are first asked without the caller's
//! other workspaces, and repeated only if their answer has an older version or a deleted entry.

use skep_metadata::wire::meta::v1::{Answer, answer, query};

use crate::service::paths::place::{Place, RECYCLE_BIN};

/// The way in which a query can show such a past.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum PastUse {
    Certain,
    /// It names a version, which may be the current one.
    Version,
    /// It may find the members of recycle bins.
    Bins,
}

impl PastUse {
    pub(super) fn of(what: &query::What, place: &Place) -> Self {
        match what {
            _ if place.depth_in_inner_bin().is_some() => Self::Certain,
            query::What::Versions(_) | query::What::Periods(_) => Self::Certain,
            query::What::Content(it) if !it.version.is_empty() && it.at == 0 && !it.was_listed => {
                Self::Version
            }
            _ => Self::Bins,
        }
    }

    /// Returns true if an answer may depend on the former places of an entry.
    pub(super) fn is_in(self, answer: &Answer, place: &Place) -> bool {
        let is_deleted =
            |names: &[String]| names.iter().rev().skip(1).any(|name| name.starts_with(RECYCLE_BIN));
        // The workspace's own bin moves only with its root.
        let own = usize::from(place.is_workspace_root());
        let is_in_inner_bin = |names: &[String]| is_deleted(names.get(own..).unwrap_or_default());
        match &answer.what {
            Some(answer::What::Content(found)) if self == Self::Version => {
                found.version.as_ref().map(|it| &it.version)
                    != found.entry.as_ref().map(|it| &it.version)
            }
            Some(answer::What::Absence(it)) => self == Self::Version && it.unavailable_version,
            Some(answer::What::Walk(page)) => {
                page.entries.iter().any(|it| is_in_inner_bin(&it.names))
            }
            Some(answer::What::Changes(page)) => {
                let mut paths = page.changes.iter().flat_map(|it| [&it.path, &it.path_was]);
                paths.any(|names| is_in_inner_bin(names))
            }
            Some(answer::What::Keys(page)) => {
                page.keys.iter().any(|it| it.key.contains(RECYCLE_BIN))
            }
            Some(answer::What::Locate(found)) => is_deleted(&found.names),
            Some(answer::What::LocateMany(all)) => all.found.iter().any(|it| is_deleted(&it.names)),
            Some(answer::What::Meta(page)) => page.found.iter().any(|it| is_deleted(&it.names)),
            _ => false,
        }
    }
}
