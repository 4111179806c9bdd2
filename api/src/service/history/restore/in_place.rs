//! Restores an entry of the past where it, or its folder, is now, and previews restores.
//!
//! Invariant: a preview runs the restore's own plan and checks, and changes nothing.

use skep_metadata::wire::meta::v1::JobRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{RestorePoint, RestoreSettings, Restored, consent};
use crate::app::Caller;
use crate::auth::rights::{Authorized, WriteTree};
use crate::service::history::whereabouts::{self, entry_at, is_through_bin};
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// The effect that a restore would have.
#[derive(Debug, Default)]
pub(crate) struct RestorePreview {
    pub(crate) target: UserPath,
    /// True if another entry has that path.
    pub(crate) is_taken: bool,
    pub(crate) needs_consent: bool,
    pub(crate) changes: Restored,
    pub(crate) skipped_notes: Vec<String>,
}

/// Previews the restore of what `path` had at the stamp `at`. With `in_place`, it follows moves.
pub(crate) async fn preview(
    caller: &Caller,
    path: &UserPath,
    at: u64,
    in_place: bool,
) -> Result<RestorePreview, Failure> {
    let mut proof = caller.at::<WriteTree>(path)?;
    let past = proof.subject().clone();
    let mut settings = RestoreSettings::new(RestorePoint { at, into_shares: true });
    settings.dry_run = true;
    settings.in_steps = true;
    if in_place && let Some(present) = Box::pin(present_place(caller, &proof, at)).await? {
        settings.former_path = Some(past.entry());
        proof = present;
    }
    let confirm = |_planned, _began_at| std::future::ready(Ok(()));
    let step = caller.service().restore_step(&mut proof, &mut settings, caller.context(), confirm);
    let changes = Box::pin(step).await?;
    settings.into_shares = false;
    let needs_consent = match consent::check(caller.view(), proof.subject(), &settings) {
        Err(question) if question.code == ErrorCode::IntoShares => true,
        checked => checked.map(|()| false)?,
    };
    let was = entry_at(caller, &past, at).await?;
    let is = entry_at(caller, proof.subject(), 0).await?;
    Ok(RestorePreview {
        target: proof.subject().path().clone(),
        is_taken: was.zip(is).is_some_and(|(was, is)| was.entry != is.entry),
        needs_consent,
        changes,
        skipped_notes: settings.plan.skipped_notes,
    })
}

/// Queues the restore of what the proof's path had, at the `target` that its preview has named.
pub(crate) async fn queue(
    caller: &Caller,
    past: Authorized<WriteTree, Place>,
    target: &UserPath,
    point: RestorePoint,
) -> Result<JobRecord, Failure> {
    let present = Box::pin(present_place(caller, &past, point.at)).await?;
    let Some(present) = present.filter(|it| it.subject().path().names() == target.names()) else {
        let why = "target: the item or its folder is not there any more; preview the restore again";
        return Err(Failure::new(ErrorCode::Conflict, why));
    };
    let former = Some(past.subject().path().to_string());
    caller.service().queue_restore(present, former, point, &caller.context().continued()).await
}

/// Returns the place to which an entry of the past belongs now, if that has another path. It is the
/// entry's own, or else lies in the closest of its folders to which the caller can add.
async fn present_place(
    caller: &Caller,
    past: &Authorized<WriteTree, Place>,
    at: u64,
) -> Result<Option<Authorized<WriteTree, Place>>, Failure> {
    let place = past.subject();
    if is_through_bin(place.below()) {
        return Ok(None);
    }
    let names = place.path().names();
    for length in (names.len() - place.below().len() + 1..=names.len()).rev() {
        let above = place.with_path(place.path().prefix(length));
        let Some(was) = entry_at(caller, &above, at).await? else { break };
        let found = whereabouts::find(caller.service(), past, &was.entry, caller.context()).await?;
        if let Some(found) = found.filter(whereabouts::Whereabouts::is_open) {
            let path = found.proof.subject().path().descendant(&names[length..])?;
            return Ok(past.also_at(&path).filter(|_| path.names() != names));
        }
    }
    Ok(None)
}
