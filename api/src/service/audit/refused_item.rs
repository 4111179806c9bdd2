//! Completes the audit line of a refusal with the item that was refused, and the rule that did it.
//!
//! Invariant: the lookups ignore rights, so their results reach only the audit log. The one that
//! takes longer for an item that exists runs after the request has been answered.

use std::sync::Arc;

use skep_metadata::state::lineage;
use skep_metadata::state::rights::gate::{Asking, FileRule, Person, Rules};
use skep_metadata::state::rights::{Facts, bits, entry_rules};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    AuditRecord, LocateAnswer, LocateManyQuery, Query, StatQuery, answer, query,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{AuditRule, ErrorCode, Failure, RefusedItem};
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use crate::auth::rights::{Action, Authorized};
use crate::limits;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes};

/// The maximum number of entries by which a search finds one line.
const ENTRIES_MAX: usize = 64;

/// Notes in a failure that the rights `needs` were refused at a place.
///
/// Public: it is a pure function.
pub(crate) fn refused_at(place: &Place, needs: u32, failure: Failure) -> Failure {
    // A path of the past may belong to another item today.
    if place.is_top_level() || place.instant() != 0 {
        return failure;
    }
    let path = place.entry();
    if path.names.iter().map(String::len).sum::<usize>() > limits::REFUSAL_TEXT_BYTES {
        return failure;
    }
    let item = RefusedItem { group: place.group(), workspace: place.id(), path, needs };
    Failure { item: Some(Box::new(item)), ..failure }
}

/// Audits a download that found nothing only because the file is hidden from the caller. The
/// client gets the same answer as for a missing file.
pub(crate) async fn audit_if_hidden<A: Action>(
    service: &Service,
    proof: &Authorized<A, Place>,
    failure: Failure,
) -> Failure {
    let place = proof.subject();
    let can_hide = proof.reach().is_some_and(|reach| {
        let mut rows = reach.layers.iter().flat_map(|layer| &layer.at);
        rows.any(|row| row.rights & bits::READ == 0)
            || reach.entry_rules.iter().any(|rule| rule.denied & bits::READ != 0)
    });
    if failure.code != ErrorCode::NotFound || !can_hide || place.is_top_level() {
        return failure;
    }
    let stat = StatQuery { path: Some(place.entry()), at: place.instant(), ..StatQuery::default() };
    let found = service.query_as_cluster(place.datasource(), query::What::Stat(stat)).await;
    match found.map(|found| found.what) {
        Ok(Some(answer::What::Entry(_))) => {
            refused_at(place, bits::READ, failure.audit(AuditRule::Always))
        }
        _ => failure,
    }
}

/// Returns true if a rule concerns an entry, which was read with its notes.
///
/// Public: it is a pure function.
pub(crate) fn concerns(rule: &FileRule, found: &LocateAnswer) -> bool {
    let entry = found.entry.as_ref();
    let mut chain = found.ancestors.iter().chain(entry.map(|entry| &entry.entry));
    rule.folder.is_none_or(|folder| chain.any(|id| lineage::are_related(id, &folder.0)))
        && (rule.tests.is_empty()
            || entry.is_some_and(|entry| entry_rules::passes_all(&rule.tests, entry, &found.names)))
}

/// Adds the workspace, the item, the folders above it and the rule to a line.
pub(super) async fn complete(
    metadata: &Metadata,
    line: &mut AuditRecord,
    item: &RefusedItem,
    deadline: Instant,
) -> Result<(), Failure> {
    line.origin.get_or_insert_default().workspace = id_bytes(item.workspace.0);
    let found = locate(metadata, item, deadline).await?;
    let own = found.entry.as_ref().map(|entry| &entry.entry);
    line.entry = own.cloned().unwrap_or_default();
    line.within = found.ancestors.iter().chain(own).rev().take(ENTRIES_MAX).cloned().collect();
    line.rule = rule_of(&metadata.system_stale(), line, item, &found)?.unwrap_or_default();
    Ok(())
}

/// Finds the item with its notes. If its name is free, finds only the folders above it.
async fn locate(
    metadata: &Metadata,
    item: &RefusedItem,
    deadline: Instant,
) -> Result<LocateAnswer, Failure> {
    let ask = |what| metadata.query(item.group, Query { what: Some(what), reach: None }, deadline);
    let mut parent = item.path.clone();
    parent.names.pop();
    let paths = vec![item.path.clone(), parent];
    let both = query::What::LocateMany(LocateManyQuery { paths, ..LocateManyQuery::default() });
    let mut found = match ask(both).await?.what {
        Some(answer::What::LocateMany(located)) => located.found,
        _ => Vec::new(),
    };
    let mut folder = found.pop().unwrap_or_default();
    let Some(mut own) = found.pop().filter(|own| own.entry.is_some()) else {
        folder.ancestors.extend(folder.entry.take().map(|entry| entry.entry));
        return Ok(folder);
    };
    let stat = StatQuery { path: Some(item.path.clone()), with_meta: true, ..StatQuery::default() };
    if let Some(answer::What::Entry(entry)) = ask(query::What::Stat(stat)).await?.what {
        own.entry = Some(entry);
    }
    Ok(own)
}

/// Returns the first rule that denies the request to its caller, or to the owner of its share.
fn rule_of(
    view: &SystemView,
    line: &AuditRecord,
    item: &RefusedItem,
    found: &LocateAnswer,
) -> Result<Option<String>, Failure> {
    let request = line.origin.as_ref().and_then(|origin| origin.facts.clone());
    let facts = Facts { request: Arc::new(request.unwrap_or_default()), now_micros: line.stamp };
    let caller = line.actor.as_ref().map(|actor| actor.user.clone());
    let owner = view.workspace(item.workspace)?.map(|workspace| workspace.owner);
    let rules = Rules::of(view)?;
    for id in caller.iter().chain(&owner).filter_map(|id| RecordId::try_from(id.as_ref()).ok()) {
        let person = match view.user(id)? {
            Some(user) => Person::of_user(view, &user)?,
            None => Person::of_link(id),
        };
        for rule in rules.file_rules(&Asking { person: &person, facts: Some(&facts) }) {
            if rule.denied & item.needs != 0 && concerns(&rule, found) {
                return Ok(Some(rule.name));
            }
        }
    }
    Ok(None)
}
