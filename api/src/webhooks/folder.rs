//! Narrows a workspace's feed to one folder, without I/O.
//!
//! A hook follows a path, not an entry. An entry could be moved to where its user has no rights.
//! Recycle bins count as outside, so that a deletion is reported as one.

use std::collections::BTreeSet;

use skep_metadata::state::name::composed;

use super::message::{WebhookChange, WebhookChangeKind};
use crate::service::history::feed::{FeedEvent, FeedEventKind};
use crate::service::paths::instant;
use crate::service::paths::place::{Place, RECYCLE_BIN};

/// A hook's folder, and the kinds of change that it sends.
#[derive(Debug)]
pub(super) struct WatchedFolder {
    /// The composed path.
    path: String,
    /// The composed paths of the recycle bins in the folder, such as those of cells.
    pub(super) bins: BTreeSet<String>,
    kinds: Vec<WebhookChangeKind>,
}

impl WatchedFolder {
    pub(super) fn new(place: &Place, kinds: Vec<WebhookChangeKind>) -> Self {
        let path = composed(&place.path().to_string()).into_owned();
        Self { bins: BTreeSet::new(), path, kinds }
    }

    /// Returns the folders that the events touch in this one, and that have the name of a bin.
    pub(super) fn possible_bins(&self, events: &[FeedEvent]) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for path in events.iter().flat_map(|event| event.path.iter().chain(&event.path_was)) {
            let names: Vec<&str> = path.split('/').collect();
            let ends = (0..names.len()).filter(|end| names[*end] == RECYCLE_BIN);
            found.extend(ends.map(|end| names[..=end].join("/")));
        }
        found.retain(|bin| is_below(&composed(bin), &self.path));
        found
    }

    /// Returns true if a folder above this one came or went. The feed does not say whether this one
    /// was in it.
    pub(super) fn is_displaced_by(&self, event: &FeedEvent) -> bool {
        let has_moved = matches!(event.kind, FeedEventKind::UpdatePath | FeedEventKind::Delete);
        let mut paths = event.path.iter().chain(&event.path_was);
        event.is_folder
            && (has_moved || event.needs_listing)
            && paths.any(|path| is_below(&self.path, &composed(path)))
    }

    /// Returns the change as it looks from inside the folder, if the hook sends it.
    pub(super) fn change(&self, event: FeedEvent) -> Option<WebhookChange> {
        let to = event.path.filter(|path| self.contains(path));
        let mut from = event.path_was.filter(|path| self.contains(path));
        let (kind, path) = match (event.kind, to) {
            (FeedEventKind::UpdatePath | FeedEventKind::Delete, None) => {
                (WebhookChangeKind::Delete, from.take()?)
            }
            (FeedEventKind::UpdatePath, Some(to)) if from.is_some() => {
                (WebhookChangeKind::Move, to)
            }
            (FeedEventKind::UpdatePath | FeedEventKind::Create, Some(to)) => {
                (WebhookChangeKind::Create, to)
            }
            (FeedEventKind::UpdateContent, Some(to)) => (WebhookChangeKind::Update, to),
            (FeedEventKind::UpdateMeta | FeedEventKind::UpdateUserMeta, Some(to)) => {
                (WebhookChangeKind::Metadata, to)
            }
            (FeedEventKind::Delete, Some(_)) | (_, None) => return None,
        };
        let is_moved_in =
            kind == WebhookChangeKind::Create && event.kind == FeedEventKind::UpdatePath;
        let has_content = !event.is_folder && kind != WebhookChangeKind::Delete;
        self.kinds.contains(&kind).then(|| WebhookChange {
            id: event.position.to_string(),
            kind,
            path,
            from: from.filter(|_| kind == WebhookChangeKind::Move),
            entry: event.entry.to_string(),
            is_folder: event.is_folder,
            needs_listing: event.needs_listing || (event.is_folder && is_moved_in),
            size: has_content.then_some(event.size),
            version: event.version.filter(|_| has_content).map(|version| version.to_string()),
            by: event.login,
            time: instant::show(event.stamp),
            stamp: event.stamp,
        })
    }

    fn contains(&self, path: &str) -> bool {
        let path = composed(path);
        let is_in = |folder: &str| path == folder || is_below(&path, folder);
        is_in(&self.path) && !self.bins.iter().any(|bin| is_in(bin))
    }
}

fn is_below(path: &str, folder: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|rest| rest.starts_with('/'))
}
