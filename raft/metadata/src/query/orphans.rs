//! Determines for the orphan sweep which of the instances found on devices are unreferenced.
//!
//! The sweep first commits its horizon: an instance whose write started before that time can no
//! longer be recorded. It then lists its datasource's instances on the devices, and only then runs
//! this query. Invariant: no later command can refer to an instance reported as an orphan, because
//! its write started before the committed horizon.

use skep_placement::ids::{ChunkId, InstanceId};

use super::Found;
use crate::keys::{ChunkKey, DeleteKey, HorizonKey, SurplusKey};
use crate::state::contents::chunk;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{FoundInstance, OrphansAnswer, OrphansQuery, ShardCopy, StrayCopy};

pub(super) fn orphans(state: &dyn ReadState, query: &OrphansQuery) -> Result<Found, StateError> {
    let horizon = read::get(state, &HorizonKey {})?.unwrap_or(0);
    let mut answer = OrphansAnswer::default();
    for (place, found) in (0_u32..).zip(query.instances.iter().take(limits::INSTANCES_NAMED_MAX)) {
        if is_recorded(state, found)? {
            answer.recorded.push(place);
        } else if found.begun < horizon && is_unknown(state, found)? {
            answer.places.push(place);
        } else {
            answer.strays.extend(stray(state, found, place)?);
        }
    }
    Ok(Found::Orphans(answer))
}

/// Returns true if a shard is on the device that its record names. It can leave the record only by
/// way of the delete list or the surplus list.
fn is_recorded(state: &dyn ReadState, found: &FoundInstance) -> Result<bool, StateError> {
    let key = ChunkKey { chunk: ChunkId(found.chunk.unwrap_or_default().into()) };
    let shard = usize::try_from(found.shard).unwrap_or(usize::MAX);
    Ok(read::get(state, &key)?.is_some_and(|record| {
        record.instance == found.instance && record.devices.get(shard) == Some(&found.device)
    }))
}

/// Returns true if an instance is neither in its chunk's record nor on the delete list. Instances
/// on that list must be kept until all voters have replicated their removal.
fn is_unknown(state: &dyn ReadState, found: &FoundInstance) -> Result<bool, StateError> {
    let (Some(chunk), Some(instance)) = (found.chunk, found.instance) else { return Ok(false) };
    let instance = InstanceId::from(instance);
    if read::get(state, &DeleteKey { instance })?.is_some() {
        return Ok(false);
    }
    match read::get(state, &ChunkKey { chunk: ChunkId(chunk.into()) })? {
        Some(record) => Ok(chunk::stored_instance(&record)? != instance),
        None => Ok(true),
    }
}

/// Describes a shard of a live instance that is not on its recorded device. The shards of a queued
/// chunk are left out, because a repair may be about to record them.
fn stray(
    state: &dyn ReadState,
    found: &FoundInstance,
    place: u32,
) -> Result<Option<StrayCopy>, StateError> {
    let FoundInstance { chunk, instance, shard, device, .. } = *found;
    let key = ChunkKey { chunk: ChunkId(chunk.unwrap_or_default().into()) };
    let Some(record) = read::get(state, &key)? else { return Ok(None) };
    let recorded = record.devices.get(usize::try_from(shard).unwrap_or(usize::MAX)).copied();
    let Some(recorded_device) = recorded.filter(|recorded| *recorded != device) else {
        return Ok(None);
    };
    let listed = read::get(state, &SurplusKey::from(ShardCopy { instance, shard, device }))?;
    let is_stray = record.instance == instance && !record.needs_repair() && listed.is_none();
    Ok(is_stray.then_some(StrayCopy { place, recorded_device, revision: record.revision }))
}
