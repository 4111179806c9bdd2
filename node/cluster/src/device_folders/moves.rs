//! Recognises a disk that has a new path by its identity file.
//!
//! Invariant: no device id leaves the list, and each id and each path stays in it only once.

use std::path::{Path, PathBuf};

use skep_placement::ids::DeviceId;

use super::{DeviceFolder, DeviceFolders, DeviceFoldersError};
use crate::config::DeviceConfig;

impl DeviceFolders {
    /// Gives each device the path at which it is now. `device_in` returns the device of this node
    /// that a folder holds, and `None` for a copy that was not adopted.
    pub(crate) fn follow_moves(
        &mut self,
        configured: &[DeviceConfig],
        device_in: impl Fn(&Path) -> Option<DeviceId>,
    ) -> Result<(), DeviceFoldersError> {
        let before = self.folders.clone();
        let added = before.iter().filter(|entry| entry.added).map(|entry| &entry.path);
        let named: Vec<&PathBuf> = configured.iter().map(|device| &device.path).collect();
        for path in named.iter().copied().chain(added) {
            let Some(device) = device_in(path) else { continue };
            let known = self.folders.iter().position(|entry| entry.device() == Some(device));
            let Some(place) = known else { continue };
            let former = &self.folders[place].path;
            // If both folders hold the device, only the configuration can choose the new one.
            let is_chosen = named.contains(&path) && !named.contains(&former);
            if former != path && (is_chosen || device_in(former) != Some(device)) {
                tracing::info!(%device, from = ?former, to = ?path, "the device has moved");
                self.move_to(place, path);
            }
        }
        if self.folders == before { Ok(()) } else { self.store() }
    }

    /// Moves a device. Another device that had the path gets the former one in exchange.
    fn move_to(&mut self, place: usize, path: &Path) {
        let moved = self.folders.remove(place);
        let taken = self.folders.iter().position(|entry| entry.path == path);
        let target = taken.map_or_else(|| DeviceFolder::new(path), |at| self.folders.remove(at));
        self.folders.push(moved.in_place_of(&target));
        if target.device().is_some() {
            self.folders.push(target.in_place_of(&moved));
        }
    }
}

impl DeviceFolder {
    fn in_place_of(&self, other: &Self) -> Self {
        Self { nonce: self.nonce, device: self.device, made: self.made, ..other.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts with the devices 1, 2 and 3 in `a`, `b` and `c`, then configures the folders of
    /// `found`, and returns the ids that they get. The id 0 stands for none.
    fn ids_after(found: &[(&str, u64)]) -> Vec<u64> {
        let data = tempfile::tempdir().unwrap();
        let config = |path: &str| DeviceConfig { path: path.into(), weight: None };
        let mut list = DeviceFolders::load(data.path()).unwrap();
        list.of(&["a", "b", "c", "refused before"].map(config)).unwrap();
        for (path, id) in [("a", 1), ("b", 2), ("c", 3)] {
            list.set_device(Path::new(path), DeviceId(id)).unwrap();
        }
        let configured: Vec<_> = found.iter().map(|(path, _)| config(path)).collect();
        let device_in = |path: &Path| {
            found.iter().find(|it| Path::new(it.0) == path && it.1 != 0).map(|it| DeviceId(it.1))
        };
        list.follow_moves(&configured, device_in).unwrap();
        let mut list = DeviceFolders::load(data.path()).unwrap();
        assert_eq!(list.folders.iter().filter_map(DeviceFolder::device).count(), 3);
        list.of(&configured).unwrap().iter().map(|entry| entry.device).collect()
    }

    #[test]
    fn disks_keep_their_ids_when_they_move_or_change_places() {
        assert_eq!(ids_after(&[("x", 1), ("refused before", 2)]), [1, 2]);
        assert_eq!(ids_after(&[("a", 2), ("b", 3), ("c", 1)]), [2, 3, 1]);
        assert_eq!(ids_after(&[("b", 1), ("c", 2), ("d", 3)]), [1, 2, 3]);
    }

    #[test]
    fn a_dead_disk_gets_the_path_that_the_others_have_left() {
        assert_eq!(ids_after(&[("a", 2), ("b", 3), ("c", 0)]), [2, 3, 1]);
    }

    #[test]
    fn a_disk_that_is_configured_twice_stays_where_it_was() {
        assert_eq!(ids_after(&[("x", 1), ("a", 1)]), [0, 1]);
    }
}
