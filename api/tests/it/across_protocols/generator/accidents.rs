//! Draws a run in which people undo their changes, under security policies.

use super::{Dice, Episode};
use crate::across_protocols::places::{Name, Spot, View};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::recipes::Recipe;
use crate::across_protocols::steps::{Actor, Homes, Step, Undo, User};

pub(super) fn draw(dice: &mut Dice, count: usize, homes: Homes) -> Vec<Step> {
    let mut steps = vec![Step::Begin { homes }];
    let mut episodes = 0;
    while steps.len() < count {
        let mut episode = Episode::new(dice);
        match if episodes < 2 { episodes } else { episode.dice.below(8) } {
            0 => episode.accident_under_policy(),
            1 => episode.accident_in_cell(),
            2 => episode.saves(),
            3 => episode.reused_name(),
            4 => episode.disturbed_upload(),
            5 => episode.destruction(),
            6 => episode.recreated_folder(),
            _ => episode.anything(),
        }
        if !matches!(episode.steps.last(), Some(Step::Undo(_))) {
            let length = 1 + episode.dice.below(episode.steps.len() + 3);
            episode.undo(length);
        }
        steps.extend(episode.steps);
        episodes += 1;
    }
    if homes == Homes::Spread {
        keep_saves_in_one_part(&mut steps);
    }
    steps
}

/// A member's draft would be in another part than the cell, so its move would be no save.
pub(super) fn keep_saves_in_one_part(steps: &mut [Step]) {
    for step in steps {
        if let Step::Save { at, recipe, .. } = step
            && (at.view, *recipe) == (View::Cell, Recipe::FromDraft)
        {
            *recipe = Recipe::RenameOver;
        }
    }
}

impl Episode<'_> {
    fn accident_under_policy(&mut self) {
        self.at = Spot { view: View::Common, name: self.dice.pick(&[Name::HrPay, Name::SentPay]) };
        let Self { by, at, .. } = *self;
        let whom = self.dice.pick_except(&[User::Bob, User::Eve], by.user);
        let folder = Spot { name: at.name.top(), ..at };
        let bans = [Step::BanFolder { user: by.user, at: folder, whom }, Step::BanName { whom }];
        // Only what is written after the ban was never given.
        self.steps.extend([Step::Write { by, at }, self.dice.pick(&bans), Step::Write { by, at }]);
        self.accident();
    }

    fn accident_in_cell(&mut self) {
        self.by.user = self.dice.pick(&[User::Ana, User::Bob]);
        self.at.view = View::Cell;
        self.create(self.at);
        self.accident();
    }

    /// The user damages the episode's file while others work, and that is undone.
    fn accident(&mut self) {
        let start = self.steps.len();
        let Self { by, at, .. } = *self;
        self.add(|it| if it.dice.one_in(2) { it.save() } else { Step::Write { by, at } });
        if self.dice.one_in(2) {
            let item = self.file_or_folder();
            self.add(|it| it.share_or_deny(item));
        }
        let from = self.file_or_folder();
        match self.dice.below(3) {
            0 => self.steps.push(Step::Delete { by, at: from }),
            1 => self.add(|it| Step::Move { by, from, to: it.elsewhere(from) }),
            _ => self.add(Self::any_step),
        }
        if !self.dice.one_in(3) {
            let user = self.dice.pick_except(&[User::Ana, User::Bob], by.user);
            let by = Actor { user, via: self.dice.pick(&Protocol::ALL) };
            let at = Spot { name: self.dice.pick(&Name::FILES), ..at };
            let position = start + self.dice.below(self.steps.len() - start + 1);
            self.steps.insert(position, Step::Write { by, at });
        }
        self.undo(self.steps.len() - start);
    }

    fn undo(&mut self, steps: usize) {
        self.steps.push(Step::Undo(Undo {
            author: self.by.user,
            steps,
            by_administrator: self.dice.one_in(2),
            recycles_new: self.dice.one_in(2),
            mends: false,
        }));
    }
}
