//! Makes an account pause after its commands have kept the group busy while others were waiting.
//!
//! The cost of a command is the number of reads that it makes from the store. Each account has a
//! leaky bucket that fills with this cost, even if the command is rejected. The bucket is part of
//! the replicated state, so a client cannot avoid the pause by sending requests in parallel, using
//! another gateway or abandoning its requests. If nobody else is waiting for the group, only very
//! large commands add to the bucket.

use skep_placement::ids::RecordId;

use crate::keys::PauseKey;
use crate::state::limits;
use crate::state::rejection::{Stop, refuse_with};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::tree_command::What;
use crate::wire::meta::v1::{
    Command, RejectionCode, TokenKind, TokenRecord, TreeCommand, command, identity_command,
    outcome, sign_in_command,
};

const SECOND: u64 = 1_000_000;
/// The time in which a full bucket drains.
const BURST: u64 = (limits::READS_WITHOUT_PAUSE / limits::READS_PER_SECOND) as u64 * SECOND;

impl Command {
    /// Returns the account that pays for the command, or `None` for the cluster's own commands.
    #[must_use]
    pub fn charged_account(&self) -> Option<RecordId> {
        let user = self.actor.as_ref().map_or(&[][..], |actor| &actor.user);
        [&self.account[..], user].into_iter().find_map(|id| id.try_into().ok())
    }

    /// Returns true for a new password and for the revocation of all personal tokens. These shut a
    /// thief out, so nothing that the thief does in the account may delay them.
    #[must_use]
    pub fn replaces_credentials(&self) -> bool {
        use identity_command::What::{DeleteToken, SaveUser, SetPassword, SignIn};
        use sign_in_command::What::SpendTicket;
        let Some(command::What::Identity(identity)) = &self.what else { return false };
        match &identity.what {
            Some(SetPassword(_)) => true,
            Some(SaveUser(save)) => {
                let both = save.password.as_ref().zip(self.actor.as_ref());
                both.is_some_and(|(new, actor)| new.user == actor.user)
            }
            Some(DeleteToken(delete)) => delete.id.is_empty(),
            Some(SignIn(step)) => {
                matches!(&step.what, Some(SpendTicket(spend)) if !spend.password_phc.is_empty())
            }
            Some(_) | None => false,
        }
    }

    /// Returns true for the steps of a sign-in. A user must sign in to shut a thief out, and a
    /// stolen token is not enough to send them.
    #[must_use]
    pub fn signs_in(&self) -> bool {
        use sign_in_command::What::{SpendTicket, UseFactor};
        let kinds = [TokenKind::SignInStep, TokenKind::Code, TokenKind::Session];
        let is_step = |token: &TokenRecord| kinds.contains(&token.kind());
        let Some(command::What::Identity(identity)) = &self.what else { return false };
        match &identity.what {
            Some(identity_command::What::PutToken(put)) => put.token.iter().any(is_step),
            Some(identity_command::What::SignIn(step)) => {
                matches!(step.what, Some(UseFactor(_)))
                    || matches!(&step.what, Some(SpendTicket(spend))
                        if spend.tokens.iter().flat_map(|issued| &issued.token).any(is_step))
            }
            Some(_) | None => false,
        }
    }
}

/// Runs a command unless its account must pause. A rejection's value is the seconds left.
///
/// Changes to the tree are rejected during a pause. Commits of files and all other commands still
/// run if they are cheap, so that an upload is not thrown away.
pub(super) fn run<T>(
    transaction: &mut Transaction<'_>,
    command: &Command,
    work: impl FnOnce(&mut Transaction<'_>) -> Result<T, Stop>,
) -> Result<T, Stop> {
    let tree = if let Some(command::What::Tree(tree)) = &command.what { Some(tree) } else { None };
    let may_pause = tree.is_some_and(is_large) || transaction.is_contended();
    let seconds = if may_pause { seconds_left(transaction)? } else { 0 };
    if seconds == 0 || command.replaces_credentials() || command.signs_in() {
        return work(transaction);
    }
    let refusal = || {
        let detail = format!("your last changes were very large; try again in {seconds} s");
        refuse_with(RejectionCode::TooFrequent, detail, seconds)
    };
    if tree.is_some_and(|tree| !matches!(tree.what, Some(What::PutFile(_)))) {
        return Err(refusal());
    }
    // Nearly all reads so far have checked new chunks, which also take a few reads to record.
    let reads_max = limits::READS_FREE + limits::READS_PER_CHECKED_CHUNK * transaction.reads();
    match transaction.with_read_limit(reads_max, work) {
        Err(Stop::Refused(_)) if transaction.reads() > reads_max => Err(refusal()),
        result => result,
    }
}

/// Returns the seconds for which the command's account must still pause.
fn seconds_left(transaction: &mut Transaction<'_>) -> Result<u64, StateError> {
    let Some(key) = key_of(transaction) else { return Ok(0) };
    let Some(empty_at) = transaction.get(&key)? else { return Ok(0) };
    let left = empty_at.saturating_sub(transaction.clock());
    let seconds = left.saturating_sub(BURST).div_ceil(SECOND);
    // Delete the bucket if it has drained. Also delete it if the pause exceeds the maximum, which
    // can only happen if the clock has been set back.
    if left == 0 || seconds > limits::PAUSE_SECONDS_MAX {
        transaction.delete(&key);
        return Ok(0);
    }
    Ok(seconds)
}

/// Returns true for the kinds of commands that change many entries.
pub(super) fn is_large(tree: &TreeCommand) -> bool {
    matches!(tree.what, Some(What::Batch(_) | What::CopyEntry(_)))
}

/// Adds the reads of the command that has just run to its account's bucket.
pub(super) fn count(
    transaction: &mut Transaction<'_>,
    outcome: &outcome::What,
) -> Result<(), StateError> {
    // Retries during a pause are cheap, and must not prolong it.
    if let outcome::What::Rejection(rejection) = outcome
        && rejection.code() == RejectionCode::TooFrequent
        && rejection.value > 0
    {
        return Ok(());
    }
    let reads = transaction.reads();
    let free =
        if transaction.is_contended() { limits::READS_FREE } else { limits::READS_FREE_ALONE };
    let Some(key) = key_of(transaction).filter(|_| reads > free) else { return Ok(()) };
    let cost = (reads as u64).saturating_mul(SECOND) / limits::READS_PER_SECOND as u64;
    let now = transaction.clock();
    let empty_at = transaction.get(&key)?.unwrap_or(0).max(now).saturating_add(cost);
    transaction.put(&key, &empty_at.min(now + BURST + limits::PAUSE_SECONDS_MAX * SECOND));
    Ok(())
}

/// Returns the key of the bucket of the account that is charged for the command. Returns `None` for
/// the cluster's own commands, and if the time is unknown.
fn key_of(transaction: &Transaction<'_>) -> Option<PauseKey> {
    let account = transaction.account().filter(|_| transaction.clock() != 0)?;
    Some(PauseKey { account })
}
