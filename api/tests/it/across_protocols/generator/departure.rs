//! The episode that ends some runs: a user leaves, and the others go on with the files.

use super::{Dice, Episode};
use crate::across_protocols::places::{Name, Spot, View};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, AppAction, Departure, Step, User};

pub(super) fn draw(dice: &mut Dice) -> Vec<Step> {
    let mut episode = Episode::new(dice);
    let leaver = episode.by.user;
    let heir = episode.dice.pick_except(&User::ALL, leaver);
    let third = User::ALL.into_iter().find(|it| ![leaver, heir].contains(it)).expect("three users");
    let name = episode.dice.pick(&Name::FILES);
    let lost = Spot { view: episode.dice.pick(&[View::Home, View::Home, View::CellFolder]), name };
    episode.create(lost);
    episode.last_shares(heir, third);
    episode.steps.push(Step::InApp { user: leaver, at: lost, action: AppAction::DeleteForGood });
    let first_gone = episode.steps.len() + 1;
    episode.leave(heir);
    episode.steps.push(Step::RestoreAsHeir { leaver });
    if !episode.dice.one_in(4) {
        let index = episode.dice.pick(&[first_gone, episode.steps.len()]);
        let as_heir = episode.dice.one_in(2);
        episode.steps.insert(index, Step::Recover { user: leaver, at: lost, as_heir });
    }
    for _ in 0..2 {
        episode.add(|it| it.step_of_heir(heir, third));
    }
    if episode.dice.one_in(3) {
        episode.by.user = heir;
        episode.leave(third);
    }
    episode.steps
}

impl Episode<'_> {
    /// The leaver shares something, and a restriction may bind the leaver, the heir or both.
    fn last_shares(&mut self, heir: User, third: User) {
        let user = self.by.user;
        let views = [View::Home, View::Home, View::CellFolder, View::Common, View::Bucket];
        self.at.view = self.dice.pick(&views);
        self.create(self.at);
        let at = self.file_or_folder();
        let view = at.view;
        let whom = self.dice.pick(&[user, user, heir]);
        let shares = [Some(third), None].map(|member| Step::Share { user, at, member });
        self.steps.extend(shares);
        let at = self.dice.pick(&[at, self.at, self.at]);
        match self.dice.below(6) {
            0..=2 => self.steps.push(Step::Deny { user, at, whom }),
            3 => {
                let common = Spot { view: View::Common, name: self.dice.pick(&Name::FILES) };
                self.steps.push(Step::Write { by: self.by, at: common });
                let at = self.dice.pick(&[at, common]);
                self.steps.push(Step::DenyRole { user, at, members: [user, heir] });
            }
            4 if matches!(view, View::Common | View::Bucket) => {
                self.steps.push(Step::SetAccess { user: whom, view, is_open: false });
            }
            _ => {}
        }
    }

    fn leave(&mut self, heir: User) {
        let user = self.by.user;
        let keeps_links = !self.dice.one_in(3);
        let plain = Departure { user, heir: Some(heir), keeps_links, is_deleted: false };
        let deletion = Departure { is_deleted: true, ..plain };
        let suspension = Step::SetSuspended { user, is_suspended: true };
        self.steps.extend(match self.dice.below(6) {
            0 => vec![Step::Leave(plain)],
            1 => vec![Step::Leave(deletion)],
            2 => vec![Step::Leave(plain), Step::Leave(deletion)],
            3..=4 => vec![suspension, Step::Leave(plain)],
            _ => vec![Step::Leave(Departure { heir: None, ..deletion }), Step::Leave(plain)],
        });
    }

    fn step_of_heir(&mut self, heir: User, third: User) -> Step {
        let by = Actor { user: heir, via: self.dice.pick(&Protocol::ALL) };
        let at = Spot { view: View::Inherited(self.by.user), ..self.at };
        let to = Spot { name: self.dice.pick_except(&Name::FILES, at.name), ..at };
        let top = Spot { name: at.name.top(), ..at };
        match self.dice.below(6) {
            0..=1 => Step::Write { by, at },
            2 => Step::Write { by, at: to },
            3 => Step::Move { by, from: at, to },
            4 => Step::Delete { by, at },
            _ => Step::Share { user: heir, at: top, member: Some(third) },
        }
    }
}
