//! One of the folders that a search covers, with the caller's rights in it.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::state::rights::{bits, rights_at};
use skep_metadata::wire::meta::v1::{
    Answer, Entry, EntryKind, EntryPath, Layer, LocateAnswer, LocateManyQuery, Reach,
    WorkspaceScope, answer, query,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::search::{HiddenSubtrees, SearchHit, SearchScope, SearchTerms, SubtreeKey, searchable};
use crate::service::files::tree::entry_id;
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::{Service, id_bytes};

/// A folder to search, or a shared file.
pub(super) struct SearchedFolder {
    proof: Authorized<ReadTree, Place>,
    key: SubtreeKey,
    /// The ids from the root of the tree to the folder itself.
    chain: Vec<EntryId>,
    /// The recycle bin, if the folder is the root of a workspace and has one.
    bin: Option<EntryId>,
}

impl SearchedFolder {
    /// Finds the folder regardless of rights, because the caller may have rights only on entries
    /// inside it.
    pub(super) async fn locate(
        service: &Service,
        proof: Authorized<ReadTree, Place>,
    ) -> Result<Option<Self>, Failure> {
        let place = proof.subject();
        let (datasource, mut paths) = (place.datasource(), vec![place.entry()]);
        if place.is_workspace_root() {
            paths.push(place.with_path(place.path().child(RECYCLE_BIN)?).entry());
        }
        let question = query::What::LocateMany(LocateManyQuery { paths, ..Default::default() });
        let found = located(service.query_as_cluster(datasource, question).await?);
        let chain = found.first().map(chain_of).unwrap_or_default();
        let Some(&entry) = chain.last() else { return Ok(None) };
        let bin =
            found.get(1).and_then(|bin| bin.entry.as_ref()).filter(|it| it.is_bin()).map(entry_id);
        Ok(Some(Self { proof, key: SubtreeKey { datasource, entry }, chain, bin }))
    }

    /// Returns the part of the index that can hold results. It may include hidden entries.
    pub(super) fn scope(&self) -> SearchScope {
        let layers = self.proof.reach().into_iter().flat_map(|reach| &reach.layers);
        let denials = layers.clone().flat_map(|layer| &layer.at).filter(|row| row.rights == 0);
        let hidden = denials.filter_map(|row| id_of(&row.entry)).chain(self.bin).collect();
        let mut left_out = vec![HiddenSubtrees { hidden, except: Vec::new() }];
        left_out.extend(layers.map(|layer| self.unreadable_in(layer)));
        let top = self.proof.subject();
        SearchScope { top: self.key, left_out, path: shown_folders(top, top.path().below()) }
    }

    /// Returns the subtrees in which one layer of the caller's rights grants no right to read.
    fn unreadable_in(&self, layer: &Layer) -> HiddenSubtrees {
        let mut subtrees = HiddenSubtrees::default();
        let alone = Reach { layers: vec![layer.clone()], ..Reach::default() };
        if rights_at(&alone, &self.chain) & bits::READ == 0 {
            subtrees.hidden.push(self.key.entry);
        }
        let rows = layer.at.iter().map(|row| (&row.entry, row.rights));
        for (entry, rights) in rows.chain([(&layer.within, layer.rights)]) {
            let inner = id_of(entry).filter(|entry| !self.chain.contains(entry));
            if rights & bits::READ != 0 {
                subtrees.except.extend(inner);
            } else if rights != 0 {
                subtrees.hidden.extend(inner);
            }
        }
        subtrees
    }

    /// Returns true if a candidate was in this folder when it was indexed.
    pub(super) fn held(&self, hit: &SearchHit) -> bool {
        hit.key.datasource == self.key.datasource && hit.chain.contains(&self.key.entry)
    }

    /// Returns those candidates that the caller can see in this folder now.
    pub(super) async fn read(
        &mut self,
        caller: &Caller,
        hits: &[&SearchHit],
        terms: &SearchTerms,
    ) -> Result<BTreeMap<SubtreeKey, (Entry, Place)>, Failure> {
        let paths = hits.iter().map(|hit| id_bytes(hit.key.entry.0));
        let paths = paths.map(|base| EntryPath::new(base, Vec::new())).collect();
        let question = query::What::LocateMany(LocateManyQuery {
            paths,
            // The visitors of a link must not learn logins.
            with_author: !caller.identity().link,
            with_tags: terms.with_tags,
            ..LocateManyQuery::default()
        });
        let context = caller.context().continued();
        let found = located(caller.service().query(&mut self.proof, question, &context).await?);
        let pairs = hits.iter().zip(found);
        Ok(pairs.filter_map(|(hit, found)| Some((hit.key, self.result(hit, found)?))).collect())
    }

    fn result(&self, hit: &SearchHit, found: LocateAnswer) -> Option<(Entry, Place)> {
        // The whole chain of ancestors is compared, because the folder may have left the workspace
        // meanwhile.
        if !chain_of(&found).starts_with(&self.chain) {
            return None;
        }
        let (top, below) = (self.proof.subject(), found.names.get(self.chain.len() - 1..)?);
        let place = top.with_path(top.path().descendant(below).ok()?);
        // Drop a candidate if the index matched an older version, because the caller may not be
        // allowed to see that version's text.
        let entry = found.entry.filter(|entry| entry.version == hit.version)?;
        // If the searched root is a shared file, it can be a result itself. A root folder cannot,
        // because the caller may not see its real name.
        let is_top_folder = below.is_empty() && entry.kind() != EntryKind::File;
        let is_recycled =
            !found.has_only_bin_name && place.is_in_recycle_bin() && !top.is_in_recycle_bin();
        (!is_top_folder && !is_recycled).then_some((entry, place))
    }
}

/// Returns the searchable names of the folders above a result, as the caller sees them.
pub(super) fn folders_above(place: &Place) -> String {
    shown_folders(place, place.path().below().split_last().map_or(&[][..], |(_, above)| above))
}

/// The label of a cell counts, because it stands for the shared folder.
fn shown_folders(place: &Place, names: &[String]) -> String {
    let workspace = place.workspace();
    let label = (workspace.scope() == WorkspaceScope::Room).then_some(&workspace.label);
    searchable(label.into_iter().chain(names))
}

fn located(answer: Answer) -> Vec<LocateAnswer> {
    match answer.what {
        Some(answer::What::LocateMany(all)) => all.found,
        _ => Vec::new(),
    }
}

fn chain_of(found: &LocateAnswer) -> Vec<EntryId> {
    found.ancestors.iter().filter_map(id_of).chain(found.entry.as_ref().map(entry_id)).collect()
}

fn id_of(id: &Bytes) -> Option<EntryId> {
    EntryId::try_from(id.as_ref()).ok()
}
