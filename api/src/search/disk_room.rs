//! Keeps the index from filling the data folder, which the metadata needs.
//!
//! A merge can write the whole index again, so the index grows only while there is room for that.
//! Texts stop earlier, so that new names can still be found.

use std::path::Path;

use super::limits;

/// The parts of the index that there is room to add to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum IndexRoom {
    Nothing,
    Names,
    NamesAndTexts,
}

impl IndexRoom {
    /// Compares the size of the index in `folder` with the room that its disk has left.
    pub(super) async fn measure(folder: &Path, room_bytes: u64) -> Self {
        let folder = folder.to_owned();
        // A merge may delete files while they are listed.
        let add_up = move || {
            let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
            files.filter_map(|file| Some(file.metadata().ok()?.len())).sum::<u64>()
        };
        let index_bytes = tokio::task::spawn_blocking(add_up).await.unwrap_or(0);
        match room_bytes / (index_bytes + limits::PENDING_BYTES_MAX as u64) {
            0 => Self::Nothing,
            1 => Self::Names,
            _ => Self::NamesAndTexts,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::IndexRoom;

    #[tokio::test]
    async fn texts_stop_before_names() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::File::create(folder.path().join("segment")).unwrap().set_len(100 << 20).unwrap();
        let with_room = |mib: u64| IndexRoom::measure(folder.path(), mib << 20);
        assert_eq!(with_room(250).await, IndexRoom::NamesAndTexts);
        assert_eq!(with_room(200).await, IndexRoom::Names);
        assert_eq!(with_room(100).await, IndexRoom::Nothing);
    }
}
