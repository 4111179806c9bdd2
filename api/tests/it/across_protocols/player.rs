//! Plays steps, tells the oracle what was acknowledged, and checks the node after each.
//!
//! The node may refuse a step, which must then change nothing.

mod administration;
mod apps;
mod comments;
mod drop_box;
mod editor;
mod facts;
mod files;
mod handed_shares;
mod leaving;
mod moved_home;
mod returns;
mod saves;

use std::collections::{BTreeMap, BTreeSet};

use super::checks::readers::{self, Entrance};
use super::checks::{Fault, Property, difference, history};
use super::oracle::Oracle;
use super::places::{Area, Place};
use super::retention::Retention;
use super::snapshot::Snapshot;
use super::steps::{Content, Step, User};
use super::watchers::Watchers;
use super::world::World;

/// True if a step was acknowledged, and false if it was refused or had nothing to act on.
pub(super) type Played = Result<bool, Fault>;

pub(super) struct Player<'a> {
    world: &'a World,
    oracle: Oracle,
    retention: Retention,
    /// One from the start, and one after each step.
    snapshots: Vec<Snapshot>,
    /// The first snapshot that can be restored, since a home's move ends its past.
    history_start: usize,
    entrances: Vec<Entrance>,
    watched: Vec<handed_shares::Watched>,
    /// The ids of the entries that were ever denied to each user.
    denials: BTreeMap<User, BTreeSet<String>>,
    roles: BTreeMap<User, Vec<String>>,
    uploads: Vec<files::OpenUpload>,
    editing: editor::Editing,
    /// The last contents of the files that must be in a recycle bin.
    recycled: BTreeSet<Content>,
    /// The places at which a file was deleted through WebDAV.
    deleted: BTreeSet<Place>,
    /// The lineages of the files with comments.
    commented: BTreeSet<String>,
    writes: u32,
    has_accidents: bool,
    watchers: Option<Watchers>,
}

impl<'a> Player<'a> {
    pub(super) async fn new(world: &'a World) -> Self {
        let mut player = Self {
            world,
            oracle: Oracle::new(),
            retention: Retention::default(),
            snapshots: vec![Snapshot::default()],
            history_start: 0,
            entrances: Vec::new(),
            watched: handed_shares::Watched::first_cell(world),
            denials: BTreeMap::new(),
            roles: BTreeMap::new(),
            uploads: Vec::new(),
            editing: editor::Editing::default(),
            recycled: BTreeSet::new(),
            deleted: BTreeSet::new(),
            commented: BTreeSet::new(),
            writes: 0,
            has_accidents: false,
            watchers: None,
        };
        player.snapshots = vec![player.look().await];
        player.oracle.remember(&player.snapshots[0]);
        player
    }

    pub(super) async fn play(&mut self, step: Step) -> Played {
        self.world.trace(format_args!("step {}: {step}", self.snapshots.len()));
        let is_acknowledged = Box::pin(self.act(step)).await?;
        self.world.trace(format_args!("acknowledged: {is_acknowledged}"));
        self.oracle.give();
        let after = Snapshot { author: step.author(), ..self.look().await };
        self.record_and_check(after).await?;
        Ok(is_acknowledged)
    }

    async fn record_and_check(&mut self, after: Snapshot) -> Result<(), Fault> {
        self.oracle.remember(&after);
        for content in difference(&self.now().tree(), &after.tree()).into_values() {
            self.retention.supersede(content);
        }
        self.snapshots.push(after);
        self.check_tree()?;
        readers::check(self.world, &self.oracle, &self.snapshots, &self.entrances).await?;
        Box::pin(self.check_editors()).await?;
        if let Some((watchers, now)) = self.watchers.as_mut().zip(self.snapshots.last()) {
            watchers.check(&self.oracle, now)?;
        }
        self.check_ids().await
    }

    pub(super) async fn finish(mut self) -> Result<(), Fault> {
        if let Some(watchers) = &mut self.watchers {
            watchers.stop_hooks(self.world).await?;
        }
        self.check_past().await?;
        if self.has_accidents {
            return Box::pin(self.restore_all()).await;
        }
        history::check_restores(self.world, &self.oracle, self.history(), &self.retention).await
    }

    async fn act(&mut self, step: Step) -> Played {
        match step {
            Step::Begin { .. } => {
                self.has_accidents = true;
                Ok(true)
            }
            Step::Watch => {
                self.watchers = Box::pin(Watchers::start(self.world)).await;
                Ok(true)
            }
            Step::Undo(undo) => Box::pin(self.undo(undo)).await,
            Step::Write { by, at } => self.write(by, at).await,
            Step::Save { by, at, recipe } => self.save(by, at, recipe).await,
            Step::OpenParts { by, at } => self.open_parts(by, at).await,
            Step::CompleteParts { user } => self.complete_parts(user).await,
            Step::Move { by, from, to } => self.relocate(by, from, to).await,
            Step::Copy { by, from, to } => self.copy(by, from, to).await,
            Step::Delete { by, at } => self.delete(by, at).await,
            Step::Recreate { by, at, aside } => Box::pin(self.recreate(by, at, aside)).await,
            Step::DeleteVersion { by, at } => self.delete_version(by, at).await,
            Step::EmptyBucket { user, bucket } => self.empty_bucket(user, bucket).await,
            Step::Share { user, at, member } => self.share(user, at, member).await,
            Step::Deny { user, at, whom } => self.deny(&at.place(user), whom).await,
            Step::DenyRole { user, at, members } => self.deny_role(&at.place(user), members).await,
            Step::BanFolder { user, at, whom } => self.ban_folder(&at.place(user), whom).await,
            Step::BanName { whom } => self.ban_name(whom).await,
            Step::SetAccess { user, view, is_open } => self.set_access(user, view, is_open).await,
            Step::SetSuspended { user, is_suspended } => self.suspend(user, is_suspended).await,
            Step::InApp { user, at, action } => self.in_app(user, at, action).await,
            Step::OpenInEditor { user, at } => Box::pin(self.open_in_editor(user, at)).await,
            Step::SaveInEditor { user, is_last } => {
                Box::pin(self.save_in_editor(user, is_last)).await
            }
            Step::DropIn { user, at } => self.drop_in(user, at).await,
            Step::Leave(departure) => Box::pin(self.leave(departure)).await,
            Step::MoveHome { user, meanwhile } => Box::pin(self.move_home(user, meanwhile)).await,
            Step::Comment { user, at } => Box::pin(self.comment(user, at)).await,
            Step::DeleteInCell { user, at } => Box::pin(self.delete_in_cell(user, at)).await,
            Step::RestoreAsHeir { leaver } => self.restore_as_heir(leaver).await,
            Step::Recover { user, at, as_heir } => self.recover(user, at, as_heir).await,
            Step::EmptyBins => self.empty_bins().await,
            Step::Prune => self.prune().await,
            Step::Purge => self.purge().await,
            Step::Wait { pause } => self.wait(pause).await,
            Step::InBucket(_) => panic!("{step} belongs to another kind of run"),
        }
    }

    fn check_tree(&self) -> Result<(), Fault> {
        let expected = self.oracle.tree();
        let found = self.now().tree();
        Property::Tree.require(found == expected, || {
            let missing = difference(&expected, &found);
            format!("it lacks {missing:?}, and has {:?}", difference(&found, &expected))
        })?;
        let in_bins = self.now().currents().filter(|(at, _)| at.is_in_bin());
        let lost = &self.recycled - &BTreeSet::from_iter(in_bins.map(|(_, content)| content));
        Property::Bin.require(lost.is_empty(), || format!("no bin has {lost:?}"))
    }

    async fn check_past(&self) -> Result<(), Fault> {
        history::check_reads(self.world, self.history(), &self.retention).await
    }

    fn history(&self) -> &[Snapshot] {
        &self.snapshots[self.history_start..]
    }

    /// Returns the latest snapshot. During a step, that is the one before it.
    fn now(&self) -> &Snapshot {
        self.snapshots.last().expect("a run begins with a snapshot")
    }

    async fn look(&self) -> Snapshot {
        Snapshot::take(self.world, &Vec::from_iter(Area::all()), self.now()).await
    }

    fn new_content(&mut self) -> Content {
        self.writes += 1;
        Content(self.writes)
    }
}
