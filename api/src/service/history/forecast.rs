//! Predicts when the versioning policy will remove the versions of a file that no longer changes.

use std::collections::BTreeMap;

use skep_metadata::state::policy::{PolicyVersion, Rules};
use skep_metadata::wire::meta::v1::VersionRecord;

use crate::app::Caller;
use crate::limits;
use crate::service::paths::place::Place;

/// Given all versions of a file, newest first, returns the stamp at which each will be removed, by
/// version number. Returns `None` if that takes too much work, or if the file is seen through a
/// share, which hides older versions.
pub(crate) fn removals(
    caller: &Caller,
    place: &Place,
    versions: &[VersionRecord],
) -> Option<BTreeMap<u64, u64>> {
    if place.is_share() || versions.len() > limits::FORECAST_VERSIONS {
        return None;
    }
    let datasource = caller.view().datasource(place.datasource()).ok()??;
    let rules = Rules::of(&caller.view().policy_of(&datasource).ok()?).ok()?;
    let (mut removals, mut now) = (BTreeMap::new(), caller.service().now_micros());
    for _ in 0..limits::FORECAST_STEPS {
        let mut newer = None;
        let left = versions.iter().filter(|version| !removals.contains_key(&version.number));
        let left = left.map(|&VersionRecord { number, created_at, size, .. }| PolicyVersion {
            number,
            created_at,
            superseded_at: newer.replace(created_at),
            size,
        });
        let plan = rules.plan(&left.collect::<Vec<_>>(), now);
        removals.extend(plan.dropped.iter().map(|number| (*number, now)));
        let Some(next) = plan.look_again else { return Some(removals) };
        now = next;
    }
    None
}
