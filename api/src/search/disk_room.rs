//! Keeps the index from filling the data folder, which the metadata needs.
//!
//! A merge can write the whole index again, so the index grows only while there is room for that.
//! Texts stop earlier, so that new names can still be found. Long texts are shortened earlier
//! still, so that a few logs cannot displace everybody's documents.

use std::path::PathBuf;

use super::limits;

/// The parts of the index that there is room to add to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IndexRoom {
    Nothing,
    Names,
    NamesAndShortTexts,
    NamesAndTexts,
}

impl IndexRoom {
    /// Compares the sizes of a node's indexes with the room that their disk has left.
    pub(super) fn of(sizes_bytes: impl Iterator<Item = u64>, room_bytes: u64) -> Self {
        match room_bytes / (sizes_bytes.sum::<u64>() + limits::PENDING_BYTES_MAX as u64) {
            0 => Self::Nothing,
            1 => Self::Names,
            2..8 => Self::NamesAndShortTexts,
            _ => Self::NamesAndTexts,
        }
    }
}

/// Returns the bytes of one index.
pub(super) async fn size_of_folder(folder: PathBuf) -> u64 {
    // A merge may delete files while they are listed.
    let add_up = move || {
        let files = std::fs::read_dir(folder).into_iter().flatten().flatten();
        files.filter_map(|file| Some(file.metadata().ok()?.len())).sum::<u64>()
    };
    tokio::task::spawn_blocking(add_up).await.unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::IndexRoom;

    #[test]
    fn texts_stop_before_names() {
        let with_room = |mib: u64| IndexRoom::of([60 << 20, 40 << 20].into_iter(), mib << 20);
        assert_eq!(with_room(900), IndexRoom::NamesAndTexts);
        assert_eq!(with_room(250), IndexRoom::NamesAndShortTexts);
        assert_eq!(with_room(200), IndexRoom::Names);
        assert_eq!(with_room(100), IndexRoom::Nothing);
    }
}
