//! Remembers the rows of an unfinished run, so that the same command can continue it.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::findings::SizeCost;
use super::site;
use crate::cli::RunOptions;
use crate::fault::Fault;

/// The rows that were measured with one binary and one length of rounds.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct RunJournal {
    #[serde(skip)]
    path: PathBuf,
    conditions: String,
    rows: BTreeMap<String, Vec<SizeCost>>,
}

impl RunJournal {
    pub(super) fn open(options: &RunOptions) -> Result<Self, Fault> {
        let binary = options.binary()?;
        // A commit would not tell two builds with uncommitted changes apart.
        let bytes = fs::read(binary).map_err(|error| Fault::io("read", binary.display(), error))?;
        let RunOptions { rounds, seconds, .. } = options;
        let conditions = format!("{:08x}, {rounds} × {seconds} s", crc32c::crc32c(&bytes));
        Self::at(site::root(options).join("unfinished.json"), conditions)
    }

    fn at(path: PathBuf, conditions: String) -> Result<Self, Fault> {
        let stored = load::<Self>(&path)?.filter(|stored| stored.conditions == conditions);
        Ok(Self { path, conditions, rows: stored.map(|stored| stored.rows).unwrap_or_default() })
    }

    pub(super) fn costs(&self, row: &str) -> &[SizeCost] {
        self.rows.get(row).map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn record(&mut self, row: &str, costs: Vec<SizeCost>) -> Result<(), Fault> {
        self.rows.insert(row.to_owned(), costs);
        store(&self.path, self)
    }

    /// Lets the next run measure these rows again.
    pub(super) fn forget(&mut self, rows: &[String]) -> Result<(), Fault> {
        self.rows.retain(|row, _| !rows.contains(row));
        store(&self.path, self)
    }
}

/// Reads a JSON file, or returns `None` if there is none.
pub(super) fn load<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Fault> {
    match fs::read(path).and_then(|text| Ok(serde_json::from_slice(&text)?)) {
        Ok(value) => Ok(Some(value)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Fault::io("read", path.display(), error)),
    }
}

/// Replaces a JSON file atomically.
pub(super) fn store(path: &Path, value: &impl Serialize) -> Result<(), Fault> {
    let new = path.with_extension("new");
    let written = File::create(&new).and_then(|mut file| {
        file.write_all(&serde_json::to_vec(value)?)?;
        file.sync_data()?;
        fs::rename(&new, path)
    });
    written.map_err(|error| Fault::io("write", path.display(), error))
}

#[cfg(test)]
mod tests {
    use super::RunJournal;
    use crate::large::findings::tests::reads;

    #[test]
    fn a_row_is_reused_only_by_the_same_unfinished_run() {
        let folder = tempfile::tempdir().unwrap();
        let open = |binary: &str| RunJournal::at(folder.path().join("j"), binary.into()).unwrap();
        open("a").record("row", vec![reads(&[1.0], &[2.0])]).unwrap();
        assert_eq!(open("a").costs("row").len(), 1);
        assert!(open("b").costs("row").is_empty());
        open("a").forget(&["row".to_owned()]).unwrap();
        assert!(open("a").costs("row").is_empty());
    }
}
