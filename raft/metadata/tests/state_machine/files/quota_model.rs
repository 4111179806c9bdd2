//! Tests that quotas reject exactly the commands that grow usage beyond a limit, with no effect.

use super::group::{path, tree};
use super::model::{BIN, Model};
use super::pair::{Pair, ask, command_of, text};
use super::steps::{Place, Step, place, step};
use proptest::prelude::*;
use skep_metadata::wire::meta::v1::{
    Command, QuotaLimit, RejectionCode, SetDatasourceQuota, tree_command,
};

#[derive(Clone, Debug)]
struct Limit {
    root: Place,
    bytes: u64,
    entries: u64,
}

#[derive(Clone, Debug)]
enum Event {
    Step(Step, Vec<Limit>),
    SetDatasource { stored: u64, entries: u64 },
}

fn event() -> impl Strategy<Value = Event> {
    let limit = (place(), 0..25_u64, 0..8_u64).prop_map(|(root, bytes, entries)| Limit {
        root,
        bytes,
        entries,
    });
    prop_oneof![
        12 => (step(), proptest::collection::vec(limit, 0..3))
            .prop_map(|(step, limits)| Event::Step(step, limits)),
        1 => (0..60_u64, 0..20_u64)
            .prop_map(|(stored, entries)| Event::SetDatasource { stored, entries }),
    ]
}

/// Returns the identity of the entry at a path. The root is 0.
fn named(model: &Model, at: &Place) -> Option<u64> {
    if at.is_empty() { Some(0) } else { model.nodes.get(at).map(|node| node.token) }
}

fn is_over(is: u64, was: u64, most: u64) -> bool {
    most != 0 && is > most && is > was
}

/// Returns true if the step from `before` to `after` grew beyond a limit. If a different entry now
/// has the limit's path, its usage counts from zero. Implicitly created bins do not count.
fn goes_over(before: &Model, after: &Model, limits: &[Limit], datasource: (u64, u64)) -> bool {
    // A batch can delete the bin that it has created.
    let without_bins = |entries: u64| entries.saturating_sub(after.bins_made);
    let folder = |limit: &Limit| {
        let who = named(after, &limit.root);
        let was =
            if who == named(before, &limit.root) { before.below(&limit.root) } else { (0, 0) };
        let is = after.below(&limit.root);
        who.is_some()
            && (is_over(is.0, was.0, limit.bytes)
                || is_over(without_bins(is.1), was.1, limit.entries))
    };
    let entries = |model: &Model| model.nodes.len() as u64;
    limits.iter().any(folder)
        || is_over(after.stored(), before.stored(), datasource.0)
        || is_over(without_bins(entries(after)), entries(before), datasource.1)
}

/// Applies a step to the group and the model. Returns true if a quota rejected it.
fn take(
    pair: &mut Pair,
    step: &Step,
    limits: &[Limit],
    datasource: (u64, u64),
) -> Result<bool, TestCaseError> {
    let (step, first) = pair.begin(step);
    let before = pair.model.clone();
    let taken = pair.model.take(&step, first);
    let over = taken && goes_over(&before, &pair.model, limits, datasource);
    let quotas = limits.iter().map(|limit| QuotaLimit {
        root: path(&text(&limit.root)),
        bytes_max: limit.bytes,
        entries_max: limit.entries,
        name: "somebody".to_owned(),
    });
    let command = Command {
        quotas: quotas.collect(),
        what: Some(tree(command_of(&step, first, &before))),
        ..Command::default()
    };
    let done = ask(&mut pair.group, command);
    let is_quota =
        done.as_ref().is_err_and(|rejection| rejection.code() == RejectionCode::QuotaExceeded);
    prop_assert_eq!(
        over,
        is_quota,
        "step {:?} with folder quotas {:?} and datasource quota {:?} on tree {:?} returned {:?}",
        step,
        limits,
        datasource,
        before.nodes,
        done
    );
    pair.end(before, taken && !over, done)?;
    Ok(over)
}

#[test]
fn a_batch_can_delete_the_bin_that_it_has_created() {
    let (mut pair, [file, bin]) = (Pair::new(), ["a", BIN].map(|name| vec![name.to_owned()]));
    pair.take(&Step::Put { at: file.clone(), bytes: Vec::new() }).unwrap();
    let steps = vec![Step::Recycle { at: file }, Step::Delete { at: bin }];
    assert!(!take(&mut pair, &Step::Batch { steps }, &[], (0, 0)).unwrap());
    assert!(pair.model.nodes.is_empty());
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 200, ..ProptestConfig::default() })]

    #[test]
    fn quotas_reject_growth_beyond_their_limits(
        events in proptest::collection::vec(event(), 1..40),
    ) {
        let mut pair = Pair::new();
        let mut datasource = (0, 0);
        for event in &events {
            match event {
                Event::Step(step, limits) => {
                    if take(&mut pair, step, limits, datasource)? {
                        pair.compare()?;
                    }
                }
                Event::SetDatasource { stored, entries } => {
                    datasource = (*stored, *entries);
                    let set =
                        SetDatasourceQuota { stored_bytes_max: *stored, entries_max: *entries };
                    pair.group.tree(tree_command::What::SetDatasourceQuota(set)).unwrap();
                }
            }
        }
        pair.group.check();
    }
}
