//! Divides the quota of a spread datasource again when a command exceeds its part's allowance.
//!
//! Invariant: the allowances never add up to more than the quota. A round first lowers them in
//! every part, which also fences off all earlier rounds, and only then raises any. If a gateway
//! dies in between, the room stays unassigned until the next round.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use skep_metadata::wire::meta::v1::set_allowance::Step;
use skep_metadata::wire::meta::v1::{
    Allowance, AllowanceAnswer, AllowanceQuery, Command, DatasourceRecord, Outcome, Query,
    SetAllowance, TreeCommand, answer, command, outcome, query, tree_command,
};
use skep_placement::ids::{DatasourceId, GroupId};
use tokio::sync::{Mutex, MutexGuard};
use tokio::time::Instant;

use super::{division, unavailable};
use crate::consensus::context::Context;
use crate::errors::ProposeError;

/// The pause between two looks at a round that is under way.
const PAUSE: Duration = Duration::from_millis(40);
/// The time after which the round of another node is overtaken, because that node may have died.
const OTHER_ROUND_WAIT: Duration = Duration::from_secs(1);
/// The distance between the numbers of successive rounds. Each node adds its own id, so that one of
/// two rounds that begin together wins in all parts.
const ROUND_STEP: u64 = 1_024;

/// Stored bytes and entries.
type Amounts = [u64; 2];

/// Proposes a command to a part that shares a quota. `turn` lets this node run one round at a time.
pub(crate) fn propose<'a>(
    context: &'a Arc<Context>,
    turn: &'a Mutex<()>,
    group: GroupId,
    command: Command,
    deadline: Instant,
) -> BoxFuture<'a, Result<Outcome, ProposeError>> {
    // The box keeps this deeply nested future out of the type of every request that may write.
    Box::pin(propose_until_it_fits(context, turn, group, command, deadline))
}

async fn propose_until_it_fits(
    context: &Arc<Context>,
    turn: &Mutex<()>,
    group: GroupId,
    mut command: Command,
    deadline: Instant,
) -> Result<Outcome, ProposeError> {
    let round = DivisionRound { context, deadline };
    command.can_raise_allowance = true;
    let mut room = Room::Found;
    loop {
        let answered = context.propose(group, command.clone(), deadline).await;
        if let Room::Made(open) = room {
            round.finish(open).await;
        }
        let answered = answered?;
        let wanted = match &answered.what {
            Some(outcome::What::Rejection(it))
                if it.exceeds_allowance() && command.can_raise_allowance =>
            {
                [it.value, u64::from(it.entries_wanted)]
            }
            _ => return Ok(answered),
        };
        room = round.make_room(turn, group, wanted).await?;
        // Without room, the command is sent once more, so that the part audits its refusal.
        command.can_raise_allowance = !matches!(room, Room::Lacking);
    }
}

/// The result of asking for a larger allowance.
enum Room<'t> {
    /// The whole datasource has too little.
    Lacking,
    /// The command is worth another try.
    Found,
    Made(OpenRound<'t>),
}

/// A round that has raised only the asking part. Other gateways wait for its end, so they do not
/// take the room away before the command has used it.
struct OpenRound<'t> {
    number: u64,
    others: Vec<DatasourceRecord>,
    raised: (Vec<u64>, Vec<u64>),
    _turn: MutexGuard<'t, ()>,
}

/// The newest round that a gateway has seen, and since when.
struct SeenRound(u64, Instant);

impl SeenRound {
    /// Returns true if round `last` is under way, and too young to be overtaken.
    fn must_yield(&mut self, last: u64, found: &[AllowanceAnswer]) -> bool {
        if self.0 != last {
            *self = Self(last, Instant::now());
        }
        self.1.elapsed() < OTHER_ROUND_WAIT
            && found.iter().any(|it| {
                allowance_of(it).round == last
                    && it.limits.is_some_and(|limits| limits.awaits_raise)
            })
    }
}

/// The calls of one division.
pub(super) struct DivisionRound<'a> {
    pub(super) context: &'a Arc<Context>,
    pub(super) deadline: Instant,
}

impl DivisionRound<'_> {
    async fn make_room<'t>(
        &self,
        turn: &'t Mutex<()>,
        group: GroupId,
        wanted: Amounts,
    ) -> Result<Room<'t>, ProposeError> {
        let mut seen = SeenRound(0, Instant::now());
        while Instant::now() + PAUSE < self.deadline {
            match self.divide(turn, group, wanted, &mut seen).await {
                Ok(Some(room)) => return Ok(room),
                Ok(None) | Err(ProposeError::Rejected(_)) => tokio::time::sleep(PAUSE).await,
                // Whatever became of a step, the caller's own command has had no effect.
                Err(error) => {
                    tracing::debug!(%group, %error, "a quota could not be divided");
                    break;
                }
            }
        }
        Err(unavailable("the parts of the datasource could not share out its quota in time"))
    }

    /// Makes one attempt. Returns `None` if another round is under way.
    async fn divide<'t>(
        &self,
        turn: &'t Mutex<()>,
        group: GroupId,
        wanted: Amounts,
        seen: &mut SeenRound,
    ) -> Result<Option<Room<'t>>, ProposeError> {
        let mut parts = self.parts(group).await?;
        let Some(own) = parts.first().filter(|it| it.has_divided_quota()) else {
            return Ok(Some(Room::Lacking));
        };
        let quota = [own.quota_bytes, own.quota_entries];
        let mut reads = Vec::new();
        for part in &parts {
            reads.push(self.read(part));
        }
        let found = try_join_all(reads).await?;
        if found.first().is_some_and(|own| has_room(own, quota, wanted)) {
            return Ok(Some(Room::Found));
        }
        let last = found.iter().map(|it| allowance_of(it).round).max().unwrap_or(0);
        let round = (last / ROUND_STEP + 1) * ROUND_STEP + self.context.options.node.0 % ROUND_STEP;
        let used: (Vec<u64>, Vec<u64>) =
            found.iter().map(|it| (it.stored_bytes, it.entries)).unzip();
        let bytes = division::targets(quota[0], &used.0, wanted[0]);
        let Some(targets) = bytes.zip(division::targets(quota[1], &used.1, wanted[1])) else {
            return Ok(Some(Room::Lacking));
        };
        if seen.must_yield(last, &found) {
            return Ok(None);
        }
        let Ok(turn) = turn.try_lock() else { return Ok(None) };
        let held = self.set_all(&parts, Step::Lower, round, &targets).await?;
        // A part that has opened meanwhile may have an allowance that this round has not counted.
        if basis(&self.parts(group).await?) != basis(&parts) {
            return Ok(Some(Room::Found));
        }
        let mut first = (
            division::raised(quota[0], &held.0, &targets.0),
            division::raised(quota[1], &held.1, &targets.1),
        );
        assert_eq!(held.0.len(), parts.len(), "all parts are lowered before any is raised");
        assert!(division::fits(quota[0], &held.0, &first.0), "the bytes would exceed the quota");
        assert!(division::fits(quota[1], &held.1, &first.1), "the entries would exceed the quota");
        let (others, raised) = (parts.split_off(1), (first.0.split_off(1), first.1.split_off(1)));
        self.set_all(&parts, Step::Raise, round, &first).await?;
        Ok(Some(Room::Made(OpenRound { number: round, others, raised, _turn: turn })))
    }

    /// Raises the other parts. If that fails, their room stays unassigned until the next round.
    async fn finish(&self, open: OpenRound<'_>) {
        let raised = self.set_all(&open.others, Step::Raise, open.number, &open.raised).await;
        if let Err(error) = raised {
            tracing::debug!(%error, "the division of a quota was not finished");
        }
    }

    /// Returns all parts of a datasource, beginning with `group`.
    async fn parts(&self, group: GroupId) -> Result<Vec<DatasourceRecord>, ProposeError> {
        let view = self.context.system(self.deadline).await.map_err(unavailable)?;
        let mut parts = view.parts_of(DatasourceId(group.0)).map_err(unavailable)?;
        parts.sort_by_key(|part| part.id != group.0);
        Ok(parts)
    }

    /// Reads the usage and the allowance of a part, once it knows the quota that it shares.
    pub(super) async fn read(
        &self,
        part: &DatasourceRecord,
    ) -> Result<AllowanceAnswer, ProposeError> {
        let found = self.ask(part.id).await?;
        let Some(reset) = found.limits.unwrap_or_default().reset_for(part) else {
            return Ok(found);
        };
        self.set(part.id, reset).await?;
        self.ask(part.id).await
    }

    async fn ask(&self, part: u64) -> Result<AllowanceAnswer, ProposeError> {
        let question = Query { what: Some(query::What::Allowance(AllowanceQuery {})), reach: None };
        let found = Box::pin(self.context.query(GroupId(part), question, self.deadline)).await;
        match found.map_err(unavailable)?.what {
            Some(answer::What::Allowance(found)) => Ok(found),
            _ => Err(unavailable("a part did not report its allowance")),
        }
    }

    /// Takes a step in all parts, and returns the bytes and entries that they may hold afterwards.
    async fn set_all(
        &self,
        parts: &[DatasourceRecord],
        step: fn(Allowance) -> Step,
        round: u64,
        (bytes, entries): &(Vec<u64>, Vec<u64>),
    ) -> Result<(Vec<u64>, Vec<u64>), ProposeError> {
        let mut steps = Vec::new();
        for (part, (&stored_bytes, &entries)) in parts.iter().zip(bytes.iter().zip(entries)) {
            steps.push(self.set(part.id, step(Allowance { round, stored_bytes, entries })));
        }
        Ok(try_join_all(steps).await?.into_iter().unzip())
    }

    async fn set(&self, part: u64, step: Step) -> Result<(u64, u64), ProposeError> {
        let what = Some(tree_command::What::SetAllowance(SetAllowance { step: Some(step) }));
        let what = command::What::Tree(TreeCommand { what });
        let done = super::propose(self.context, GroupId(part), what, self.deadline).await?;
        match done.numbers[..] {
            [bytes, entries] => Ok((bytes, entries)),
            _ => Err(unavailable("a part did not confirm its allowance")),
        }
    }
}

fn allowance_of(found: &AllowanceAnswer) -> Allowance {
    found.limits.unwrap_or_default().allowance.unwrap_or_default()
}

/// Returns true if another round has already given a part what it wants.
fn has_room(found: &AllowanceAnswer, quota: Amounts, wanted: Amounts) -> bool {
    let Allowance { stored_bytes, entries, .. } = allowance_of(found);
    (quota[0] == 0 || stored_bytes.saturating_sub(found.stored_bytes) >= wanted[0])
        && (quota[1] == 0 || entries.saturating_sub(found.entries) >= wanted[1])
}

/// Returns the facts on which a division rests.
fn basis(parts: &[DatasourceRecord]) -> Vec<[u64; 3]> {
    parts.iter().map(|part| [part.id, part.quota_bytes, part.quota_entries]).collect()
}
