//! Tests moves of shards and the freeing of their old copies, against the real state machine.

use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::DeviceId;
use skep_ports::{ChunkIo, ReadRequest};

use super::collecting::{collect, gateway, sweep};
use super::local_group::{LocalGroup, put};
use super::rig::{DATASOURCE, DeviceFault, Rig, Settings, chunk_of, large, map, read_to_end};
use crate::chunk_io::{Repaired, content_command};

/// A file of one chunk, which starts on the devices 1, 2 and 3 of six.
struct MovingFile {
    rig: Rig,
    group: Arc<LocalGroup>,
    stored: Vec<meta::StoredChunk>,
}

fn place(rig: &Rig, set: [u64; 3]) {
    let (settings, next) =
        (Settings { nodes: 6, ..Settings::default() }, rig.maps.current().index + 1);
    rig.maps.publish(map(&settings, next, next, Some(set.map(DeviceId).to_vec())));
}

impl MovingFile {
    async fn new() -> Self {
        let rig = Rig::new(&Settings::default());
        place(&rig, [1, 2, 3]);
        let mut file = Self { stored: rig.store(&large()).await, rig, group: Arc::default() };
        file.forget_moves();
        file
    }

    /// Replaces the group with one that knows only the first write.
    fn forget_moves(&mut self) {
        self.group = Arc::default();
        self.group.apply(put("f", &self.stored)).unwrap();
    }

    /// Moves the chunk, and returns the index of the entry that listed the old copies.
    async fn move_to(&self, set: [u64; 3]) -> u64 {
        place(&self.rig, set);
        let mover = gateway(&self.rig, &self.group);
        let moved = mover.repair(DATASOURCE, chunk_of(&self.stored[0])).await;
        assert_eq!(moved.unwrap(), Repaired::Done, "the chunk can move");
        self.group.file("f").chunks.remove(0).record.unwrap().revision
    }

    /// Deletes the old copies listed up to the log index `replicated`, and returns the devices that
    /// still hold a shard.
    async fn free(&self, replicated: u64) -> Vec<u64> {
        collect(&self.rig, &self.group, replicated).await;
        self.rig.devices.stored().iter().map(|(device, _)| device.0).collect()
    }

    async fn assert_readable(&self, first: meta::ContentAnswer) {
        let (reader, length) = (Bytes::new(), self.stored[0].length.into());
        let request = ReadRequest {
            datasource: DATASOURCE,
            reader,
            connection: None,
            first,
            offset: 0,
            length,
        };
        let read = read_to_end(gateway(&self.rig, &self.group).read(request)).await;
        assert!(read.unwrap() == large(), "the bytes differ");
    }
}

#[tokio::test]
async fn an_old_copy_is_freed_only_when_all_voters_know_the_new_one() {
    let file = MovingFile::new().await;
    let listed = file.move_to([3, 1, 4]).await;
    assert!(file.rig.devices.reads().iter().all(|(_, shard)| *shard == 1), "one shard is copied");
    sweep(&file.rig, &file.group, DATASOURCE).await;
    assert_eq!(file.free(listed - 1).await, [1, 2, 3, 4]);
    assert_eq!(file.free(listed).await, [1, 3, 4]);
}

#[tokio::test]
async fn a_late_deletion_spares_a_shard_that_has_moved_back() {
    let file = MovingFile::new().await;
    file.move_to([1, 2, 4]).await;
    let listed = file.move_to([1, 2, 3]).await;
    assert_eq!(file.free(listed).await, [1, 2, 3]);
    assert_eq!(file.rig.devices.deleted().len(), 2, "both devices were asked to delete");
}

#[tokio::test]
async fn a_reader_with_a_stale_record_follows_the_shards() {
    let file = MovingFile::new().await;
    let stale = file.group.file("f");
    let listed = file.move_to([4, 5, 6]).await;
    assert_eq!(file.free(listed).await, [4, 5, 6]);
    file.assert_readable(stale).await;
}

#[tokio::test]
async fn the_sweep_frees_the_copy_of_a_move_that_was_never_recorded() {
    let mut file = MovingFile::new().await;
    file.move_to([1, 2, 4]).await;
    file.forget_moves();
    sweep(&file.rig, &file.group, DATASOURCE).await;
    assert_eq!(file.free(u64::MAX).await, [1, 2, 3]);
}

#[tokio::test]
async fn the_sweep_keeps_a_stray_copy_if_the_recorded_one_is_damaged() {
    let mut file = MovingFile::new().await;
    file.move_to([1, 2, 4]).await;
    file.forget_moves();
    file.rig.devices.set(DeviceId(3), DeviceFault::Corrupt);
    sweep(&file.rig, &file.group, DATASOURCE).await;
    assert_eq!(file.free(u64::MAX).await, [1, 2, 3, 4]);
    assert_eq!(file.group.file("f").chunks.remove(0).record.unwrap().missing, 0b100);
}

#[tokio::test]
async fn restored_metadata_finds_the_shards_that_have_moved_since() {
    let mut file = MovingFile::new().await;
    let listed = file.move_to([4, 5, 6]).await;
    file.free(listed).await;
    file.forget_moves();
    file.assert_readable(file.group.file("f")).await;
    sweep(&file.rig, &file.group, DATASOURCE).await;
    assert_eq!(file.free(u64::MAX).await, [4, 5, 6], "the only copies are kept");
    // Report the damage to the group, as the damage worker would do with the reader's findings.
    let meta::StoredChunk { chunk, instance, .. } = file.stored[0];
    let damage = meta::ReportDamage { chunk, instance, missing: 0b111, revision: Some(0) };
    file.group.apply(content_command(meta::content_command::What::ReportDamage(damage))).unwrap();
    file.move_to([4, 5, 6]).await;
    let record = file.group.file("f").chunks.remove(0).record.unwrap();
    assert_eq!((record.needs_repair(), record.devices), (false, vec![4, 5, 6]));
}

#[tokio::test]
async fn a_recovered_group_keeps_an_old_copy_until_the_move_is_repeated() {
    let file = MovingFile::new().await;
    let recovered = file.move_to([1, 2, 4]).await + LOST_ENTRIES_MAX;
    file.rig.devices.lose(DeviceId(4));
    assert_eq!(file.free(recovered).await, [1, 2, 3]);
    file.move_to([1, 2, 4]).await;
    assert_eq!(file.free(recovered).await, [1, 2, 4]);
}
