//! The top level of a workspace with named roots: a virtual folder that lists the roots and is not
//! stored in any datasource.
//!
//! Invariant: each root is authorized and read separately, so one that is hidden or gone is not
//! listed.

use std::sync::Arc;

use futures_util::future::try_join_all;
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::{
    Absence, Entry, EntryKind, EntryPage, ListQuery, LocksPage, StatQuery, answer, query,
};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::place::Place;
use crate::auth::rights::{Action, Authorized, if_allowed};
use crate::request::context::RequestContext;
use crate::service::Service;

impl Service {
    /// Answers a query about a top level as a group would for a folder.
    pub(in crate::service) async fn query_top_level<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        what: query::What,
        context: &RequestContext,
    ) -> Result<answer::What, Failure> {
        let place = proof.subject();
        let stat = match &what {
            query::What::Stat(stat) => StatQuery { with_meta: false, ..stat.clone() },
            query::What::List(list) => StatQuery {
                path: None,
                with_meta: list.with_meta,
                at: list.at,
                user: list.user.clone(),
                with_author: list.with_author,
            },
            query::What::Locks(_) => return Ok(answer::What::Locks(LocksPage::default())),
            _ => {
                let why = format!("{}: this is a folder, not a file", place.path());
                return Err(Failure::new(ErrorCode::IsAFolder, why));
            }
        };
        let (mut lookups, mut memory) = (Vec::new(), self.collected_size().for_listing());
        for root in self.root_proofs(proof, context).await? {
            // The query has a second copy of the reach.
            memory.add(2 * root.reach_bytes())?;
            lookups.push(self.stat_root(root.browsing(), stat.clone(), context));
        }
        let (mut roots, mut too_early) = (Vec::new(), None);
        for found in try_join_all(lookups).await? {
            match found {
                Ok(root) => roots.push(root),
                Err(absence) if absence.horizon != 0 => too_early = Some(absence),
                Err(_hidden_or_gone) => {}
            }
        }
        if roots.is_empty() {
            return Ok(answer::What::Absence(too_early.unwrap_or_default()));
        }
        roots.sort_by(|a, b| a.name.cmp(&b.name));
        let folder = folder_of(place, &roots);
        Ok(match what {
            query::What::List(list) => answer::What::List(page_of(folder, roots, &list)),
            _ => answer::What::Entry(folder),
        })
    }

    async fn root_proofs<A: Action>(
        &self,
        top: &Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<Vec<Authorized<A, Place>>, Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        let mut proofs = Vec::new();
        for root in top.subject().roots(&view, top.who())? {
            proofs.extend(if_allowed(Authorized::decide(&view, Arc::clone(top.who()), root))?);
        }
        Ok(proofs)
    }

    /// Returns a root's entry under the name that it has in the workspace.
    async fn stat_root<A: Action>(
        &self,
        mut root: Authorized<A, Place>,
        stat: StatQuery,
        context: &RequestContext,
    ) -> Result<Result<Entry, Absence>, Failure> {
        let stat = query::What::Stat(StatQuery { path: Some(root.subject().root()), ..stat });
        let name = root.subject().root_record().name.clone();
        Ok(match self.query(&mut root, stat, context).await?.what {
            Some(answer::What::Entry(entry)) => Ok(Entry { name, ..entry }),
            Some(answer::What::Absence(absence)) => Err(absence),
            _ => Err(Absence::default()),
        })
    }
}

/// Describes the top level. Its ETag changes whenever the ETag of any root does.
fn folder_of(place: &Place, roots: &[Entry]) -> Entry {
    let mut hasher = FileHasher::new();
    for root in roots {
        hasher.update(format!("{}/{}/", root.name, root.etag).as_bytes());
    }
    let etag = VersionId(*hasher.hash().first_chunk().expect("a hash has 32 bytes"));
    let workspace = place.workspace();
    let changed_at = roots.iter().map(|root| root.changed_at).fold(workspace.changed_at, u64::max);
    let is_withheld = roots.iter().any(|it| it.kind() == EntryKind::Folder && it.sums.is_none());
    Entry {
        entry: workspace.id.clone(),
        name: workspace.slug.clone(),
        kind: EntryKind::Folder.into(),
        size: if is_withheld { 0 } else { roots.iter().map(|root| root.size).sum() },
        mtime: changed_at,
        changed_at,
        etag: etag.to_string(),
        rights: Some(bits::READ),
        ..Entry::default()
    }
}

fn page_of(folder: Entry, mut roots: Vec<Entry>, list: &ListQuery) -> EntryPage {
    let count = |number: u32| usize::try_from(number).unwrap_or(usize::MAX);
    roots.retain(|root| list.kind() == EntryKind::Unspecified || root.kind == list.kind);
    let total = u64::try_from(roots.len()).unwrap_or(u64::MAX);
    let mut rest = roots.into_iter().filter(|root| root.name > list.after).skip(count(list.skip));
    let entries = rest.by_ref().take(count(list.limit)).collect();
    EntryPage {
        folder: Some(folder),
        entries,
        more: rest.next().is_some(),
        total,
        ..EntryPage::default()
    }
}
