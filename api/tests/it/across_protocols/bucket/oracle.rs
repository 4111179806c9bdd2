//! Says which versions each key has, which of them are held, and who may read them.
//!
//! - A member is given each content that is written to a key which is not denied to them.
//! - A version that was deleted by its id or by a rule is for administrators only.
//! - Anybody may read what is current below the public prefix, while the author may.

use std::collections::{BTreeMap, BTreeSet};

use super::steps::{AUTHOR, Key, Mode, Period, Policy, Rule, Target, Who};
use crate::across_protocols::oracle::Tree;
use crate::across_protocols::places::Place;
use crate::across_protocols::steps::{Content, User};

#[derive(Clone, Copy, Debug)]
pub(super) struct Hold {
    pub(super) mode: Mode,
    pub(super) until_day: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Version {
    /// Absent until a listing has shown it.
    pub(super) id: Option<String>,
    /// A delete marker has none.
    pub(super) content: Option<Content>,
    pub(super) hold: Option<Hold>,
    pub(super) has_legal_hold: bool,
    /// True if it was written before the versioning.
    is_undated: bool,
    written_on: u64,
    superseded_on: u64,
}

impl Version {
    /// Returns the retention that binds a request. Only an administrator's bypass counts.
    pub(super) fn binding(&self, day: u64, is_bypassed: bool) -> Option<Hold> {
        self.hold.filter(|it| day < it.until_day && !(is_bypassed && it.mode == Mode::Governance))
    }

    pub(super) fn is_held(&self, day: u64, is_bypassed: bool) -> bool {
        self.has_legal_hold || self.binding(day, is_bypassed).is_some()
    }
}

#[derive(Default)]
pub(super) struct Oracle {
    /// The newest comes first. A plain bucket has at most one for each key.
    pub(super) stacks: BTreeMap<Key, Vec<Version>>,
    pub(super) day: u64,
    pub(super) is_versioned: bool,
    /// True while versioning is suspended.
    pub(super) writes_null: bool,
    pub(super) is_locked: bool,
    pub(super) default_period: Option<Period>,
    pub(super) policy: Option<Policy>,
    /// The user to whom a hand-over has passed the policy.
    pub(super) heir: Option<User>,
    pub(super) rule: Option<Rule>,
    pub(super) members: BTreeSet<User>,
    pub(super) suspended: BTreeSet<User>,
    /// The contents that several versions may have, so that deleting one hides nothing.
    pub(super) copied: BTreeSet<Content>,
    denials: BTreeSet<(User, Place)>,
    ever_denied: BTreeSet<(User, Key)>,
    given: BTreeSet<(User, Content)>,
    hidden: BTreeSet<Content>,
}

impl Oracle {
    pub(super) fn new() -> Self {
        let stacks = BTreeMap::from(Key::ALL.map(|key| (key, Vec::new())));
        Self { stacks, members: BTreeSet::from([User::Ana, User::Bob]), ..Self::default() }
    }

    pub(super) fn current(&self, key: Key) -> Option<Content> {
        self.stacks[&key].first()?.content
    }

    pub(super) fn tree(&self) -> Tree {
        Key::ALL.into_iter().filter_map(|key| Some((key.place(), self.current(key)?))).collect()
    }

    pub(super) fn stack(&mut self, key: Key) -> &mut Vec<Version> {
        self.stacks.entry(key).or_default()
    }

    pub(super) fn index_of(&self, at: Target) -> Option<usize> {
        at.depth.checked_rem(self.stacks[&at.key].len())
    }

    pub(super) fn is_active(&self, user: User) -> bool {
        self.members.contains(&user) && !self.suspended.contains(&user)
    }

    /// Says whether somebody may use a key. That is left open once a denied file has been deleted.
    pub(super) fn may_use(&self, by: Who, key: Key) -> Option<bool> {
        let Who::User(user) = by else { return Some(true) };
        if !self.is_active(user) || self.is_denied(user, key) {
            return Some(false);
        }
        (!self.ever_denied.contains(&(user, key))).then_some(true)
    }

    pub(super) fn has_lost_denial(&self, key: Key) -> bool {
        self.ever_denied.iter().any(|(user, at)| *at == key && !self.is_denied(*user, key))
    }

    pub(super) fn may_read(&self, user: User, content: Content) -> bool {
        self.is_active(user)
            && self.given.contains(&(user, content))
            && (!self.hidden.contains(&content) || self.copied.contains(&content))
    }

    pub(super) fn publisher(&self) -> User {
        self.heir.unwrap_or(AUTHOR)
    }

    /// Returns the content that a stranger may get for a key.
    pub(super) fn public(&self, key: Key) -> Option<Content> {
        let is_open = self.policy?.prefix.covers(key)
            && !self.is_denied(AUTHOR, key)
            && !self.is_denied(self.publisher(), key);
        self.current(key).filter(|content| is_open && self.may_read(self.publisher(), *content))
    }

    pub(super) fn hold_for(&self, period: Period) -> Hold {
        Hold { mode: period.mode, until_day: self.day + period.days }
    }

    pub(super) fn write(&mut self, key: Key, content: Content) {
        for user in User::ALL {
            if !self.is_denied(user, key) {
                self.given.insert((user, content));
            }
        }
        let hold = self.default_period.map(|period| self.hold_for(period));
        let mut version = Version { content: Some(content), hold, ..Version::default() };
        if !self.is_versioned {
            self.stack(key).clear();
            version.id = Some("null".to_owned());
            version.is_undated = true;
        }
        self.push(key, version);
    }

    pub(super) fn delete(&mut self, key: Key) {
        if self.is_versioned {
            self.push(key, Version::default());
        } else {
            self.stack(key).clear();
        }
        self.end_denials(&key.place());
    }

    pub(super) fn delete_version(&mut self, key: Key, index: usize) {
        let version = self.stack(key).remove(index);
        self.hidden.extend(version.content);
        // A version from before versioning has no date in its id, so its age begins again.
        let day = self.day;
        let promoted = self.stack(key).first_mut().filter(|_| index == 0);
        if let Some(null) = promoted.filter(|it| it.is_undated) {
            null.written_on = day;
        }
        if self.current(key).is_none() {
            self.end_denials(&key.place());
        }
    }

    pub(super) fn deny(&mut self, user: User, place: Place) {
        let keys = Key::ALL.into_iter().filter(|key| key.place().is_within(&place));
        self.ever_denied.extend(keys.map(|key| (user, key)));
        self.denials.insert((user, place));
    }

    /// Frees a name of its denials. The contents that were written under them stay withheld.
    pub(super) fn end_denials(&mut self, place: &Place) {
        self.denials.retain(|(_, denied)| denied != place);
    }

    /// Deletes all that the rule has made due.
    pub(super) fn expire(&mut self) {
        let Some(rule) = self.rule else { return };
        let day = self.day;
        let is_due = |since: u64, days: Option<u64>| days.is_some_and(|days| since + days < day);
        for key in Key::ALL.into_iter().filter(|key| rule.prefix.covers(*key)) {
            if self.current(key).is_some() && is_due(self.stacks[&key][0].written_on, rule.days) {
                self.delete(key);
            }
            for index in (1..self.stacks[&key].len()).rev() {
                let old = &self.stacks[&key][index];
                if is_due(old.superseded_on, rule.noncurrent_days) && !old.is_held(day, false) {
                    self.delete_version(key, index);
                }
            }
            if let [marker] = &self.stacks[&key][..]
                && is_due(marker.written_on, rule.days)
            {
                self.delete_version(key, 0);
            }
        }
    }

    fn push(&mut self, key: Key, mut version: Version) {
        let day = self.day;
        if let Some(newest) = self.stack(key).first_mut() {
            newest.superseded_on = day;
        }
        if self.writes_null {
            version.id = Some("null".to_owned());
            if let Some(index) = self.stacks[&key].iter().position(|it| it.id == version.id) {
                let former = self.stack(key).remove(index);
                self.hidden.extend(former.content);
            }
        }
        self.stack(key).insert(0, Version { written_on: day, ..version });
    }

    fn is_denied(&self, user: User, key: Key) -> bool {
        self.denials.iter().any(|(whom, place)| *whom == user && key.place().is_within(place))
    }
}
