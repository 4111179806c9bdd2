//! The text form of recorded logs, and their replay.
//!
//! `# KIND NAME` starts the log of an empty group. Each other line has the index of an entry, a
//! hash of its outcomes and of all rows after it, and its payload.

use std::fmt;

use prost::Message;
use skep_metadata::apply::{ApplyError, apply_batch};
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::wire::meta::v1::{Batch, Outcome, Outcomes, outcome};
use skep_placement::chunk::FileHasher;

use crate::group::Group;

/// The entries of one group.
pub(crate) struct Log {
    /// The kind of the group, and the name of the test that the entries come from.
    pub(crate) title: String,
    pub(crate) entries: Vec<LogEntry>,
}

pub(crate) struct LogEntry {
    pub(crate) index: u64,
    pub(crate) hash: Vec<u8>,
    pub(crate) payload: Vec<u8>,
}

impl Log {
    pub(crate) fn new(kind: GroupKind, name: &str) -> Self {
        let kind = if kind == GroupKind::System { "system" } else { "datasource" };
        Self { title: format!("{kind} {name}"), entries: Vec::new() }
    }

    pub(crate) fn parse_all(text: &str) -> Vec<Self> {
        let mut logs = Vec::new();
        for line in text.lines() {
            if let Some(title) = line.strip_prefix("# ") {
                logs.push(Self { title: title.to_owned(), entries: Vec::new() });
                continue;
            }
            let [index, hash, payload] = line.split(' ').collect::<Vec<_>>()[..] else {
                panic!("malformed line: {line}");
            };
            let index = index.parse().unwrap();
            let entry = LogEntry { index, hash: bytes_of(hash), payload: bytes_of(payload) };
            logs.last_mut().unwrap().entries.push(entry);
        }
        logs
    }

    pub(crate) fn empty_group(&self) -> Group {
        if self.title.starts_with("system ") { Group::system() } else { Group::datasource() }
    }
}

impl fmt::Display for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "# {}", self.title)?;
        self.entries.iter().try_for_each(|entry| entry.fmt(f))
    }
}

impl fmt::Display for LogEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.index)?;
        for bytes in [&self.hash, &self.payload] {
            f.write_str(" ")?;
            bytes.iter().try_for_each(|byte| write!(f, "{byte:02x}"))?;
        }
        writeln!(f)
    }
}

/// Applies an entry exactly as it is, and commits its changes.
pub(crate) fn replay(group: &Group, index: u64, batch: &Batch) -> Result<Outcomes, ApplyError> {
    let position = ApplyPosition { index, term: 1 };
    let (changes, outcomes) = apply_batch(&*group.store.snapshot(), group.kind, position, batch)?;
    group.store.commit(changes).unwrap();
    Ok(outcomes)
}

pub(crate) fn is_success(outcome: &Outcome) -> bool {
    matches!(outcome.what, Some(outcome::What::Done(_) | outcome::What::SessionOpened(_)))
}

/// Hashes the outcomes of an entry, and all rows after it.
pub(crate) fn hash(group: &Group, outcomes: &Outcomes) -> Vec<u8> {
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
