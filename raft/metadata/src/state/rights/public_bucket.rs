//! The rights of strangers in a public bucket. They act as visitors of a link whose id is that of
//! the bucket's workspace.
//!
//! Invariant: they only read, only the present, and only what the policy's author could read in the
//! same request. A prefix need not be a folder, so the gateway tests the key.

use std::sync::Arc;

use super::layers::{Evaluation, Layers};
use super::{LayerKind, Principal, Target};
use crate::state::access::reach::PRESENT_ONLY;
use crate::state::people;
use crate::store::StateError;
use crate::wire::meta::v1::{KeyPattern, PublicReading, WorkspaceRecord, WorkspaceRoot};

impl KeyPattern {
    fn matches(&self, key: &str) -> bool {
        if self.is_prefix { key.starts_with(&self.text) } else { key == self.text }
    }

    /// Returns the pattern as a policy writes it.
    #[must_use]
    pub fn shown(&self) -> String {
        format!("{}{}", self.text, if self.is_prefix { "*" } else { "" })
    }
}

impl PublicReading {
    /// Returns true if the policy lets anybody read this key.
    #[must_use]
    pub fn opens(&self, key: &str) -> bool {
        self.objects.iter().any(|pattern| pattern.matches(key))
    }

    /// Returns true if the policy lets anybody ask for a listing with this prefix.
    #[must_use]
    pub fn lists(&self, prefix: &str) -> bool {
        self.listings.iter().any(|pattern| pattern.matches(prefix))
    }
}

impl Evaluation<'_> {
    /// Limits a visitor to the author's rights. Returns false if the bucket is closed to visitors.
    pub(super) fn add_author_layers(
        &self,
        layers: &mut Layers,
        bucket: &WorkspaceRecord,
        root: &WorkspaceRoot,
    ) -> Result<bool, StateError> {
        let author = bucket.public_reading.as_ref().and_then(|it| people::optional_id(&it.author));
        let author = author.map(|id| self.view.shared_user(id)).transpose()?.flatten();
        let Some(author) = author.filter(|author| !author.disabled) else { return Ok(false) };
        if self.view.sharing_rules()?.no_links || !people::is_internal(&author) {
            return Ok(false);
        }
        let principal = &Principal::User(author);
        let as_author = Evaluation { principal, rules: Arc::clone(&self.rules), ..*self };
        as_author.add_own_layer(layers, LayerKind::Owner, bucket, root)?;
        as_author.add_file_rules(layers)?;
        layers.reach.since = PRESENT_ONLY;
        Ok(true)
    }
}

/// Returns true if a bucket's policy names an entry, as a file or as a folder.
pub(super) fn names(bucket: &WorkspaceRecord, target: &Target) -> bool {
    let Some((public, root)) = bucket.public_reading.as_ref().zip(bucket.roots.first()) else {
        return false;
    };
    let depth = target.chain.iter().position(|entry| root.entry == entry.0.as_slice());
    let key = depth.and_then(|depth| target.names.get(depth..)).map(|names| names.join("/"));
    key.is_some_and(|key| public.opens(&key) || public.opens(&format!("{key}/")))
}
