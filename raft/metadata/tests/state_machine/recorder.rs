//! Records the log of a level for `cargo xtask freeze`, which copies this module into the source of
//! a release. It may therefore use only what that release has.
//!
//! With `SKEP_RECORD_LOGS=FOLDER`, a first run of all tests notes the entries that they apply. A
//! second run, of [`a_new_record_replays`], chooses among these and the logs of earlier levels.

#[path = "recorder/fields.rs"]
mod fields;
#[path = "recorder/log.rs"]
mod log;
#[path = "recorder/rare_commands.rs"]
mod rare_commands;
#[path = "recorder/selection.rs"]
mod selection;

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use skep_metadata::apply::{self, ApplyError};
use skep_metadata::level::{Level, decode_entry, encode_entry};
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{Changes, ReadState};
use skep_metadata::wire::meta::v1::{Batch, Outcomes};

use self::fields::{Field, Fields};
use self::log::{Log, LogEntry, hash, is_success, replay};

/// The most that is noted for one test and kind of group.
const NOTED_BYTES_MAX: u64 = 200_000;

/// Applies an entry, and notes it if a level is being recorded.
#[expect(dead_code, reason = "`freeze` makes the test group of a release call it")]
pub(crate) fn apply_batch(
    state: &dyn ReadState,
    kind: GroupKind,
    position: ApplyPosition,
    batch: &Batch,
) -> Result<(Changes, Outcomes), ApplyError> {
    if let Some(folder) = recording_folder()
        && let Some(test) = std::thread::current().name()
    {
        let log = Log::new(kind, test);
        let path = folder.join("applied").join(&log.title);
        let mut file = File::options().append(true).create(true).open(path).unwrap();
        let noted = file.metadata().unwrap().len();
        if noted < NOTED_BYTES_MAX {
            let title = if noted == 0 || position.index == 1 { log.to_string() } else { "".into() };
            let payload = encode_entry(batch).to_vec();
            let entry = LogEntry { index: position.index, hash: Vec::new(), payload };
            file.write_all(format!("{title}{entry}").as_bytes()).unwrap();
        }
    }
    apply::apply_batch(state, kind, position, batch)
}

/// Checks a record's hashes. Returns the kinds of command that never succeed at its level.
pub(crate) fn check<'a>(record: &str, schema: &'a str, level: Level) -> BTreeSet<Field<'a>> {
    let fields = Fields::parse(schema);
    let mut missing = fields.kinds();
    assert!(missing.len() > 150, "{missing:?}");
    for log in Log::parse_all(record) {
        let group = log.empty_group();
        for entry in &log.entries {
            let place = format!("level {level}, {}, entry {}", log.title, entry.index);
            let batch = decode_entry(entry.payload.clone().into()).unwrap();
            assert_eq!(encode_entry(&batch), entry.payload, "{place}");
            let outcomes = replay(&group, entry.index, &batch).unwrap();
            assert_eq!(hash(&group, &outcomes), entry.hash, "{place}: {batch:?}: {outcomes:?}");
            let reached = Level::of(&*group.store.snapshot()).unwrap();
            let pairs = batch.proposals.iter().zip(&outcomes.outcomes);
            for (proposal, _) in pairs.filter(|(_, outcome)| is_success(outcome)) {
                let command = proposal.command.as_ref().unwrap();
                assert!(command.needed_level() <= level, "{place}: {command:?}");
                if reached == level {
                    missing = &missing - &fields.used_by(command);
                }
            }
        }
    }
    missing
}

/// Reads a file of this crate.
pub(crate) fn read(path: &str) -> String {
    let path = Path::new(&std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join(path);
    fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Unless a level is being recorded, this tries the recorder on a few logs and writes nothing.
#[test]
fn a_new_record_replays() {
    let earlier = (1..Level::NEWEST.0).map(|level| read(&format!("testscripts/level-{level}.log")));
    let mut logs: Vec<Log> = earlier.flat_map(|text| Log::parse_all(&text)).collect();
    let Some(folder) = recording_folder() else {
        let schema = read("proto/level-1.txt");
        logs.truncate(10);
        let missing = check(&record(logs, &schema), &schema, Level::NEWEST);
        assert!(!missing.is_empty() && missing.len() < Fields::parse(&schema).kinds().len());
        return;
    };
    let noted = fs::read_dir(folder.join("applied")).unwrap().map(|file| file.unwrap().path());
    for path in noted.collect::<BTreeSet<_>>() {
        logs.extend(Log::parse_all(&fs::read_to_string(path).unwrap()));
    }
    let schema = fs::read_to_string(folder.join("stored.txt")).unwrap();
    let record = record(logs, &schema);
    let missing = check(&record, &schema, Level::NEWEST);
    assert!(missing.is_empty(), "add these to recorder/rare_commands.rs: {missing:#?}");
    fs::write(folder.join(format!("level-{}.log", Level::NEWEST)), record).unwrap();
}

fn record(logs: Vec<Log>, schema: &str) -> String {
    let mut logs = selection::select(logs, &Fields::parse(schema));
    for log in &mut logs {
        let group = log.empty_group();
        for entry in &mut log.entries {
            let batch = decode_entry(entry.payload.clone().into()).unwrap();
            entry.hash = hash(&group, &replay(&group, entry.index, &batch).unwrap());
        }
    }
    logs.iter().map(Log::to_string).collect()
}

fn recording_folder() -> Option<PathBuf> {
    std::env::var_os("SKEP_RECORD_LOGS").map(PathBuf::from)
}
