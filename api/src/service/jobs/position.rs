//! The checkpoint stored in a job's record, from which any node can resume the job.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use skep_placement::ids::EntryId;

use crate::service::id_bytes;

/// A job's checkpoint. This is a stored format, so fields may only be added.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct JobPosition {
    /// The index of the current item.
    pub item: usize,
    /// The item's target path, once chosen.
    pub target: Option<String>,
    /// The id of the item's source entry, once known.
    pub source: Option<String>,
    /// The source's ETag when work on the item started.
    pub source_etag: Option<String>,
    /// The source datasource's stamp at that time. A staged folder is a snapshot of this instant.
    pub at: u64,
    /// The later instant that the staged copy is catching up to, or 0.
    pub until: u64,
    /// The item's total work, in units of [`ItemProgress`](super::transfer::work::ItemProgress).
    pub work: u64,
    /// The amount of `work` completed.
    pub work_done: u64,
    /// True if the item is staged entry by entry in a hidden folder. For a restore, true if it
    /// takes several steps.
    pub stepwise: bool,
    /// The path of the last staged entry, relative to the source.
    pub after: Vec<String>,
    /// True once the copy is complete and linked (visible at the target), so that only the source
    /// remains to be removed. For a restore, true if its last step may have been applied.
    pub linked: bool,
    /// The copy's ETag when it was linked.
    pub copy_etag: Option<String>,
    /// For the move of a file, the source datasource's stamp up to which its notes were copied.
    pub source_notes_at: u64,
    /// The target datasource's stamp at which `copy_etag` was read.
    pub copy_notes_at: u64,
    /// True once a move's source is hidden and only remains to be deleted.
    pub taken: bool,
    /// The number of entries staged for this item.
    pub built: u64,
    /// True if the item is a copy from the past whose entries get the lineage of their sources.
    pub keeps_lineage: bool,
    /// True if the item itself gets the lineage of its source, to keep a restriction on it.
    pub keeps_restriction: bool,
    /// True if the item goes to a free path, whose former restrictions its link must pass on.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_inherit: bool,
    /// The restricted entry that has left that path, and whose lineage the item gets.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub predecessor: Option<[u8; 16]>,
    /// The generation that each group had when the job first used it, for any item.
    pub generations: BTreeMap<u64, u64>,
    /// The number of times that a move has begun to link a copy, for any item.
    pub switch_overs: u64,
    /// True while a move's copy is hidden again, until it begins to link the copy once more.
    pub is_withdrawn: bool,
    /// The source datasource's stamp when work on the item started.
    pub begun_at: u64,
    /// True once the staged copy has been complete, and may have been linked.
    pub is_linking: bool,
    /// The id and the ETag of the entry that was at the target then.
    pub replaced: Option<(String, String)>,
    /// Set for a move that carries versions, comments and shares.
    pub route: Option<MoveRoute>,
    /// True if a part of the item's past is out of the user's reach, and was left out.
    pub is_incomplete: bool,
    /// The checkpoint and the report of an undo.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub undo: Option<serde_json::Value>,
    /// The number of earlier items of which a part was left out.
    pub incomplete_items: u64,
    /// The first files of all items that were left out, because their contents are no longer kept.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<String>,
    /// True if any item has found its target taken.
    pub has_overwritten: bool,
}

/// The ends of a move between datasources, with which the cluster can finish it without its user.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct MoveRoute {
    /// The datasource of the source.
    pub from: u64,
    /// The datasource of the target.
    pub to: u64,
    /// The id of the folder that holds the source.
    pub parent: [u8; 16],
    /// The name of the source in that folder.
    pub name: String,
}

impl JobPosition {
    /// Parses a stored position. An empty string is the start of the job.
    pub(crate) fn parse(text: &str) -> Result<Self, serde_json::Error> {
        if text.is_empty() { Ok(Self::default()) } else { serde_json::from_str(text) }
    }

    /// Serializes the position for storage.
    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("plain fields have a JSON form")
    }

    /// Adds to [`Self::missing`]. A page that is read again names the same files.
    pub(crate) fn note_missing(&mut self, paths: Vec<String>) {
        const NAMED_MAX: usize = 20;
        for path in paths {
            if self.missing.len() < NAMED_MAX && !self.missing.contains(&path) {
                self.missing.push(path);
            }
        }
    }

    /// Returns the position at the start of the next item.
    pub(crate) fn next_item(&self) -> Self {
        let (generations, switch_overs) = (self.generations.clone(), self.switch_overs);
        Self {
            item: self.item + 1,
            generations,
            switch_overs,
            incomplete_items: self.incomplete_items + u64::from(self.is_incomplete),
            has_overwritten: self.has_overwritten,
            missing: self.missing.clone(),
            ..Self::default()
        }
    }

    /// The id of the item's source entry.
    pub(crate) fn source_bytes(&self) -> Bytes {
        id_bytes(
            self.source.as_deref().unwrap_or_default().parse::<EntryId>().unwrap_or_default().0,
        )
    }

    /// Returns true if a move may have made its copy visible without having removed its source,
    /// or without its shares and comments having followed.
    pub(crate) fn is_switching_over(&self) -> bool {
        self.copy_etag.is_some() && !self.is_withdrawn && (!self.taken || self.route.is_some())
    }

    /// Returns true if work on this item has already started, possibly on another node.
    pub(crate) fn is_started(&self) -> bool {
        self.source.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::JobPosition;

    #[test]
    fn positions_survive_storing_and_unknown_fields() {
        let position = JobPosition {
            item: 3,
            source: Some("x".to_owned()),
            after: vec!["a".to_owned()],
            ..JobPosition::default()
        };
        assert_eq!(JobPosition::parse(&position.to_json()).expect("read"), position);
        assert_eq!(JobPosition::parse("").expect("read"), JobPosition::default());
        assert_eq!(JobPosition::parse(r#"{"item":2,"later":true}"#).expect("read").item, 2);
        assert!(JobPosition::parse("[").is_err());
        assert!(position.is_started() && !position.next_item().is_started());
    }
}
