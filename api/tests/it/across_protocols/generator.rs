//! Draws steps. Independent steps rarely meet, so they come in *episodes*: one user creates a file,
//! perhaps shares or restricts it, and then works on it for a few steps. Unrelated steps interrupt.

mod accidents;
mod departure;
mod moves;
mod own_files;

use std::ops::Range;

use super::bucket;
use super::places::{Name, Spot, View};
use super::protocols::Protocol;
use super::recipes::Recipe;
use super::steps::{Actor, AppAction, Bucket, Circumstance, Homes, Pause, Step, User};

/// A SplitMix64 generator, so that no upgrade of a library changes the meaning of a seed.
pub(super) struct Dice(pub(super) u64);

impl Dice {
    pub(super) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        usize::try_from(mixed >> 32).expect("32 bits fit") % bound
    }

    pub(super) fn one_in(&mut self, cases: usize) -> bool {
        self.below(cases) == 0
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }

    pub(super) fn pick_except<T: Copy + PartialEq>(&mut self, choices: &[T], except: T) -> T {
        self.pick(&Vec::from_iter(choices.iter().copied().filter(|it| *it != except)))
    }
}

/// Above this seed, every third run ends with a departure.
const DEPARTURES_ABOVE: u64 = 100;
/// Above this seed, another third of the runs plays with the settings of the bucket.
const BUCKETS_ABOVE: u64 = 200;
/// Above this seed, the last third also makes folders again.
const RECREATIONS_ABOVE: u64 = 300;
/// From this seed on, two runs in five have accidents instead, and one of them spread homes.
const ACCIDENTS_FROM: u64 = 10_000;
/// From this seed on, half of the plain runs also use the office editor.
const EDITORS_FROM: u64 = 20_000;
/// From this seed on, half of the runs with spread homes also move one of them.
const HOME_MOVES_FROM: u64 = 40_000;
/// These seeds are about moves between parts.
const MOVES: Range<u64> = 50_000..60_000;
/// So is every eleventh seed from this one on, which includes those that are taken from the clock.
const SOME_MOVES_FROM: u64 = 1_000_000;
/// In these seeds, people ruin files of their own.
const OWN_FILES: Range<u64> = 70_000..80_000;
/// So they do in every thirteenth seed from this one on.
const SOME_OWN_FILES_FROM: u64 = 1_000_000;

/// Returns about `count` steps, or more.
pub(super) fn draw(seed: u64, count: usize) -> Vec<Step> {
    let mut dice = Dice(seed);
    if MOVES.contains(&seed) || (seed >= SOME_MOVES_FROM && seed.is_multiple_of(11)) {
        return moves::draw(&mut dice);
    }
    if OWN_FILES.contains(&seed) || (seed >= SOME_OWN_FILES_FROM && seed.is_multiple_of(13)) {
        let homes = if seed.is_multiple_of(3) { Homes::Spread } else { Homes::Together };
        return own_files::draw(&mut dice, count, homes);
    }
    if seed >= ACCIDENTS_FROM && seed % 5 < 2 {
        let homes = if seed % 5 == 1 { Homes::Spread } else { Homes::Together };
        let mut steps = accidents::draw(&mut dice, count, homes);
        if seed >= HOME_MOVES_FROM && seed % 10 == 1 {
            let user = dice.pick(&[User::Ana, User::Ana, User::Bob]);
            let position = steps.len() - dice.below(steps.len() / 2);
            steps.insert(position, Step::MoveHome { user, meanwhile: Circumstance::Usual });
        }
        return steps;
    }
    if seed > BUCKETS_ABOVE && seed % 3 == 1 {
        return bucket::generator::draw(dice, seed, count);
    }
    let mut steps = Vec::new();
    let has_departure = seed > DEPARTURES_ABOVE && seed.is_multiple_of(3);
    let count = if has_departure { count / 2 } else { count };
    while steps.len() < count {
        let mut episode = Episode::new(&mut dice);
        let recreates = seed > RECREATIONS_ABOVE
            && seed % 3 == 2
            && (steps.is_empty() || episode.dice.one_in(3));
        match episode.dice.below(12) {
            _ if recreates => episode.recreated_folder(),
            0..=2 => episode.saves(),
            3..=5 => episode.reused_name(),
            6..=7 => episode.disturbed_upload(),
            8..=9 => episode.destruction(),
            10 => episode.absence(),
            _ => episode.anything(),
        }
        for step in episode.steps {
            steps.push(step);
            if dice.one_in(12) {
                steps.push(Episode::new(&mut dice).any_step());
            }
        }
    }
    // Some runs must outlast the history.
    if seed.is_multiple_of(10) {
        for _ in 0..4 {
            steps.insert(dice.below(steps.len()), Step::Wait { pause: Pause::TwoDays });
        }
    }
    if seed >= EDITORS_FROM && seed % 4 < 2 {
        add_editor_steps(&mut dice, &mut steps);
    }
    add_app_steps(&mut dice, &mut steps);
    if has_departure {
        steps.extend(departure::draw(&mut dice));
    } else {
        add_visitor_step(&mut dice, &mut steps);
    }
    steps
}

/// Opens some files right after they were written, and saves them any number of steps later.
fn add_editor_steps(dice: &mut Dice, steps: &mut Vec<Step>) {
    for index in (0..steps.len()).rev() {
        let Step::Write { by, at } = steps[index] else { continue };
        if dice.one_in(2) {
            let user = dice.pick(&[by.user, by.user, User::Bob]);
            for is_last in [true, false] {
                let later = index + 1 + dice.below((steps.len() - index).min(4));
                steps.insert(later, Step::SaveInEditor { user, is_last });
            }
            steps.insert(index + 1, Step::OpenInEditor { user, at });
        }
    }
}

/// Lets a link's visitor upload to a name that the steps have used.
fn add_visitor_step(dice: &mut Dice, steps: &mut Vec<Step>) {
    let mut choices = Vec::new();
    for step in steps.iter() {
        if let Step::Write { by, at } = *step
            && at.name.top() != at.name
        {
            choices.push(Step::DropIn { user: by.user, at });
        }
    }
    if !choices.is_empty() {
        steps.push(dice.pick(&choices));
    }
}

/// Lets apps act on files that the steps have written. They come last, when files have a history.
fn add_app_steps(dice: &mut Dice, steps: &mut Vec<Step>) {
    let mut choices = Vec::new();
    for step in steps.iter() {
        if let Step::Write { by, at } | Step::Save { by, at, .. } = *step {
            choices.extend(AppAction::ALL.map(|action| Step::InApp { user: by.user, at, action }));
        }
    }
    for _ in 0..choices.len().min(steps.len() / 8) {
        steps.push(dice.pick(&choices));
    }
}

struct Episode<'a> {
    dice: &'a mut Dice,
    by: Actor,
    at: Spot,
    steps: Vec<Step>,
}

impl<'a> Episode<'a> {
    fn new(dice: &'a mut Dice) -> Self {
        let user = dice.pick(&[User::Ana, User::Ana, User::Ana, User::Bob, User::Bob, User::Eve]);
        let by = Actor { user, via: dice.pick(&Protocol::ALL) };
        let at = Spot { view: dice.pick(usual_views(user)), name: dice.pick(&Name::FILES) };
        Self { dice, by, at, steps: Vec::new() }
    }

    fn add(&mut self, draw: impl FnOnce(&mut Self) -> Step) {
        let step = draw(self);
        self.steps.push(step);
    }

    /// Programs save a file.
    fn saves(&mut self) {
        if self.dice.one_in(3) {
            self.steps.push(Step::Prune);
        }
        self.create(self.at);
        self.add(|it| it.share_or_deny(it.at));
        for _ in 0..3 {
            self.add(Self::save);
        }
    }

    /// A file leaves its name and another takes it, which resembles a save.
    fn reused_name(&mut self) {
        if !self.dice.one_in(3) {
            self.by.via = Protocol::Dav;
        }
        let Self { by, at, .. } = *self;
        let aside = self.elsewhere(at);
        self.create(at);
        self.add(|it| it.share_or_deny(at));
        let is_deleted = self.dice.one_in(3);
        let leave = Step::Move { by, from: at, to: aside };
        self.steps.push(if is_deleted { Step::Delete { by, at } } else { leave });
        if self.dice.one_in(3) {
            self.bring_another();
        } else {
            self.steps.push(Step::Write { by, at });
        }
        self.steps.push(if is_deleted { leave } else { Step::Delete { by, at: aside } });
    }

    /// A folder goes and comes back twice, as when a mounted working tree changes its branch.
    fn recreated_folder(&mut self) {
        self.by.via = self.dice.pick(&[Protocol::Dav, Protocol::Sync, Protocol::Desktop]);
        self.at = Spot { view: View::Common, name: self.dice.pick(&[Name::HrPay, Name::SentPay]) };
        let Self { by, at, .. } = *self;
        self.create(at);
        let denied = self.file_or_folder();
        self.add(|it| it.deny(denied));
        let aside = self.elsewhere(Spot { name: at.name.top(), ..at });
        self.steps.extend([None, Some(aside)].map(|aside| Step::Recreate { by, at, aside }));
    }

    /// The target of an upload changes before its completion.
    fn disturbed_upload(&mut self) {
        let Self { by, at, .. } = *self;
        let from = self.file_or_folder();
        self.steps.push(Step::Write { by, at });
        if !self.dice.one_in(3) {
            self.add(|it| it.deny(from));
        }
        let last = self.steps.len();
        self.steps.insert(self.dice.pick(&[0, last, last]), Step::OpenParts { by, at });
        self.by.via = self.dice.pick_except(&Protocol::ALL, Protocol::S3);
        match self.dice.below(6) {
            0 => self.add(Self::any_step),
            1 => self.add(|it| Step::Delete { by: it.by, at: from }),
            _ => self.add(|it| Step::Move { by: it.by, from, to: it.elsewhere(from) }),
        }
        match self.dice.below(5) {
            0 => self.bring_another(),
            1 => self.steps.push(Step::Write { by, at }),
            2 => {
                self.steps.push(Step::Write { by, at });
                self.add(|it| it.share(at));
            }
            _ => {}
        }
        self.steps.push(Step::CompleteParts { user: by.user });
    }

    /// Somebody removes contents, and then time passes or the administrator frees space.
    fn destruction(&mut self) {
        if self.by.user != User::Eve && self.dice.one_in(3) {
            self.at.view = View::Bucket;
        }
        self.steps.extend([Step::Write { by: self.by, at: self.at }; 2]);
        for _ in 0..2 {
            self.add(Self::removal);
            self.add(Self::upkeep);
        }
    }

    /// Work goes on while a user is shut out.
    fn absence(&mut self) {
        let user = self.dice.pick(&User::ALL);
        let view = self.dice.pick(&[View::Common, View::Bucket, View::Cell]);
        let is_account = self.dice.one_in(3);
        let set = |is_open: bool| {
            if is_account {
                Step::SetSuspended { user, is_suspended: !is_open }
            } else {
                Step::SetAccess { user, view, is_open }
            }
        };
        self.at.view = view;
        self.create(self.at);
        self.add(|it| it.share(it.at));
        self.steps.push(set(false));
        self.add(Self::any_step);
        self.steps.push(set(true));
    }

    fn anything(&mut self) {
        self.create(self.at);
        for _ in 0..5 {
            self.add(Self::any_step);
        }
    }

    fn any_step(&mut self) -> Step {
        self.by.via = self.dice.pick(&Protocol::ALL);
        let Self { by, at, .. } = *self;
        let item = self.file_or_folder();
        match self.dice.below(12) {
            0..=1 => Step::Write { by, at },
            2 => self.save(),
            3 => Step::OpenParts { by, at },
            4 => Step::CompleteParts { user: by.user },
            5 => Step::Move { by, from: item, to: self.elsewhere(item) },
            6 => Step::Copy { by, from: at, to: self.elsewhere(at) },
            7..=8 => self.share_or_deny(item),
            9 => self.removal(),
            10 => self.upkeep(),
            _ => Step::Wait { pause: self.dice.pick(&[Pause::Second, Pause::SixteenSeconds]) },
        }
    }

    /// Writes one or two versions.
    fn create(&mut self, at: Spot) {
        let count = self.dice.pick(&[1, 1, 2]);
        self.steps.extend(std::iter::repeat_n(Step::Write { by: self.by, at }, count));
    }

    /// Moves or copies another file to the episode's name.
    fn bring_another(&mut self) {
        let Self { by, at: to, .. } = *self;
        let from = self.elsewhere(to);
        self.create(from);
        if self.dice.one_in(2) {
            self.add(|it| it.share_or_deny(from));
        }
        let moved = Step::Move { by, from, to };
        self.add(|it| it.dice.pick(&[moved, moved, Step::Copy { by, from, to }]));
    }

    fn save(&mut self) -> Step {
        let via = [Protocol::Dav, Protocol::Dav, Protocol::Sync, Protocol::Desktop];
        let by = Actor { via: self.dice.pick(&via), ..self.by };
        Step::Save { by, at: self.at, recipe: self.dice.pick(&Recipe::ALL) }
    }

    fn share_or_deny(&mut self, at: Spot) -> Step {
        let is_shared = match at.view {
            View::Home | View::Inherited(_) => true,
            View::Cell => false,
            View::Common | View::Bucket | View::CellFolder => self.dice.one_in(2),
        };
        if is_shared { self.share(at) } else { self.deny(at) }
    }

    fn share(&mut self, at: Spot) -> Step {
        let member = self.dice.one_in(2).then(|| self.dice.pick_except(&User::ALL, self.by.user));
        Step::Share { user: self.by.user, at, member }
    }

    fn deny(&mut self, at: Spot) -> Step {
        let user = self.by.user;
        let whom = self.dice.pick_except(&[User::Ana, User::Bob, User::Bob, User::Eve], user);
        Step::Deny { user, at, whom }
    }

    fn removal(&mut self) -> Step {
        let Self { by, at, .. } = *self;
        match self.dice.below(6) {
            0..=2 => Step::DeleteVersion { by, at },
            3 => Step::Delete { by, at: self.file_or_folder() },
            4 => Step::EmptyBucket { user: by.user, bucket: Bucket::Photos },
            _ => Step::EmptyBucket { user: by.user, bucket: Bucket::Data },
        }
    }

    fn upkeep(&mut self) -> Step {
        let days = Step::Wait { pause: Pause::TwoDays };
        self.dice.pick(&[days, days, Step::Purge, Step::Purge, Step::Prune, Step::EmptyBins])
    }

    fn file_or_folder(&mut self) -> Spot {
        let name = self.at.name;
        Spot { name: self.dice.pick(&[name, name.top(), name.top()]), ..self.at }
    }

    /// Returns another name for a file or folder, mostly in the same workspace.
    fn elsewhere(&mut self, from: Spot) -> Spot {
        let names: &[Name] =
            if from.name.is_file() { &Name::FILES } else { &[Name::Hr, Name::Sent] };
        let other = self.dice.pick(usual_views(self.by.user));
        let view = self.dice.pick(&[from.view, from.view, other]);
        Spot { view, name: self.dice.pick_except(names, from.name) }
    }
}

fn usual_views(user: User) -> &'static [View] {
    use View::{Bucket, Cell, CellFolder, Common, Home};
    match user {
        User::Ana => &[Common, Common, Home, Cell, CellFolder, Bucket],
        User::Bob => &[Common, Common, Home, Cell, Bucket],
        User::Eve => &[Common, Common, Home],
    }
}
