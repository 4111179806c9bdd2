//! Builds the path that a rule's condition tests.
//!
//! Invariant: a recycled entry is tested with the path that it was deleted from.

use super::{BIN, Sight, Trail};
use crate::keys::ByIdKey;
use crate::state::read;
use crate::store::StateError;

impl Sight<'_> {
    /// Returns the paths that the entry `name` may have in its datasource. There are none if the
    /// folder that it was deleted from has been forgotten.
    pub(super) fn tested_paths(
        &self,
        trail: &Trail,
        name: &str,
    ) -> Result<Vec<String>, StateError> {
        let mut names = vec![String::new()];
        if let [_root, folders @ .., _itself] = trail.judged_chain() {
            for entry in folders {
                let Some(record) = read::get(self.state, &ByIdKey { entry: *entry })? else {
                    return Ok(Vec::new());
                };
                names.push(record.name);
            }
        }
        names.push(name.to_owned());
        if !trail.is_recycled() {
            return Ok(vec![names.join("/")]);
        }
        names.retain(|name| without_number(name) != BIN);
        let plain: Vec<String> = names.iter().map(|name| without_number(name)).collect();
        Ok(vec![names.join("/"), plain.join("/")])
    }
}

/// Removes the number that a recycle bin appends to a name to make it unique.
fn without_number(name: &str) -> String {
    match name.rsplit_once(" (").and_then(|(stem, rest)| Some((stem, rest.split_once(')')?))) {
        Some((stem, (number, ending))) if number.parse::<u64>().is_ok() => [stem, ending].concat(),
        Some(_) | None => name.to_owned(),
    }
}
