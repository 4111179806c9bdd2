//! The file that records this node's placement in a system group that was recovered elsewhere.
//!
//! The recovered group cannot announce the placement through its log, because the node rejects a
//! generation that it does not know. The node is notified by an RPC instead, and writes this file
//! before it does anything else.
//!
//! Invariant: the recorded (generation, Raft id) only increases. **Older placements are rejected
//! permanently**, even after a crash.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use skep_placement::ids::{Generation, RaftId};

use crate::consensus::replica::snapshot::sync_parent;

const FILE: &str = "system-placement";
const TITLE: &str = "skep-system-placement-1";

/// A placement of the system group. Later placements compare greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AdoptedPlacement {
    pub(crate) generation: Generation,
    pub(crate) raft: RaftId,
}

/// Reads the file, or returns `None` if this node has never adopted a placement. Blocks.
pub(crate) fn read(folder: &Path) -> io::Result<Option<AdoptedPlacement>> {
    read_file(&folder.join(FILE))
}

/// Reads a placement from any file in this format. Blocks.
pub(crate) fn read_file(path: &Path) -> io::Result<Option<AdoptedPlacement>> {
    let text = match fs::read_to_string(path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let damaged =
        || io::Error::new(io::ErrorKind::InvalidData, format!("{} is damaged", path.display()));
    parse(&text).map(Some).ok_or_else(damaged)
}

/// Writes the file durably. Blocks.
pub(crate) fn write(folder: &Path, adopted: AdoptedPlacement) -> io::Result<()> {
    write_file(&folder.join(FILE), adopted)
}

/// Writes a placement durably to any file. Blocks.
pub(crate) fn write_file(path: &Path, adopted: AdoptedPlacement) -> io::Result<()> {
    let unfinished = path.with_extension("new");
    let mut file = File::create(&unfinished)?;
    file.write_all(text(adopted).as_bytes())?;
    file.sync_all()?;
    fs::rename(&unfinished, path)?;
    sync_parent(path)
}

fn text(adopted: AdoptedPlacement) -> String {
    let body = format!("{TITLE} {} {}", adopted.generation.0, adopted.raft.0);
    format!("{body} {:08x}\n", crc32c::crc32c(body.as_bytes()))
}

fn parse(text: &str) -> Option<AdoptedPlacement> {
    let (body, checksum) = text.trim_end().rsplit_once(' ')?;
    if checksum != format!("{:08x}", crc32c::crc32c(body.as_bytes())) {
        return None;
    }
    let mut words = body.split(' ');
    let (title, generation, raft) = (words.next()?, words.next()?, words.next()?);
    let adopted = AdoptedPlacement {
        generation: Generation(generation.parse().ok()?),
        raft: RaftId(raft.parse().ok()?),
    };
    (title == TITLE && words.next().is_none()).then_some(adopted)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_reads_what_it_wrote_and_refuses_damage() {
        let folder = tempfile::tempdir().expect("a folder");
        assert_eq!(
            read(folder.path()).expect("a missing file is not an error"),
            None,
            "a node that never adopted one"
        );
        let adopted = AdoptedPlacement { generation: Generation(12), raft: RaftId(34) };
        write(folder.path(), adopted).expect("it can be written");
        assert_eq!(read(folder.path()).expect("it can be read"), Some(adopted), "what was written");
        assert_eq!(
            text(adopted),
            "skep-system-placement-1 12 34 8bcd28ee\n",
            "the format is frozen"
        );
        fs::write(folder.path().join(FILE), text(adopted).replace("34", "35"))
            .expect("it can be written");
        assert!(read(folder.path()).is_err(), "a damaged file must be rejected");
    }

    #[test]
    fn later_placements_are_greater() {
        let adopted = |generation, raft| AdoptedPlacement {
            generation: Generation(generation),
            raft: RaftId(raft),
        };
        assert!(adopted(2, 1) > adopted(1, 9), "the generation counts first");
        assert!(adopted(2, 2) > adopted(2, 1), "then the Raft id");
    }
}
