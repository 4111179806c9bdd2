//! Every acknowledged state comes back within the history.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use serde_json::json;
use skep_api::service::paths::instant;
use skep_metadata::state::limits::HISTORY_SECONDS;

use super::{Fault, Property, difference};
use crate::across_protocols::generator::Dice;
use crate::across_protocols::leavers::OperatorPath;
use crate::across_protocols::oracle::{Oracle, Tree};
use crate::across_protocols::places::{Area, Place};
use crate::across_protocols::protocols::{Client, Protocol, Selector, Transfer};
use crate::across_protocols::retention::Retention;
use crate::across_protocols::snapshot::{self, Snapshot};
use crate::across_protocols::steps::{Actor, User};
use crate::across_protocols::world::World;
use crate::people_fixtures::column;

/// The permission for a restore or an undo to give something new readers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::across_protocols) enum Consent {
    Withheld,
    Given,
}

/// The files of one area after a step.
pub(in crate::across_protocols) struct State {
    step: usize,
    instant: u64,
    area: Area,
    tree: Tree,
}

/// Returns the states within the history, except those that equal the one before.
fn states(world: &World, snapshots: &[Snapshot]) -> Vec<State> {
    let horizon = world.node.clock.micros() - HISTORY_SECONDS * 1_000_000;
    let mut states = Vec::new();
    for area in Area::all() {
        let mut before = Tree::new();
        for (step, snapshot) in snapshots.iter().enumerate() {
            let mut tree = snapshot.tree();
            tree.retain(|at, _| at.area == area);
            if snapshot.instant > horizon && tree != before {
                before.clone_from(&tree);
                states.push(State { step, instant: snapshot.instant, area, tree });
            }
        }
    }
    states
}

/// Lists and downloads each state at its instant.
pub(in crate::across_protocols) async fn check_reads(
    world: &World,
    snapshots: &[Snapshot],
    retention: &Retention,
) -> Result<(), Fault> {
    let protocols = Protocol::ALL.into_iter().cycle();
    for (state, via) in states(world, snapshots).into_iter().zip(protocols) {
        let State { step, instant, area, tree } = state;
        let mut listed = snapshot::list(world, &[area], Some(instant)).await;
        listed.retain(|at| !at.is_in_bin());
        Property::Past.require(listed.iter().eq(tree.keys()), || {
            format!("step {step} left {tree:?}, but its instant lists {listed:?}")
        })?;
        for (at, content) in tree {
            let got = world.admin(via).read(&at.to_string(), &Selector::Instant(instant)).await;
            let is_taken = got.is_empty() && retention.may_lack(area, content);
            Property::Past.require(got == [content] || is_taken, || {
                format!("step {step} left {content:?} at {at}, but its instant yields {got:?}")
            })?;
        }
    }
    Ok(())
}

/// The versions that a user finds of one file.
pub(in crate::across_protocols) struct Listed {
    user: User,
    file: Place,
    versions: BTreeSet<String>,
}

async fn version_ids(client: Client<'_>, uuid: &str) -> BTreeSet<String> {
    let listed = client.rest("POST", &format!("/n/node/{uuid}/versions"), &json!({})).await;
    if !listed.status.is_success() {
        return BTreeSet::new();
    }
    column(&listed.json()["Versions"], "/VersionId").into_iter().collect()
}

/// Returns what each user finds of the files at or below a place that have older versions.
pub(in crate::across_protocols) async fn listed_versions(
    world: &World,
    now: &Snapshot,
    source: &Place,
) -> Vec<Listed> {
    let mut listed = Vec::new();
    for (at, file) in now.files.iter().filter(|(at, _)| at.is_within(source)) {
        for user in User::ALL.into_iter().filter(|_| file.versions.len() > 1) {
            let client = world.client(Actor { user, via: Protocol::Rest });
            let versions = version_ids(client, &file.uuid).await;
            listed.push(Listed { user, file: at.clone(), versions });
        }
    }
    listed
}

/// Checks that those who can read a file before and after a move find all versions that they did.
/// The administrator's list tells which of them the policy has pruned meanwhile.
pub(in crate::across_protocols) async fn check_moved(
    world: &World,
    before: Vec<Listed>,
    source: &Place,
    target: &Place,
) -> Result<(), Fault> {
    for Listed { user, file, versions } in before.into_iter().filter(|it| it.versions.len() > 1) {
        let Some(uuid) = world.uuid(&file.moved(source, target)).await else { continue };
        let found = version_ids(world.client(Actor { user, via: Protocol::Rest }), &uuid).await;
        let kept = version_ids(world.admin(Protocol::Rest), &uuid).await;
        let lost = &(&versions & &kept) - &found;
        Property::Past.require(found.is_empty() || lost.is_empty(), || {
            format!("the move of {file} takes {lost:?} from {user:?}")
        })?;
    }
    Ok(())
}

/// Copies each content out of the past, which is how it returns where restores are refused.
pub(in crate::across_protocols) async fn check_copies(
    world: &World,
    snapshots: &[Snapshot],
    retention: &Retention,
) -> Result<(), Fault> {
    let admin = world.admin(Protocol::Dav);
    let mut copied = BTreeSet::new();
    for State { instant, area, tree, .. } in states(world, snapshots) {
        for (at, content) in tree {
            if retention.may_lack(area, content) || !copied.insert(content) {
                continue;
            }
            let from = format!("{}@{}/{}", area.slug(), instant::show(instant), at.names.join("/"));
            let to = format!("{}/copy-{}", Area::Common.slug(), content.0);
            admin.transfer(Transfer::Copy, &from, &to).await;
            let got = admin.read(&to, &Selector::Current).await;
            Property::Restore.require(got == [content], || {
                format!("{from} had {content:?}, its copy {got:?}")
            })?;
        }
    }
    Ok(())
}

/// Returns true if the report of a restore names a file, or a whole folder above it.
fn is_named(report: &str, file: &Place) -> bool {
    (1..=file.names.len()).any(|depth| {
        let path = format!("./{}", file.names[..depth].join("/"));
        report.split(&path).skip(1).any(|rest| !rest.starts_with('/'))
    })
}

/// Returns true if the report says that a file, or a folder above it, has got a number.
fn is_set_aside(report: &str, file: &Place) -> bool {
    file.names.join("/").rsplit_once(" (").is_some_and(|(former, _)| {
        let named = format!("./{former}");
        report.split(';').any(|note| note.contains(&named) && note.contains("a numbered name"))
    })
}

/// Returns the users as whom the operator can restore all of a leaver's home to an instant. An
/// heir's denials bind a restore as the heir.
fn logins_for(world: &World, oracle: &Oracle, owner: User, instant: u64) -> Vec<User> {
    let as_owner = world.leavers.borrow().had_home_at(owner, instant).then_some(owner);
    as_owner.into_iter().chain(oracle.unrestricted_holder(owner)).collect()
}

/// Restores a state, and returns the report. The operator does it for those who have left.
async fn restore(world: &World, oracle: &Oracle, state: &State) -> Result<String, String> {
    let State { step, instant, area, .. } = *state;
    world.trace(format_args!("restoring {area:?} to step {step}"));
    if let Area::Home(owner) = area
        && oracle.is_suspended(owner)
    {
        let logins = logins_for(world, oracle, owner, instant);
        let through = logins[step % logins.len()];
        return OperatorPath::new(world, owner, through, &[]).restore(world, instant).await;
    }
    restore_by_job(world, state, Consent::Given).await
}

/// Lets the administrator restore a state, and returns the report.
pub(in crate::across_protocols) async fn restore_by_job(
    world: &World,
    state: &State,
    consent: Consent,
) -> Result<String, String> {
    let at = instant::show(state.instant);
    let into_shares = consent == Consent::Given;
    let wanted = json!({"node": state.area.slug(), "at": at, "intoShares": into_shares});
    let task = world.admin(Protocol::Rest).job("restore-instant", &wanted).await;
    let report = task.get("StatusMessage").unwrap_or(&task).to_string();
    if task["Status"] == "Finished" { Ok(report) } else { Err(report) }
}

/// Returns the states that somebody can restore, in a shuffled order.
pub(in crate::across_protocols) fn restorable(
    world: &World,
    oracle: &Oracle,
    snapshots: &[Snapshot],
) -> Vec<State> {
    let mut states = states(world, snapshots);
    states.retain(|state| match state.area {
        Area::Home(owner) => !logins_for(world, oracle, owner, state.instant).is_empty(),
        Area::Common | Area::Bucket => true,
    });
    let mut dice = Dice(0);
    let mut shuffled = Vec::new();
    while !states.is_empty() {
        shuffled.push(states.swap_remove(dice.below(states.len())));
    }
    shuffled
}

/// Restores each state, in a shuffled order. The oracle does not follow, so this ends a run.
pub(in crate::across_protocols) async fn check_restores(
    world: &World,
    oracle: &Oracle,
    snapshots: &[Snapshot],
    retention: &Retention,
) -> Result<(), Fault> {
    let mut shuffled = restorable(world, oracle, snapshots);
    // Inner homes come first, because an heir's earlier states do not have them.
    let depth = |area: Area| match area {
        Area::Home(owner) => oracle.depth(owner),
        Area::Common | Area::Bucket => 0,
    };
    shuffled.sort_by_key(|state| Reverse(depth(state.area)));
    let mut watched = Vec::from(User::ALL);
    let mut now = Snapshot::default();
    for state in shuffled {
        for owner in watched.extract_if(.., |it| oracle.depth(*it) > depth(state.area)) {
            world.unwatch_home(owner).await;
        }
        let said = restore(world, oracle, &state).await;
        now = Snapshot::take(world, &[state.area], &now).await;
        check_restored(state, said, &now, retention)?;
    }
    Ok(())
}

/// Compares the result of a restore with its state and its report.
pub(in crate::across_protocols) fn check_restored(
    state: State,
    said: Result<String, String>,
    now: &Snapshot,
    retention: &Retention,
) -> Result<(), Fault> {
    let is_finished = said.is_ok();
    let (Ok(report) | Err(report)) = said;
    let State { step, area, tree, .. } = state;
    let mut found = now.tree();
    found.retain(|at, _| at.area == area);
    let missing = difference(&tree, &found);
    let extra = difference(&found, &tree);
    let are_excused = missing.iter().all(|(at, content)| {
        let is_gone = retention.may_lack(area, *content) || retention.has_departed(area, *content);
        (is_gone && is_named(&report, at))
            || (retention.has_lost_folder(area) && is_named(&report, &at.parent()))
    });
    // A skipped file may stay where it is, and so may whatever has its name now.
    let strays =
        extra.keys().filter(|at| !is_named(&report, at) && !is_set_aside(&report, at)).count();
    let holds = is_finished && are_excused && strays <= missing.len();
    Property::Restore.require(holds, || {
        format!("the restore to step {step} lacks {missing:?}, leaves {extra:?}, says {report}")
    })
}
