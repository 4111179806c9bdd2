//! Compares what each share serves before and after somebody leaves, with the answer that names
//! the shares that stop. Only observations are compared, so no rule of the product is repeated.

use std::collections::BTreeSet;

use serde_json::Value;

use super::Player;
use super::facts::{Fact, Facts};
use crate::across_protocols::checks::readers::{self, Entrance};
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::oracle::{CELL, Reader, ShareId};
use crate::across_protocols::places::{Area, View};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, Circumstance, Content, Departure, User};
use crate::across_protocols::world::World;

/// A share, with one of its readers.
pub(super) struct Watched {
    pub(super) id: ShareId,
    pub(super) uuid: String,
    /// The id of the shared item. It is empty for the first cell, whose folder stays in place.
    pub(super) item: String,
    pub(super) entrance: Entrance,
    pub(super) is_file: bool,
}

impl Watched {
    pub(super) fn first_cell(world: &World) -> Vec<Self> {
        Vec::from([User::Bob, User::Eve].map(|user| Self {
            id: CELL,
            uuid: world.cell.uuid.clone(),
            item: String::new(),
            entrance: Entrance { reader: Reader::User(user), top: world.top(View::Cell) },
            is_file: false,
        }))
    }

    fn is_link(&self) -> bool {
        matches!(self.entrance.reader, Reader::Visitor(_))
    }
}

/// The state before a departure.
pub(super) struct Before {
    /// One for each watched share.
    shares: Vec<Observation>,
    /// `None` unless the home is about to change its part.
    facts: Option<Facts>,
}

#[derive(Debug)]
struct Observation {
    owner: User,
    /// True for the link of a disabled owner, which shows nothing until it has another.
    is_resting: bool,
    is_open: bool,
    current: BTreeSet<Content>,
    /// Also the old versions, the recycle bin and the past.
    all: BTreeSet<Content>,
}

impl Player<'_> {
    async fn observe(&self, share: &Watched) -> Observation {
        let top = &share.entrance.top;
        let mut all = BTreeSet::new();
        let archive = match share.entrance.reader {
            Reader::User(user) => {
                let client = self.world.client(Actor { user, via: Protocol::Dav });
                all = readers::served(&client, &self.snapshots, top).await;
                client.archive(top).await
            }
            Reader::Visitor(_) => {
                self.world.send("visitor", http::Request::get(format!("{top}/download/")), "").await
            }
        };
        let current = BTreeSet::from_iter(Content::all_in(&archive.text()));
        all.extend(current.iter().copied());
        let owner = self.oracle.owner(share.id);
        let is_resting = share.is_link() && self.oracle.is_suspended(owner);
        let is_open = if share.is_file { !current.is_empty() } else { archive.status.is_success() };
        Observation { owner, is_resting, is_open, current, all }
    }

    /// Lets the heir try the leaver's cells from now on.
    pub(super) fn open_cells_to(&mut self, heir: User, leaver: User) {
        for share in self.watched.iter().filter(|it| it.id != CELL && !it.is_link()) {
            if self.oracle.owner(share.id) == leaver {
                let top = share.entrance.top.clone();
                self.entrances.push(Entrance { reader: Reader::User(heir), top });
            }
        }
    }

    pub(super) async fn check_shares(
        &self,
        departure: Departure,
        before: &Before,
        answer: &Value,
    ) -> Result<(), Fault> {
        let changes_part = before.facts.is_some();
        for (share, before) in self.watched.iter().zip(&before.shares) {
            let Entrance { reader, top } = &share.entrance;
            if *reader == Reader::User(departure.user) {
                continue;
            }
            let after = self.observe(share).await;
            let is_named = answer["Ended"].to_string().contains(&share.uuid);
            let fault =
                |what| format!("{top} {what} for {reader:?}: {before:?}, {after:?}, {answer}");
            let is_heir = departure.heir.map(Reader::User) == Some(*reader);
            let may_gain = is_heir || before.is_resting;
            Property::Readers
                .require(may_gain || after.all.is_subset(&before.all), || fault("serves more"))?;
            if is_named {
                Property::Shares.require(is_heir || after.all.is_empty(), || fault("goes on"))?;
                let is_needless = self.must_go_on(departure, share, before);
                Property::Shares.require(!is_needless, || fault("ends without need"))?;
                continue;
            }
            Property::Shares.require(after.is_open || !before.is_open, || fault("ends unnamed"))?;
            // A share never shows what is denied to its owner.
            let may_shrink =
                !self.denials_of(after.owner).is_subset(&self.denials_of(before.owner));
            let mut lost = before.all.difference(&after.all);
            // Instants stay behind in the old part. The versions are then compared as facts.
            let is_whole = before.current.is_subset(&after.current)
                && (changes_part || lost.all(|it| self.retention.may_lack(Area::Common, *it)));
            Property::Shares.require(may_shrink || is_whole, || fault("serves less"))?;
        }
        Ok(())
    }

    /// Records the state before a departure.
    pub(super) async fn before(&self, departure: Departure) -> Result<Before, Fault> {
        let Departure { user, heir, .. } = departure;
        let part = |user| self.world.node.home_group(&self.world.id(user));
        let mut facts = None;
        if self.oracle.holder(user) == user && heir.is_some_and(|heir| part(heir) != part(user)) {
            self.check_past().await?;
            facts = Some(self.facts().await);
        }
        let mut shares = Vec::new();
        for share in &self.watched {
            shares.push(self.observe(share).await);
        }
        Ok(Before { shares, facts })
    }

    /// Applies the rule on moves between parts to a hand-over. The heir takes the leaver's place in
    /// the personal files, and [`Self::check_shares`] judges the shares that begin or end to work.
    pub(super) async fn check_changed_part(
        &mut self,
        departure: Departure,
        before: Before,
        answer: &Value,
    ) -> Result<(), Fault> {
        let (Some(mut facts), Some(heir)) = (before.facts, departure.heir) else { return Ok(()) };
        let mut after = self.facts().await;
        let leaver = Reader::User(departure.user);
        let home = self.world.top(View::Home);
        let inherited = self.world.top(View::Inherited(departure.user));
        let is_alike = self.denials_of(heir).is_subset(&self.denials_of(departure.user));
        let own = facts.iter().filter(|it| is_alike && it.reader == leaver && it.is_below(&home));
        let passed_on = Facts::from_iter(own.map(|it| Fact {
            reader: Reader::User(heir),
            path: it.path.replacen(&home, &inherited, 1),
            ability: it.ability.clone(),
        }));
        self.compare(&passed_on, &(&after & &passed_on), Circumstance::Usual)?;

        let handed = self.watched.iter().zip(&before.shares);
        let handed = Vec::from_iter(handed.filter(|(_, was)| was.owner == departure.user));
        let is_judged = |fact: &Fact| {
            let is_heir = fact.reader == Reader::User(heir);
            let changes = |(share, was): &(&Watched, &Observation)| {
                let is_named = answer["Ended"].to_string().contains(&share.uuid);
                fact.is_below(&share.entrance.top)
                    && (is_heir || is_named || was.is_resting || !is_alike)
            };
            fact.reader != leaver
                && !(is_heir && fact.is_below(&inherited))
                && !handed.iter().any(changes)
        };
        facts.retain(is_judged);
        after.retain(is_judged);
        self.compare(&facts, &after, Circumstance::Usual)?;
        self.history_start = self.snapshots.len();
        Ok(())
    }

    /// Returns true if a share works, and the administrator has treated its two owners alike.
    fn must_go_on(&self, departure: Departure, share: &Watched, before: &Observation) -> bool {
        let Some(heir) = departure.heir else { return false };
        let mut files = self.oracle.tree();
        files.retain(|_, content| before.current.contains(&*content));
        (departure.keeps_links || !share.is_link())
            && self.denials_of(heir) == self.denials_of(departure.user)
            && !files.is_empty()
            && files.keys().all(|at| self.oracle.can_open(heir, at.area))
    }
}
