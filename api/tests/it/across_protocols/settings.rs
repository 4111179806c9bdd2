//! The environment variables of the test.

use std::str::FromStr;
use std::time::{Duration, Instant};

use skep_metadata::level::Level;

use super::steps::Step;
use crate::harness::now_micros;

/// The seeds of the quick run. They were chosen for the deliberate bugs that they catch.
const FIXED_SEEDS: &[u64] = &[
    1,
    2,
    3,
    4,
    5,
    6,
    8,
    9,
    11,
    16,
    19,
    20,
    21,
    23,
    33,
    80,
    102,
    117,
    126,
    135,
    302,
    802,
    1141,
    2419,
    10_000,
    10_001,
    30_004,
    20_004,
    20_009,
    40_001,
    50_003,
    70_001,
    1_799_143_297_882_188,
    1_799_143_297_882_280,
    1_799_409_652_807_269,
    1_799_409_652_807_294,
];

pub(super) struct Settings {
    /// The least number of steps of a seed.
    pub(super) steps: usize,
    /// The most runs that are spent on shrinking one failure.
    pub(super) shrink_runs: usize,
    pub(super) level: Level,
    pub(super) is_traced: bool,
    /// Steps to play instead of drawing them.
    pub(super) replay: Option<Vec<Step>>,
}

impl Settings {
    pub(super) fn from_environment() -> Self {
        let replay = variable::<String>("SKEP_RANDOM_REPLAY").map(|path| {
            let text = std::fs::read_to_string(&path).expect(&path);
            text.lines().map(|line| serde_json::from_str(line).expect(line)).collect()
        });
        Self {
            steps: variable("SKEP_RANDOM_STEPS").unwrap_or(24),
            shrink_runs: variable("SKEP_RANDOM_SHRINK").unwrap_or(40),
            level: variable("SKEP_RANDOM_LEVEL").map_or(Level::NEWEST, Level),
            is_traced: variable::<String>("SKEP_RANDOM_TRACE").is_some(),
            replay,
        }
    }
}

/// Returns the seeds to run.
pub(super) fn seeds() -> Box<dyn Iterator<Item = u64> + Send> {
    if variable::<String>("SKEP_RANDOM_REPLAY").is_some() {
        return Box::new(std::iter::once(0));
    }
    let named: Option<Vec<u64>> = variable::<String>("SKEP_SEED")
        .map(|list| list.split(',').map(|seed| seed.parse().expect(seed)).collect());
    match (named, variable("SKEP_RANDOM_SECONDS")) {
        (named, Some(seconds)) => {
            let first = named.map_or_else(now_micros, |seeds| seeds[0]);
            let end = Instant::now() + Duration::from_secs(seconds);
            Box::new((first..).take_while(move |_| Instant::now() < end))
        }
        (Some(named), None) => Box::new(named.into_iter()),
        (None, None) => Box::new(FIXED_SEEDS.iter().copied()),
    }
}

/// Returns the size of a seed's contents. Odd seeds store shards, and even ones stay inline.
pub(super) fn content_bytes(seed: u64) -> usize {
    variable("SKEP_RANDOM_BYTES").unwrap_or(if seed % 2 == 1 { 5000 } else { 14 })
}

fn variable<T: FromStr>(name: &str) -> Option<T> {
    let text = std::env::var(name).ok()?;
    Some(text.parse().unwrap_or_else(|_| panic!("{name} cannot be {text:?}")))
}
