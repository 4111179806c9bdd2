//! Changes the route of a home that a job takes to another part.
//!
//! Invariants:
//! - A route changes only while its job has closed the home, and only a running job closes one.
//! - Each step raises the revision of rights, so groups reject what was authorized before it.

use skep_placement::ids::RecordId;

use super::operator::find_datasource;
use super::part;
use crate::command::access::rights_revision;
use crate::keys::{JobKey, SpaceKey, TrailingName, UserKey};
use crate::state::rejection::{Stop, id, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{ClosedHome, HomeStep, JobState, RejectionCode};

/// A step with its checked parts.
struct CheckedStep<'a> {
    home: &'a ClosedHome,
    user: RecordId,
    route_key: SpaceKey,
    /// The part that serves the home now.
    route: u64,
    /// The job that has closed the home in the step's part.
    closed_by: Option<ClosedHome>,
}

fn checked<'a>(transaction: &Transaction<'_>, step: &'a HomeStep) -> Result<CheckedStep<'a>, Stop> {
    let home = required(step.home.as_ref(), "home")?;
    let user: RecordId = id(&home.user, "user id")?;
    let (_, from) = find_datasource(transaction, step.part)?;
    let route_key = SpaceKey { datasource: from.whole(), name: TrailingName(user.to_string()) };
    let route = transaction.get(&route_key)?.unwrap_or(route_key.datasource.0);
    let closed_by = from.closed_homes.into_iter().find(|closed| closed.user == home.user);
    Ok(CheckedStep { home, user, route_key, route, closed_by })
}

/// Turns all requests for a home away. Repeating this updates the home's id.
pub(super) fn close(transaction: &mut Transaction<'_>, step: &HomeStep) -> Result<(), Stop> {
    let CheckedStep { home, user, route_key, route, closed_by } = checked(transaction, step)?;
    let job = transaction.get(&JobKey { job: id(&home.job, "job id")? })?;
    if !job.is_some_and(|job| job.state() == JobState::Running && job.lease_number == step.lease) {
        return Err(refuse(RejectionCode::LeaseLost, "the job has ended, or has another owner"));
    }
    let (_, to) = find_datasource(transaction, home.to)?;
    if to.whole() != route_key.datasource || to.is_forming || to.id == step.part {
        return Err(invalid(format!("{} is no other open part of the datasource", to.name)));
    }
    if route != step.part || closed_by.is_some_and(|closed| closed.job != home.job) {
        return Err(refuse(RejectionCode::PreconditionFailed, "another job moves this home"));
    }
    let user = transaction.get(&UserKey { user })?;
    if user.is_none_or(|user| user.disabled && !user.heir.is_empty()) {
        return Err(refuse(RejectionCode::PreconditionFailed, "the home's user is leaving"));
    }
    list(transaction, step.part, home, Some(home))
}

/// Lets the new part serve a closed home, and opens it.
pub(super) fn switch(transaction: &mut Transaction<'_>, step: &HomeStep) -> Result<(), Stop> {
    let CheckedStep { home, route_key, route, closed_by, .. } = checked(transaction, step)?;
    if route == home.to {
        return Ok(());
    }
    if route != step.part || closed_by.as_ref() != Some(home) {
        return Err(refuse(RejectionCode::PreconditionFailed, "the home is open again"));
    }
    transaction.put(&route_key, &home.to);
    part::change(transaction, step.part, |part| part.spaces = part.spaces.saturating_sub(1))?;
    part::change(transaction, home.to, |part| part.spaces = part.spaces.saturating_add(1))?;
    list(transaction, step.part, home, None)
}

/// Opens a home in its old part again, if the step's job has closed it.
pub(super) fn reopen(transaction: &mut Transaction<'_>, step: &HomeStep) -> Result<(), Stop> {
    let CheckedStep { home, closed_by, .. } = checked(transaction, step)?;
    match closed_by.filter(|closed| closed.job == home.job) {
        Some(closed) => list(transaction, step.part, &closed, None),
        None => Ok(()),
    }
}

/// Replaces what both parts list about a home. The new one needs it for the shares that arrive.
fn list(
    transaction: &mut Transaction<'_>,
    from: u64,
    home: &ClosedHome,
    listed: Option<&ClosedHome>,
) -> Result<(), Stop> {
    rights_revision::raise(transaction);
    [from, home.to].into_iter().try_for_each(|part| {
        part::change(transaction, part, |part| {
            part.closed_homes.retain(|closed| closed.user != home.user);
            part.closed_homes.extend(listed.cloned());
        })
    })
}
