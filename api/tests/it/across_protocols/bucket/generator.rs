//! Draws the actions of a run, in episodes on one key each.

use super::steps::{
    AUTHOR, Action, Change, Flaw, Key, Mode, Period, Policy, Prefix, Rule, Target, Way, Who,
};
use crate::across_protocols::generator::Dice;
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Step, User};

/// From this seed on, a versioned bucket is also suspended.
const SUSPENSIONS_FROM: u64 = 30_000;

pub(in crate::across_protocols) fn draw(dice: Dice, seed: u64, count: usize) -> Vec<Step> {
    let mut run = Run { dice, key: Key::Composed, actions: Vec::new() };
    let versioned_from = run.dice.pick(&[0, 0, 1, usize::MAX]);
    let mut episodes = 0;
    while run.actions.len() < count {
        if episodes == versioned_from {
            run.actions.push(Action::EnableVersioning);
        }
        run.key = run.dice.pick(&Key::ALL);
        if seed >= SUSPENSIONS_FROM && run.dice.one_in(2) {
            run.suspension();
        }
        match run.dice.below(if episodes < versioned_from { 4 } else { 9 }) {
            0..=1 => run.publication(),
            2 => run.expiry(),
            3 => run.other_protocols(),
            4..=5 => run.versions(),
            6 => run.denial(),
            _ => run.hold(),
        }
        episodes += 1;
    }
    run.actions.into_iter().map(Step::InBucket).collect()
}

struct Run {
    dice: Dice,
    key: Key,
    actions: Vec<Action>,
}

impl Run {
    fn add(&mut self, draw: impl FnOnce(&mut Self) -> Action) {
        let action = draw(self);
        self.actions.push(action);
    }

    /// A prefix becomes public, and then the policy or its author changes.
    fn publication(&mut self) {
        self.write_twins();
        self.add(Self::publish);
        self.add(Self::anything);
        let user = AUTHOR;
        let write = Action::Write { by: Who::User(User::Bob), key: self.key, way: Way::Put };
        match self.dice.below(7) {
            0 => self.actions.push(Action::Publish { policy: None }),
            1 => self.actions.extend([
                Action::SetAccess { user, is_open: false },
                write,
                Action::SetAccess { user, is_open: true },
            ]),
            2 => self.actions.extend([
                Action::SetSuspended { user, is_suspended: true },
                write,
                Action::SetSuspended { user, is_suspended: false },
            ]),
            3 => self.add(|it| Action::Leave { is_deleted: it.dice.one_in(2) }),
            4 => self.add(|it| it.deny(user)),
            _ => {
                self.key = self.dice.pick_except(&Key::ALL, self.key);
                self.add(Self::publish);
            }
        }
        self.add(Self::write);
    }

    fn expiry(&mut self) {
        self.write_twins();
        self.add(Self::write);
        self.add(Self::rule);
        self.actions.push(Action::WaitTwoDays);
        self.add(Self::anything);
        if self.dice.one_in(3) {
            self.actions.push(Action::SetRule { rule: None });
        }
        self.actions.push(Action::WaitTwoDays);
    }

    fn other_protocols(&mut self) {
        self.write_twins();
        self.add(|it| it.outside(&Change::ALL[..3]));
        for _ in 0..2 {
            self.add(|it| it.outside(&Change::ALL));
        }
    }

    /// Versions and markers pile up, and go again.
    fn versions(&mut self) {
        self.add(Self::write);
        self.add(Self::write);
        self.add(Self::delete);
        for _ in 0..2 {
            self.add(Self::anything);
            self.add(Self::delete_version);
        }
    }

    /// The version `null` is replaced. The next episode may find the bucket still suspended.
    fn suspension(&mut self) {
        self.add(Self::write);
        self.actions.push(Action::SuspendVersioning);
        self.add(Self::write);
        for _ in 0..2 {
            self.add(|it| match it.dice.below(5) {
                0 => it.write(),
                1 => it.delete(),
                2 => Action::Copy { by: it.writer(), from: it.target(), to: it.key },
                3 => it.delete_version(),
                _ => it.anything(),
            });
        }
        if self.dice.one_in(2) {
            self.actions.push(Action::EnableVersioning);
        }
    }

    /// Versions that were written under a denial get a marker, and then the key comes back.
    fn denial(&mut self) {
        let by = Who::Administrator;
        let key = self.key;
        let write = Action::Write { by, key, way: Way::Put };
        let undo = Action::DeleteVersion { by, at: Target { key, depth: 0 }, bypasses: false };
        let whom = self.dice.pick(&[AUTHOR, User::Bob]);
        self.actions.push(write);
        self.add(|it| it.deny(whom));
        self.actions.extend([write, write]);
        match self.dice.below(4) {
            0 => self.actions.push(undo),
            1 => self.actions.push(Action::Delete { by, key }),
            _ => {
                self.actions.push(Action::DeleteFolder { key });
                self.add(|it| it.write_to(key.twin()));
            }
        }
        self.add(|it| it.dice.pick(&[undo, undo, write]));
    }

    /// A version is held, and then people and rules try to end it.
    fn hold(&mut self) {
        let default = self.dice.one_in(2).then(|| self.period());
        self.actions.push(Action::EnableLock { default });
        self.add(Self::write);
        self.add(|it| it.change_hold(true));
        self.add(Self::delete_version);
        self.add(|it| it.change_hold(false));
        if self.dice.one_in(2) {
            self.add(Self::delete);
            self.add(Self::rule);
        }
        self.actions.push(Action::WaitTwoDays);
        self.add(Self::anything);
        self.add(Self::delete_version);
    }

    fn anything(&mut self) -> Action {
        let by = self.dice.pick(&[User::Ana, User::Bob, User::Bob, User::Eve]);
        let by = Who::User(by);
        let flaws = [Flaw::Expired, Flaw::TooLarge, Flaw::OtherKey, Flaw::UncoveredField];
        match self.dice.below(10) {
            0 => Action::Write { by, key: self.key, way: Way::Form },
            1 => Action::Write { by, key: self.key, way: Way::BadForm(self.dice.pick(&flaws)) },
            2 => Action::Copy { by, from: self.target(), to: self.dice.pick(&Key::ALL) },
            3 => Action::Delete { by, key: self.key },
            4 => self.delete_version(),
            5..=6 => self.outside(&Change::ALL),
            7 => self.publish(),
            8 => Action::Purge,
            _ => Action::WaitTwoDays,
        }
    }

    fn write_twins(&mut self) {
        self.add(|it| it.write_to(it.key.twin()));
        self.add(Self::write);
    }

    fn write(&mut self) -> Action {
        self.write_to(self.key)
    }

    fn write_to(&mut self, key: Key) -> Action {
        let way = self.dice.pick(&[Way::Put, Way::Joint, Way::Parts, Way::Form, Way::Form]);
        Action::Write { by: self.writer(), key, way }
    }

    fn delete(&mut self) -> Action {
        Action::Delete { by: self.writer(), key: self.key }
    }

    fn delete_version(&mut self) -> Action {
        Action::DeleteVersion {
            by: self.writer(),
            at: self.target(),
            bypasses: self.dice.one_in(2),
        }
    }

    fn change_hold(&mut self, is_on: bool) -> Action {
        let by = self.writer();
        let at = Target { key: self.key, depth: 0 };
        if self.dice.one_in(3) {
            return Action::SetLegalHold { by, at, is_on };
        }
        Action::Retain { by, at, period: self.period(), bypasses: self.dice.one_in(2) }
    }

    fn outside(&mut self, changes: &[Change]) -> Action {
        let via = self.dice.pick_except(&Protocol::ALL, Protocol::S3);
        Action::Outside { via, key: self.key, change: self.dice.pick(changes) }
    }

    fn publish(&mut self) -> Action {
        Action::Publish {
            policy: Some(Policy { prefix: self.prefix(), lists: self.dice.one_in(2) }),
        }
    }

    fn rule(&mut self) -> Action {
        let periods = [Some(1), Some(1), Some(3), None];
        let days = self.dice.pick(&periods);
        let noncurrent_days =
            self.dice.pick(if days.is_some() { &periods[..] } else { &periods[..3] });
        Action::SetRule { rule: Some(Rule { prefix: self.prefix(), days, noncurrent_days }) }
    }

    fn deny(&mut self, whom: User) -> Action {
        Action::Deny { whom, key: self.key, with_folder: self.dice.one_in(2) }
    }

    fn writer(&mut self) -> Who {
        self.dice.pick(&[Who::Administrator, Who::User(User::Ana), Who::User(User::Bob)])
    }

    fn target(&mut self) -> Target {
        Target { key: self.key, depth: self.dice.pick(&[0, 0, 0, 1, 1, 2]) }
    }

    fn period(&mut self) -> Period {
        let mode = self.dice.pick(&[Mode::Governance, Mode::Compliance]);
        Period { mode, days: self.dice.pick(&[1, 3, 9]) }
    }

    fn prefix(&mut self) -> Prefix {
        let covering = Vec::from_iter(Prefix::ALL.into_iter().filter(|it| it.covers(self.key)));
        self.dice.pick(&covering)
    }
}
