//! Plays the actions, tells the oracle what they mean, and checks the bucket after each.

mod administration;
mod objects;
mod outside;
mod readers;
mod versions;

use std::collections::{BTreeMap, BTreeSet};

use super::oracle::Oracle;
use super::steps::{Action, Key, Who};
use crate::across_protocols::checks::{Fault, Property, difference, history};
use crate::across_protocols::oracle;
use crate::across_protocols::places::Area;
use crate::across_protocols::player::Played;
use crate::across_protocols::protocols::{Client, Protocol};
use crate::across_protocols::retention::Retention;
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Content};
use crate::across_protocols::world::{Account, World};

pub(in crate::across_protocols) struct BucketPlayer<'a> {
    world: &'a World,
    oracle: Oracle,
    retention: Retention,
    /// One from the start, and one after each action.
    snapshots: Vec<Snapshot>,
    /// The content of each id that S3 has ever listed.
    ids: BTreeMap<(Key, String), Content>,
    /// The author's key for the bucket.
    application: Option<Account>,
    has_author_left: bool,
    writes: u32,
}

/// Checks that an action was acknowledged if, and only if, it is allowed.
fn judged(is_acknowledged: bool, is_allowed: bool) -> Played {
    let verdict = if is_acknowledged { "acknowledged" } else { "refused" };
    Property::Answers.require(is_acknowledged == is_allowed, || format!("it is {verdict}"))?;
    Ok(is_acknowledged)
}

impl<'a> BucketPlayer<'a> {
    pub(in crate::across_protocols) fn new(world: &'a World) -> Self {
        Self {
            world,
            oracle: Oracle::new(),
            retention: Retention::default(),
            snapshots: vec![Snapshot::default()],
            ids: BTreeMap::new(),
            application: None,
            has_author_left: false,
            writes: 0,
        }
    }

    pub(in crate::across_protocols) async fn play(&mut self, action: Action) -> Played {
        self.world.trace(format_args!("step {}: {action:?}", self.snapshots.len()));
        let is_acknowledged = Box::pin(self.act(action)).await?;
        self.expire().await;
        let after = Snapshot::take(self.world, &[Area::Bucket], self.now()).await;
        self.note_losses(&after);
        let found = after.tree();
        self.snapshots.push(after);
        let expected = self.oracle.tree();
        Property::Tree.require(found == expected, || format!("{found:?} is not {expected:?}"))?;
        self.check_versions().await?;
        self.check_readers().await?;
        Ok(is_acknowledged)
    }

    pub(in crate::across_protocols) async fn finish(mut self) -> Result<(), Fault> {
        self.check_past().await?;
        if self.oracle.is_versioned {
            return history::check_copies(self.world, &self.snapshots, &self.retention).await;
        }
        // The rule would delete again what a restore brings back.
        self.set_rule(None).await?;
        let homes = oracle::Oracle::new();
        history::check_restores(self.world, &homes, &self.snapshots, &self.retention).await
    }

    async fn act(&mut self, action: Action) -> Played {
        match action {
            Action::Write { by, key, way } => self.write(by, key, way).await,
            Action::Copy { by, from, to } => self.copy(by, from, to).await,
            Action::Delete { by, key } => self.delete(by, key).await,
            Action::DeleteFolder { key } => self.delete_folder(key).await,
            Action::DeleteVersion { by, at, bypasses } => {
                self.delete_version(by, at, bypasses).await
            }
            Action::Retain { by, at, period, bypasses } => {
                self.retain(by, at, period, bypasses).await
            }
            Action::SetLegalHold { by, at, is_on } => self.set_legal_hold(by, at, is_on).await,
            Action::Outside { via, key, change } => self.outside(via, key, change).await,
            Action::Publish { policy } => self.publish(policy).await,
            Action::SetRule { rule } => self.set_rule(rule).await,
            Action::EnableVersioning => self.enable_versioning().await,
            Action::SuspendVersioning => self.suspend_versioning().await,
            Action::EnableLock { default } => self.enable_lock(default).await,
            Action::Deny { whom, key, with_folder } => self.deny(whom, key, with_folder).await,
            Action::SetAccess { user, is_open } => self.set_access(user, is_open).await,
            Action::SetSuspended { user, is_suspended } => self.suspend(user, is_suspended).await,
            Action::Leave { is_deleted } => self.leave(is_deleted).await,
            Action::Purge => self.purge().await,
            Action::WaitTwoDays => self.wait().await,
        }
    }

    /// Notes what a purge may now take from the past: the contents of deleted files, and in a
    /// versioned bucket those of replaced ones, which S3 keeps by their ids.
    fn note_losses(&mut self, after: &Snapshot) {
        let mut lost = BTreeSet::new();
        for place in difference(&self.now().tree(), &after.tree()).keys() {
            if self.oracle.is_versioned || !after.files.contains_key(place) {
                lost.extend(self.now().files[place].versions.iter().filter_map(|it| it.content));
            }
        }
        self.retention.destroy(Vec::from_iter(lost));
    }

    async fn check_past(&self) -> Result<(), Fault> {
        history::check_reads(self.world, &self.snapshots, &self.retention).await
    }

    fn client(&self, by: Who) -> Client<'a> {
        match by {
            Who::Administrator => self.world.admin(Protocol::S3),
            Who::User(user) => self.world.client(Actor { user, via: Protocol::S3 }),
        }
    }

    fn now(&self) -> &Snapshot {
        self.snapshots.last().expect("a run begins with a snapshot")
    }

    fn new_content(&mut self) -> Content {
        self.writes += 1;
        Content(self.writes)
    }
}
