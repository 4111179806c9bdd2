//! One seeded random test through all protocols, with two properties:
//!
//! - **Nobody reads bytes that they were never given.**
//! - **Every acknowledged state comes back within the history.**
//!
//! The [`generator`] draws [`steps`], which state what people intend. The [`player`] sends each one
//! through the [`protocols`], tells the [`oracle`] what was acknowledged, and runs the [`checks`].
//! Some seeds play in the [`bucket`] alone.
//! `docs/developing/testing.md` lists the variables, and says how to add a step.

mod apps;
mod bucket;
mod checks;
mod generator;
mod leavers;
mod oracle;
mod places;
mod player;
mod protocols;
mod recipes;
mod retention;
mod settings;
mod shrinking;
mod snapshot;
mod steps;
mod uploads;
mod watchers;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;

use bucket::player::BucketPlayer;
use checks::{Fault, Property};
use player::Player;
use settings::Settings;
use steps::{Homes, Step};
use world::World;

/// The seeds that run at once, each on a node of its own. A run often waits for a job or the clock.
const NODES: usize = 4;
/// From this seed on, every seventh run has a virus scanner and webhooks.
const WATCHED_FROM: u64 = 60_000;
/// Unoptimised requests need large stacks.
const STACK_BYTES: usize = 16 << 20;

/// The result of a list of steps.
#[derive(Default)]
struct Outcome {
    begun: usize,
    acknowledged: usize,
    fault: Option<Fault>,
}

/// Plays steps on a new node, up to the first fault.
fn run(settings: &Settings, steps: &[Step]) -> Outcome {
    let mut outcome = Outcome::default();
    let mut runtime = tokio::runtime::Builder::new_multi_thread();
    runtime.worker_threads(2).thread_stack_size(STACK_BYTES).enable_all();
    let runtime = runtime.build().expect("a runtime");
    let homes = if let [Step::Begin { homes }, ..] = steps { *homes } else { Homes::Together };
    let whole = Box::pin(async {
        let world = World::start(settings, homes).await;
        let played = play_all(&world, steps, &mut outcome).await;
        world.stop().await;
        played
    });
    let ended = catch_unwind(AssertUnwindSafe(|| runtime.block_on(whole)));
    outcome.fault = match ended {
        Ok(played) => played.err(),
        Err(panic) => {
            let detail = panic.downcast_ref::<String>().cloned().unwrap_or_default();
            Some(Fault { property: Property::Answers, detail })
        }
    };
    outcome
}

async fn play_all(world: &World, steps: &[Step], outcome: &mut Outcome) -> Result<(), Fault> {
    if let [Step::InBucket(_), ..] = steps {
        return Box::pin(play_in_bucket(world, steps, outcome)).await;
    }
    let mut player = Player::new(world).await;
    for step in steps {
        outcome.begun += 1;
        outcome.acknowledged += usize::from(player.play(*step).await?);
    }
    player.finish().await
}

async fn play_in_bucket(world: &World, steps: &[Step], outcome: &mut Outcome) -> Result<(), Fault> {
    let mut player = BucketPlayer::new(world);
    for step in steps {
        let Step::InBucket(action) = *step else { panic!("{step} belongs to another kind of run") };
        outcome.begun += 1;
        outcome.acknowledged += usize::from(player.play(action).await?);
    }
    player.finish().await
}

/// Draws the steps of a seed. Some runs get a virus scanner and webhooks.
fn steps_of(seed: u64, count: usize) -> Vec<Step> {
    let mut steps = generator::draw(seed, count);
    if seed >= WATCHED_FROM && seed.is_multiple_of(7) {
        match steps[0] {
            Step::InBucket(_) => {}
            Step::Begin { .. } => steps.insert(1, Step::Watch),
            _ => steps.insert(0, Step::Watch),
        }
    }
    steps
}

/// Runs a seed, and prints its shrunk steps if it fails.
#[expect(clippy::print_stdout, reason = "a long run reports each failure at once")]
fn run_seed(settings: &Settings, seed: u64) -> Outcome {
    let steps = settings.replay.clone().unwrap_or_else(|| steps_of(seed, settings.steps));
    let bytes = settings::content_bytes(seed);
    steps::CONTENT_BYTES.set(bytes);
    let outcome = run(settings, &steps);
    if let Some(fault) = outcome.fault.clone() {
        let failure = shrinking::Failure { steps: steps[..outcome.begun].to_vec(), fault };
        println!("SKEP_SEED={seed} SKEP_RANDOM_BYTES={bytes} fails. {}", failure.shrunk(settings));
    }
    outcome
}

#[test]
fn nobody_reads_what_they_were_not_given_and_every_state_comes_back() {
    let settings = Settings::from_environment();
    let seeds = Mutex::new(settings::seeds());
    let next_seed = || seeds.lock().expect("not poisoned").next();
    let outcomes = Mutex::new(Vec::new());
    std::thread::scope(|scope| {
        for _ in 0..NODES {
            let work = || {
                while let Some(seed) = next_seed() {
                    let outcome = run_seed(&settings, seed);
                    outcomes.lock().expect("not poisoned").push((seed, outcome));
                }
            };
            let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
            thread.spawn_scoped(scope, work).expect("a thread");
        }
    });
    let outcomes = outcomes.into_inner().expect("not poisoned");
    let begun: usize = outcomes.iter().map(|(_, it)| it.begun).sum();
    let acknowledged: usize = outcomes.iter().map(|(_, it)| it.acknowledged).sum();
    println!("{} seeds, {begun} steps, {acknowledged} acknowledged", outcomes.len());
    let failed = outcomes.iter().filter(|(_, it)| it.fault.is_some()).map(|(seed, _)| *seed);
    let failed = Vec::from_iter(failed);
    assert!(failed.is_empty(), "these seeds fail: {failed:?}");
    // A node that refuses everything has both properties.
    assert!(outcomes.len() == 1 || 3 * acknowledged > 2 * begun, "too many steps were refused");
}
