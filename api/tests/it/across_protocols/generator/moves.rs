//! Draws a run in which Ana's home gets a past that her shares hide, and then changes its part
//! twice: by a move, and by another move or a hand-over.

use super::{Dice, Episode, accidents};
use crate::across_protocols::places::{Name, Spot, View};
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::{Actor, Circumstance, Departure, Homes, Step, User};

const OWNER: User = User::Ana;

pub(super) fn draw(dice: &mut Dice) -> Vec<Step> {
    let mut steps = vec![Step::Begin { homes: Homes::Spread }];
    let mut other = Episode::new(dice);
    match other.dice.below(6) {
        0 => other.saves(),
        1 => other.reused_name(),
        2 => other.anything(),
        _ => {}
    }
    steps.extend(other.steps);
    accidents::keep_saves_in_one_part(&mut steps);

    let mut episode = Episode::new(dice);
    episode.by = Actor { user: OWNER, via: episode.dice.pick(&[Protocol::Rest, Protocol::Dav]) };
    episode.bin_enters_cell();
    episode.shared_folder_wanders();
    if episode.dice.one_in(4) {
        episode.add(|it| it.deny(Spot { view: View::CellFolder, name: Name::Hr }));
    }
    let mut user = OWNER;
    if !episode.dice.one_in(3) {
        episode.move_home(user);
        episode.revise(Spot { view: View::Home, name: Name::SentOffer });
    }
    if episode.dice.one_in(2) {
        user = episode.dice.pick_except(&User::ALL, OWNER);
        if episode.dice.one_in(3) {
            episode.steps.push(Step::SetSuspended { user: OWNER, is_suspended: true });
        }
        let is_deleted = episode.dice.one_in(3);
        let departure = Departure { user: OWNER, heir: Some(user), keeps_links: true, is_deleted };
        episode.steps.push(Step::Leave(departure));
    }
    episode.move_home(user);
    steps.extend(episode.steps);
    steps
}

impl Episode<'_> {
    /// A folder with a bin, versions and comments of its own is moved into the first cell.
    fn bin_enters_cell(&mut self) {
        let [kept, deleted, from] =
            [Name::HrOffer, Name::HrPay, Name::Hr].map(|name| Spot { view: View::Home, name });
        self.revise(kept);
        self.steps.extend([
            Step::Write { by: self.by, at: deleted },
            Step::DeleteInCell { user: OWNER, at: deleted },
            Step::Move { by: self.by, from, to: Spot { view: View::CellFolder, ..from } },
        ]);
        self.revise(Spot { view: View::Cell, ..kept });
    }

    /// A folder with a cell and a link may spend some time in another folder or workspace.
    fn shared_folder_wanders(&mut self) {
        let Self { by, .. } = *self;
        let file = Spot { view: View::Home, name: Name::SentOffer };
        let home = Spot { name: Name::Sent, ..file };
        let member = self.dice.pick_except(&User::ALL, OWNER);
        self.steps.push(Step::Write { by, at: file });
        let share = |member| Step::Share { user: OWNER, at: home, member };
        self.steps.extend([Some(member), None].map(share));
        let view = self.dice.pick(&[View::CellFolder, View::CellFolder, View::Common, View::Home]);
        if view == View::Home {
            return self.revise(file);
        }
        let away = Spot { view, ..home };
        self.steps.push(Step::Move { by, from: home, to: away });
        self.revise(Spot { view, ..file });
        self.steps.push(Step::Move { by, from: away, to: home });
    }

    fn revise(&mut self, at: Spot) {
        let write = Step::Write { by: self.by, at };
        self.steps.extend([write, Step::Comment { user: self.by.user, at }, write]);
    }

    fn move_home(&mut self, user: User) {
        self.add(|it| Step::MoveHome { user, meanwhile: it.dice.pick(&Circumstance::ALL) });
    }
}
