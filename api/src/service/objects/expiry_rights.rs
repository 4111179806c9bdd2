//! Decides who may add lifecycle rules, which run without anybody's rights.
//!
//! Invariant: only an administrator adds a rule that could delete what its author may not.

use bytes::Bytes;
use skep_metadata::state::limits::PAGE_MAX;
use skep_metadata::state::rights::gate::{Asking, Rules};
use skep_metadata::state::rights::{Target, bits, rights_at};
use skep_metadata::wire::meta::v1::{
    ContainedQuery, EntryPath, ExpiryRule, ExpiryRules, Reach, answer, query,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::{Authorized, WriteTree};
use crate::service::paths::place::Place;

const DELETING: u32 = bits::READ | bits::REMOVE;

/// Refuses a new or changed rule from a caller who is restricted anywhere in the bucket.
pub(super) async fn check(
    caller: &Caller,
    root: &Authorized<WriteTree, Place>,
    stored: &[ExpiryRule],
    sent: &ExpiryRules,
) -> Result<(), Failure> {
    // A rule that is sent without an id gets another one each time.
    let unnamed = |rule: &ExpiryRule| ExpiryRule { id: String::new(), ..rule.clone() };
    let known: Vec<ExpiryRule> = stored.iter().map(unnamed).collect();
    let adds = sent.rules.iter().any(|rule| rule.is_enabled && !known.contains(&unnamed(rule)));
    if adds && is_restricted(caller, root).await? {
        let why = "a lifecycle rule could delete objects that you may not; ask an administrator";
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    Ok(())
}

async fn is_restricted(
    caller: &Caller,
    root: &Authorized<WriteTree, Place>,
) -> Result<bool, Failure> {
    let view = caller.view();
    let rules = Rules::of(view)?;
    let person = rules.person(view, &view.user(caller.user())?.unwrap_or_default())?;
    let asking = Asking { person: &person, facts: Some(caller.facts()) };
    if rules.protect_keys(&asking, &root.subject().workspace().slug) {
        return Ok(true);
    }
    let Some(reach) = root.reach() else { return Ok(false) };
    may_withhold(caller, root.subject(), reach).await
}

/// Returns false only if the reach lets the caller delete everything below the root.
async fn may_withhold(caller: &Caller, root: &Place, reach: &Reach) -> Result<bool, Failure> {
    let service = caller.service();
    let context = caller.context().continued();
    let top = service.located_at(root, &[root.entry()], &context).await?.pop().unwrap_or_default();
    let chain = Target::of(root.datasource(), &top)?.chain;
    let entries = withholding(reach);
    let is_above = |id: &Bytes| id.is_empty() || chain.iter().any(|it| *id == it.0.as_slice());
    if rights_at(reach, &chain) & DELETING != DELETING || entries.iter().any(is_above) {
        return Ok(true);
    }
    // A noncurrent version stays restricted when the history has forgotten its entry.
    if top.entry.and_then(|it| it.sums).is_some_and(|sums| sums.kept_files != 0) {
        for some in entries.chunks(PAGE_MAX) {
            let paths: Vec<_> =
                some.iter().map(|id| EntryPath::new(id.clone(), Vec::new())).collect();
            let found = service.located_at(root, &paths, &context).await?;
            if found.iter().any(|it| it.entry.is_none()) {
                return Ok(true);
            }
        }
    }
    let asked = query::What::Contained(ContainedQuery { folder: root.root().base, entries });
    let found = service.query_as_cluster(root.datasource(), asked).await?.what;
    Ok(!matches!(found, Some(answer::What::Contained(inner)) if inner.entries.is_empty()))
}

/// Returns the entries at or below which a deletion can be refused. An empty id stands for all.
fn withholding(reach: &Reach) -> Vec<Bytes> {
    let rows = reach.layers.iter().flat_map(|layer| &layer.at);
    let rows = rows.filter(|row| row.rights & DELETING != DELETING).map(|row| row.entry.clone());
    let rules = reach.entry_rules.iter().filter(|rule| rule.denied & DELETING != 0);
    rows.chain(rules.map(|rule| rule.within.clone())).collect()
}
