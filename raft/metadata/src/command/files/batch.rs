//! Applies several tree changes atomically in one command.
//!
//! Invariant: all steps share one stamp, so no read sees only some of them. If a step is rejected,
//! the whole batch is rolled back and the rejection identifies that step.

use super::{delete_entry, folder, move_entry, note, put_file};
use crate::command::past::{return_entry, version};
use crate::state::access::{reach, root};
use crate::state::buckets::versioned_guard;
use crate::state::files::tree::{self, Parents};
use crate::state::files::{lock, precondition};
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::batch_step::What;
use crate::wire::meta::v1::{BatchStep, Done, HoldsStill, RejectionCode, TreeBatch};

/// Applies the steps in order.
pub(crate) fn apply(transaction: &mut Transaction<'_>, command: &TreeBatch) -> Result<Done, Stop> {
    if command.steps.is_empty() || command.steps.len() > limits::BATCH_STEPS_MAX {
        let detail = format!(
            "a batch must have 1 to {} steps, not {}",
            limits::BATCH_STEPS_MAX,
            command.steps.len()
        );
        return Err(refuse(RejectionCode::TooManyEntries, detail));
    }
    let mut steps = Vec::with_capacity(command.steps.len());
    for (place, command) in command.steps.iter().enumerate() {
        match &command.what {
            Some(What::CreateFolder(_) | What::PutFile(_)) => transaction.enable_folder_cache(),
            _ => transaction.disable_folder_cache(),
        }
        let done = transaction.as_step(place, |transaction| {
            step(transaction, command).map(|done| reach::hide_totals(transaction, done))
        });
        let mut done = done.map_err(|stop| at(stop, place))?;
        transaction.check_size().map_err(|stop| at(stop, place))?;
        // The outcome is stored, so keep it small: do not repeat an entry's notes for each step.
        if let Some(entry) = &mut done.entry {
            entry.meta = Vec::new();
        }
        steps.push(done);
    }
    transaction.disable_folder_cache();
    let count = u64::try_from(steps.len()).unwrap_or(u64::MAX);
    Ok(Done { steps, count, ..Done::default() })
}

fn step(transaction: &mut Transaction<'_>, step: &BatchStep) -> Result<Done, Stop> {
    match step.what.as_ref().ok_or_else(|| invalid("the batch step specifies no operation"))? {
        What::CreateFolder(command) => folder::create(transaction, command),
        What::PutFile(command) => put_file::put(transaction, command),
        What::MoveEntry(command) => move_entry::apply(transaction, command),
        What::DeleteEntry(command) => delete_entry::apply(transaction, command),
        What::SetMeta(command) => note::set(transaction, command),
        What::SetTimes(command) => note::set_times(transaction, command),
        What::UseVersion(command) => version::use_again(transaction, command),
        What::ReturnEntry(command) => return_entry::apply(transaction, command),
        What::HoldsStill(command) => holds_still(transaction, command),
    }
}

fn holds_still(transaction: &mut Transaction<'_>, command: &HoldsStill) -> Result<Done, Stop> {
    let located = reach::find(transaction, command.path.as_ref())?;
    precondition::check(transaction, command.condition.as_ref(), located.as_ref(), None)?;
    match &located {
        Some(located) if command.removable => {
            lock::check_removal(transaction, located)?;
            root::check_removal(transaction, located)?;
            versioned_guard::check_entry(transaction, located)?;
            // A job moves a folder by copying it and deleting the original. The copy leaves out
            // files that the user may not download, so refuse if there are any: they would be lost.
            reach::check_below(transaction, located, bits::DOWNLOAD, "downloaded")?;
        }
        Some(located) if command.changeable => lock::check_change(transaction, located)?,
        None if !command.arriving.is_empty() => {
            let target = tree::target(transaction, command.path.as_ref(), Parents::MUST_EXIST)?;
            return super::save::check_arrival_by_job(transaction, &target, command);
        }
        None if command.changeable || command.removable => {
            let target = tree::target(transaction, command.path.as_ref(), Parents::MUST_EXIST)?;
            target.check_visible(transaction)?;
            lock::check_new_member(transaction, &target.folder)?;
        }
        Some(_) | None => {}
    }
    Ok(Done::default())
}

/// Adds the 1-based number of the failed step to a rejection's message and `value`.
fn at(stop: Stop, place: usize) -> Stop {
    match stop {
        Stop::Refused(mut rejection) => {
            rejection.value = u64::try_from(place).unwrap_or(u64::MAX).saturating_add(1);
            rejection.detail = format!(
                "step {}: {}; the batch was not applied",
                rejection.value, rejection.detail
            );
            Stop::Refused(rejection)
        }
        Stop::Failed(error) => Stop::Failed(error),
    }
}
