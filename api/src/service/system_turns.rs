//! Paces each account's commands for the system group, which every request has to read.
//!
//! Invariants:
//! - A gateway has one command in flight for each of an account's few lanes. Others therefore wait
//!   for those at most, whatever they cost.
//! - An account gets only a part of the few changes of rights that the group accepts per second.
//!   Otherwise it could keep others from revoking anything.
//! - A command whose outcome nobody waits for counts as a change of rights, so hanging up gains
//!   nothing.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use skep_admission::Limit;
use skep_admission::fair_queue::{FairQueue, Turn};
use skep_metadata::wire::meta::v1::{
    Command, PutToken, TokenKind, command, identity_command, sign_in_command,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use tokio::time::{Instant, sleep, timeout_at};

use crate::limits;

/// One of an account's queues. They are separate so that the thief of a token cannot hold up the
/// command that shuts them out.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CommandLane {
    General,
    NewPassword,
    SignIn,
    /// Access tokens, which the web page and applications need after a sign-in.
    Renewal,
    SignOut,
    AllTokens,
}

impl CommandLane {
    pub(super) fn of(command: &Command) -> Self {
        use identity_command::What;
        use sign_in_command::What::{EndSessions, SpendTicket};
        let Some(command::What::Identity(identity)) = &command.what else { return Self::General };
        match &identity.what {
            Some(What::DeleteToken(delete)) if delete.id.is_empty() => Self::AllTokens,
            _ if command.replaces_credentials() => Self::NewPassword,
            _ if command.signs_in() => Self::SignIn,
            Some(What::PutToken(PutToken { token: Some(token), .. }))
                if token.kind() == TokenKind::Access =>
            {
                Self::Renewal
            }
            Some(What::SignIn(step)) if matches!(step.what, Some(SpendTicket(_))) => Self::Renewal,
            Some(What::DeleteToken(_)) => Self::SignOut,
            Some(What::SignIn(step)) if matches!(step.what, Some(EndSessions(_))) => Self::SignOut,
            _ => Self::General,
        }
    }
}

type AccountLane = (RecordId, CommandLane);

/// The queues of all accounts on one node.
#[derive(Debug)]
pub(super) struct SystemTurns {
    turns: FairQueue<AccountLane>,
    /// The time at which the leaky bucket of each recently active lane will be empty.
    empty_at: Mutex<BTreeMap<AccountLane, Instant>>,
}

/// An account's turn to send one command. Dropping it charges the account.
#[derive(Debug)]
pub(super) struct SystemTurn<'a> {
    all: &'a SystemTurns,
    lane: AccountLane,
    cost: Duration,
    _turn: Turn,
}

impl Default for SystemTurns {
    fn default() -> Self {
        Self { turns: FairQueue::per_holder(Limit::SystemCommands), empty_at: Mutex::default() }
    }
}

impl SystemTurns {
    /// Waits until the lane's earlier commands have ended and its bucket has room. Fails if that
    /// would leave too little time for the command.
    pub(super) async fn wait(
        &self,
        account: RecordId,
        lane: CommandLane,
        deadline: Instant,
    ) -> Result<SystemTurn<'_>, Failure> {
        let lane = (account, lane);
        let waiting = async {
            let turn = self.turns.wait(lane).await;
            let pause = self.pause_of(lane);
            if !pause.is_zero() {
                Limit::SystemCommands.count_wait();
                sleep(pause).await;
            }
            SystemTurn { all: self, lane, cost: Duration::ZERO, _turn: turn }
        };
        timeout_at(deadline - limits::SYSTEM_COMMAND_TIME, waiting).await.map_err(|_elapsed| {
            let why = "nothing was changed: you have sent too many changes at once; try again";
            Failure::overloaded(Limit::SystemCommands, why).retry_after(limits::SYSTEM_COMMAND_TIME)
        })
    }

    fn pause_of(&self, lane: AccountLane) -> Duration {
        let burst = limits::RIGHTS_CHANGE_INTERVAL * limits::RIGHTS_CHANGES_AT_ONCE;
        let all = self.empty_at.lock().unwrap_or_else(PoisonError::into_inner);
        all.get(&lane)
            .map_or(Duration::ZERO, |at| at.saturating_duration_since(Instant::now() + burst))
    }
}

impl SystemTurn<'_> {
    /// Records that the command is about to be proposed.
    pub(super) fn note_sent(&mut self) {
        self.cost = match self.lane.1 {
            CommandLane::General => limits::RIGHTS_CHANGE_INTERVAL,
            _ => limits::SIDE_LANE_INTERVAL,
        };
    }

    /// Ends the turn of a command that is known not to have changed any rights.
    pub(super) fn end_without_change_of_rights(mut self) {
        self.cost = limits::SYSTEM_COMMAND_INTERVAL;
    }
}

impl Drop for SystemTurn<'_> {
    fn drop(&mut self) {
        let now = Instant::now();
        let mut all = self.all.empty_at.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|_, at| *at > now);
        *all.entry(self.lane).or_insert(now) += self.cost;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use skep_metadata::wire::meta::v1::{DeleteToken, IdentityCommand, SetPassword, TokenRecord};
    use tokio::task::unconstrained;

    use super::*;

    fn take(turns: &SystemTurns, account: u8) -> Option<SystemTurn<'_>> {
        let deadline = Instant::now() + limits::METADATA_WAIT;
        unconstrained(turns.wait(RecordId([account; 16]), CommandLane::General, deadline))
            .now_or_never()?
            .ok()
    }

    #[tokio::test]
    async fn a_new_password_and_a_sign_in_do_not_wait_for_other_changes() {
        let (turns, account) = (SystemTurns::default(), RecordId([1; 16]));
        let begin = |what| {
            let what = Some(what);
            let command = Command {
                what: Some(command::What::Identity(IdentityCommand { what })),
                ..Command::default()
            };
            let deadline = Instant::now() + limits::METADATA_WAIT;
            turns.wait(account, CommandLane::of(&command), deadline).now_or_never()
        };
        let revoke_all = identity_command::What::DeleteToken(DeleteToken::default());
        let _in_flight = (take(&turns, 1), begin(revoke_all));
        assert!(begin(identity_command::What::SetPassword(SetPassword::default())).is_some());
        let put = |kind: TokenKind| {
            let token = Some(TokenRecord { kind: kind.into(), ..TokenRecord::default() });
            begin(identity_command::What::PutToken(PutToken { token, lifetime_seconds: 60 }))
        };
        assert!(put(TokenKind::Session).is_some() && put(TokenKind::Access).is_some());
        assert!(put(TokenKind::Personal).is_none());
    }

    #[tokio::test]
    async fn an_account_sends_one_command_at_a_time() {
        let turns = SystemTurns::default();
        for _ in 0..100 {
            let mut turn = take(&turns, 1).expect("the last turn has ended");
            turn.note_sent();
            assert!(take(&turns, 1).is_none());
            assert!(take(&turns, 2).is_some());
            turn.end_without_change_of_rights();
        }
    }

    #[tokio::test]
    async fn abandoned_commands_count_as_changes_of_rights() {
        let turns = SystemTurns::default();
        let abandon = |_| take(&turns, 1).map(|mut turn| turn.note_sent()).is_some();
        assert!((0..limits::RIGHTS_CHANGES_AT_ONCE).all(abandon));
        assert!(!(0..limits::RIGHTS_CHANGES_AT_ONCE).all(abandon));
        assert!(take(&turns, 2).is_some());
    }
}
