//! Replays logs whose results were recorded with release 0.1.0. A failure means that replicas of
//! the two releases would differ: make the change depend on the level, and never edit the record.
//!
//! In the record, `# KIND NAME` starts the log of an empty group. Each other line has the index of
//! an entry, a hash of its outcomes and of all rows after it, and its payload.
//! Most logs are those of that release's own tests, and have their names.

use std::collections::BTreeSet;

use prost::Message;
use skep_metadata::apply::apply_batch;
use skep_metadata::level::{Level, decode_entry, encode_entry};
use skep_metadata::state::ApplyPosition;
use skep_metadata::wire::meta::v1::{Command, Outcomes, outcome};
use skep_placement::chunk::FileHasher;

use super::group::Group;

const RECORD: &str = include_str!("../../testscripts/level-1.log");
const SCHEMA: &str = include_str!("../../proto/level-1.txt");

#[test]
fn every_kind_of_command_of_level_1_gives_the_recorded_rows() {
    let (mut group, mut title, mut untested) = (Group::system(), "", kinds_of_commands());
    assert!(untested.len() > 150, "{untested:?}");
    for line in RECORD.lines() {
        let [index, expected, payload] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("malformed line: {line}");
        };
        if index == "#" {
            group = if expected == "system" { Group::system() } else { Group::datasource() };
            title = line;
            continue;
        }
        let batch = decode_entry(bytes_of(payload).into()).unwrap();
        assert_eq!(encode_entry(&batch), bytes_of(payload), "{title}, entry {index}");
        let position = ApplyPosition { index: index.parse().unwrap(), term: 1 };
        let (changes, outcomes) =
            apply_batch(&*group.store.snapshot(), group.kind, position, &batch).unwrap();
        group.store.commit(changes).unwrap();
        assert_eq!(hash(&group, &outcomes), bytes_of(expected), "{title}: {batch:?}: {outcomes:?}");
        for (proposal, outcome) in batch.proposals.iter().zip(outcomes.outcomes) {
            if let Some(outcome::What::Done(_) | outcome::What::SessionOpened(_)) = outcome.what {
                let command = proposal.command.as_ref().unwrap();
                assert_eq!(command.needed_level(), Level::ONE, "{command:?}");
                tick_off(&mut untested, command);
            }
        }
    }
    assert!(untested.is_empty(), "these commands never succeed: {untested:?}");
}

/// Returns each message and variant, as they appear in a command's lower-case debug text.
fn kinds_of_commands() -> BTreeSet<(String, String)> {
    let kind = |line: &str| match line.split(' ').collect::<Vec<_>>()[..] {
        [owner, _, name, _, "oneof"] if owner.ends_with("Command") || owner == "BatchStep" => {
            Some((owner.to_lowercase() + " {", format!("what: some({}(", name.replace('_', ""))))
        }
        _ => None,
    };
    SCHEMA.lines().filter_map(kind).collect()
}

fn tick_off(untested: &mut BTreeSet<(String, String)>, command: &Command) {
    let text = format!("{command:?}").to_lowercase();
    untested.retain(|(owner, variant)| {
        let mut places = text.split(owner.as_str()).skip(1);
        !places.any(|rest| rest.find("what: ").is_some_and(|at| rest[at..].starts_with(variant)))
    });
}

fn hash(group: &Group, outcomes: &Outcomes) -> Vec<u8> {
    let mut bytes = outcomes.encode_length_delimited_to_vec();
    for (family, key, value) in group.rows() {
        bytes.extend(format!("{family:?} {} {} ", key.len(), value.len()).bytes());
        bytes.extend([key, value].concat());
    }
    let mut hasher = FileHasher::new();
    hasher.update(&bytes);
    hasher.hash()[..8].to_vec()
}

fn bytes_of(hex: &str) -> Vec<u8> {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}
