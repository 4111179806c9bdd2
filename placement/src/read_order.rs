//! The order in which a reader looks for shards, and its reaction to a missing instance.
//!
//! Invariant: a reader never combines shards of two instances. It requests shards by (instance id,
//! index), and switches to another instance only after refetching the manifest.

use std::collections::BTreeSet;

use crate::ids::{DeviceId, InstanceId};
use crate::placement_map::PlacementGroup;
use crate::profile::Code;

/// Returns the devices that may hold each shard of an instance, most likely first.
///
/// If the record has an explicit device `list`, only that is used. Otherwise the order is the
/// shard's position in the acting, target and past sets (newest first), and then the preference
/// list.
pub fn read_order(
    code: Code,
    list: Option<&[DeviceId]>,
    group: &PlacementGroup,
    preference: &[DeviceId],
) -> Vec<Vec<DeviceId>> {
    let places = 0..usize::from(code.total());
    if let Some(list) = list {
        return places.map(|index| list.get(index).copied().into_iter().collect()).collect();
    }
    let sets: Vec<&[DeviceId]> = std::iter::once(group.acting.as_slice())
        .chain(group.target.as_deref())
        .chain(group.past.iter().rev().map(Vec::as_slice))
        .collect();
    places
        .map(|index| {
            let homes = sets.iter().filter_map(|set| set.get(index));
            let mut seen = BTreeSet::new();
            homes.chain(preference).copied().filter(|device| seen.insert(*device)).collect()
        })
        .collect()
}

/// The next step for a reader that found fewer than k shards and refetched the manifest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AfterMiss {
    /// The manifest has a different instance: read that one. This may repeat any number of times.
    Read(InstanceId),
    /// The instance is unchanged or the content is gone: abort the connection. The client must
    /// never receive wrong bytes, or a truncated body that looks complete.
    Cut,
}

/// Chooses the next step from the missed instance and the one that is now in the manifest.
pub fn after_miss(missed: InstanceId, named_now: Option<InstanceId>) -> AfterMiss {
    match named_now {
        Some(instance) if instance != missed => AfterMiss::Read(instance),
        Some(_) | None => AfterMiss::Cut,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{BootNumber, NodeId};

    #[test]
    fn a_reader_retries_while_the_instance_changes() {
        let instance = |counter| InstanceId { node: NodeId(1), boot: BootNumber(1), counter };
        let mut missed = instance(0);
        for counter in 1..10 {
            assert_eq!(
                after_miss(missed, Some(instance(counter))),
                AfterMiss::Read(instance(counter))
            );
            missed = instance(counter);
        }
        assert_eq!(after_miss(missed, Some(missed)), AfterMiss::Cut);
        assert_eq!(after_miss(missed, None), AfterMiss::Cut);
    }
}
