//! Recognises a new volume, which lacks even the folder of its device.

use std::path::Path;

use skep_devices::device_store::is_key_copy;

use crate::device_folders::DeviceFolder;

/// Returns true if a device's folder is missing from the top of its mount, which holds nothing but
/// the folders of `all` devices. The caller must have checked that it is mounted as before.
pub(super) fn is_new_volume(entry: &DeviceFolder, all: &[DeviceFolder]) -> bool {
    let Some(top) = entry.mount_point.as_deref() else { return false };
    if top == Path::new("/") || entry.path.parent() != Some(top) {
        return false;
    }
    let is_expected = |path: &Path| {
        path.ends_with("lost+found")
            || is_key_copy(path)
            || (path != entry.path && all.iter().any(|it| it.path == path))
    };
    let Ok(mut files) = std::fs::read_dir(top) else { return false };
    files.all(|file| file.is_ok_and(|file| is_expected(&file.path())))
}

#[cfg(test)]
mod tests {
    use std::fs::create_dir;

    use super::is_new_volume;
    use crate::config::DeviceConfig;
    use crate::device_folders::DeviceFolders;

    #[test]
    fn only_the_top_of_a_mount_without_other_files_is_new() {
        let data = tempfile::tempdir().unwrap();
        let volume = tempfile::tempdir().unwrap();
        let top = volume.path();
        let devices = ["d1", "d2"].map(|name| DeviceConfig { path: top.join(name), weight: None });
        let all = DeviceFolders::load(data.path()).unwrap().of(&devices).unwrap();
        let mut entry = all[0].clone();
        for other in [None, Some("/".into()), Some(data.path().to_owned())] {
            entry.mount_point = other;
            assert!(!is_new_volume(&entry, &all));
        }
        entry.mount_point = Some(top.to_owned());
        for (name, is_new) in
            [("lost+found", true), ("d2", true), ("master.key.1", true), ("d1.aside", false)]
        {
            create_dir(top.join(name)).unwrap();
            assert_eq!(is_new_volume(&entry, &all), is_new, "{name}");
        }
    }
}
