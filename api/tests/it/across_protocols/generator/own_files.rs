//! Draws a run in which people create files, ruin them, and undo a period that covers both.

use super::accidents::keep_saves_in_one_part;
use super::{Dice, Episode, usual_views};
use crate::across_protocols::places::{Name, Spot};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, Homes, Step, Undo, User};

pub(super) fn draw(dice: &mut Dice, count: usize, homes: Homes) -> Vec<Step> {
    let mut steps = vec![Step::Begin { homes }];
    while steps.len() < count {
        let mut episode = Episode::new(dice);
        episode.accident_with_own_files();
        steps.extend(episode.steps);
    }
    if homes == Homes::Spread {
        keep_saves_in_one_part(&mut steps);
    }
    steps
}

impl Episode<'_> {
    fn accident_with_own_files(&mut self) {
        // Their names differ, so that all are created before the first is overwritten.
        let first = self.dice.below(Name::FILES.len());
        let mut files = Vec::new();
        for name in Name::FILES.into_iter().cycle().skip(first).take(3) {
            let other = self.dice.pick(usual_views(self.by.user));
            files.push(Spot { view: self.dice.pick(&[self.at.view, other]), name });
        }
        for at in &files {
            self.by.via = self.dice.pick(&Protocol::ALL);
            self.steps.push(Step::Write { by: self.by, at: *at });
        }
        // The first file may be older than the period.
        let start = self.dice.below(2);
        for at in &files {
            self.at = *at;
            self.ruin();
        }
        if self.dice.one_in(3) {
            let user = self.dice.pick_except(&[User::Ana, User::Bob], self.by.user);
            let by = Actor { user, via: self.dice.pick(&Protocol::ALL) };
            let position = files.len() + self.dice.below(self.steps.len() - files.len() + 1);
            self.steps.insert(position, Step::Write { by, at: self.dice.pick(&files) });
        }
        let undo = Undo {
            author: self.by.user,
            steps: self.steps.len() - start,
            by_administrator: self.dice.one_in(2),
            recycles_new: self.dice.one_in(2),
            mends: self.dice.one_in(2),
        };
        self.steps.push(Step::Undo(undo));
        if !undo.mends {
            self.steps.push(Step::Undo(Undo { steps: undo.steps + 2, mends: true, ..undo }));
        }
    }

    fn ruin(&mut self) {
        self.by.via = self.dice.pick(&Protocol::ALL);
        let Self { by, at, .. } = *self;
        let write = Step::Write { by, at };
        let delete = Step::Delete { by, at };
        match self.dice.below(7) {
            0 => self.steps.push(write),
            1 => self.steps.extend([write; 2]),
            2 => self.steps.push(delete),
            3 => self.steps.extend([write, delete]),
            4 => self.steps.push(Step::Delete { by, at: Spot { name: at.name.top(), ..at } }),
            5 => self.add(Self::save),
            _ => {
                let locked = Spot { name: self.dice.pick_except(&Name::FILES, at.name), ..at };
                self.steps.extend([Step::Write { by, at: locked }, delete]);
            }
        }
    }
}
