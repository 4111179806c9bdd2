//! Replays the log of each released level, whose results that release computed. A failure means
//! that replicas of two releases would differ: make the change depend on the level, and never edit
//! the record. Most logs are those of a release's own tests, and have their names.

use std::path::PathBuf;

use skep_metadata::level::Level;

use super::recorder::{check, read};

#[test]
fn every_kind_of_command_of_a_released_level_gives_the_recorded_rows() {
    let crate_folder = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap());
    let is_frozen = |level: &Level| {
        *level < Level::NEWEST || crate_folder.join(format!("proto/level-{level}.txt")).exists()
    };
    for level in (Level::ONE.0..=Level::NEWEST.0).map(Level).filter(is_frozen) {
        let record = read(&format!("testscripts/level-{level}.log"));
        let schema = read(&format!("proto/level-{level}.txt"));
        let missing = check(&record, &schema, level);
        assert!(missing.is_empty(), "these never succeed at level {level}: {missing:#?}");
    }
}
