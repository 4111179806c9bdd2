//! Asks for consent if a restore would give anything new readers.

use bytes::Bytes;
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::RestoreSettings;
use crate::service::objects::buckets;
use crate::service::paths::place::Place;

const LATER_SHARE: &str = "put contents into a cell, link or public bucket that was created or \
                           changed after that time, and its users may never have seen them";

/// Fails if the latest plan needs a consent that the request lacks.
pub(super) fn check(
    view: &SystemView,
    place: &Place,
    settings: &RestoreSettings,
) -> Result<(), Failure> {
    let plan = &settings.plan;
    if settings.into_shares {
        Ok(())
    } else if last_shared_at(view, place, &plan.receivers)? > settings.shared_at {
        Err(needs_consent(LATER_SHARE))
    } else if rights::restricts_any(view, &plan.left)?
        || (plan.changes_paths && rights::has_rules_on_paths(view)?)
        || rights::escapes_by_name(view, &plan.renamed)?
    {
        Err(needs_consent("take something out of a place with restricted access"))
    } else if plan.changes_notes && rights::has_rules_on_notes(view)? {
        Err(needs_consent(
            "bring back a content that a security policy may have hidden by its tags",
        ))
    } else if rights::opens_any(view, place.datasource(), &plan.entered.iter().cloned().collect())?
    {
        Err(needs_consent("put something into a shared folder, whose users may never have seen it"))
    } else {
        Ok(())
    }
}

/// Returns the stamp at which one of the `receivers` of a restore was last shared, or 0.
fn last_shared_at(view: &SystemView, place: &Place, receivers: &[Bytes]) -> Result<u64, Failure> {
    let mut last = 0;
    for receiver in receivers {
        let entry = EntryId::try_from(receiver.as_ref()).unwrap_or_default();
        for share in view.workspaces_at(place.datasource(), entry)? {
            let share = view.workspace(share)?.unwrap_or_default();
            last = last.max(match share.public_reading.as_ref().map(|policy| policy.changed_at) {
                None => 0,
                Some(0) => buckets::level_four_at(view)?,
                Some(changed_at) => changed_at,
            });
            // A link may have been a drop box, or may have had a password.
            last = last.max(share.link.as_ref().map_or(0, |_| share.changed_at));
            let roots = share.roots.iter().filter(|root| root.entry == *receiver);
            last = roots.map(|root| root.shared_at).fold(last, u64::max);
        }
    }
    Ok(last)
}

/// Returns the request for consent. It names no share, which may be hidden from the caller.
pub(super) fn needs_consent(effect: &str) -> Failure {
    let advice = "to allow this, send intoShares, or use `skep restore --into-shares`";
    Failure::new(ErrorCode::IntoShares, format!("the restore would {effect}; {advice}"))
}
