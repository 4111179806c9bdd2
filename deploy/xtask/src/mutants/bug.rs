//! The list of deliberate bugs, and their application to source texts.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::fault::Fault;

/// The environment variable that names the active bug.
pub(super) const SWITCH: &str = "SKEP_MUTANT";
const LIST: &str = "chaos-tests/mutants.toml";

/// The folder of a crate, and `lib` or the name of one of its integration tests.
pub(super) type TestTarget = (String, String);

/// One deliberate bug. The comment at the top of `chaos-tests/mutants.toml` explains the fields.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Bug {
    pub(super) name: String,
    pub(super) description: String,
    file: PathBuf,
    find: String,
    replace: String,
    pub(super) target: TestTarget,
    pub(super) test: String,
}

#[derive(Deserialize)]
struct BugList {
    bug: Vec<Bug>,
}

pub(super) fn load(root: &Path) -> Result<Vec<Bug>, Fault> {
    let path = root.join(LIST);
    let list = toml::from_str::<BugList>(&read(&path)?);
    Ok(list.map_err(|cause| Fault::at("parse", &path, cause))?.bug)
}

/// Returns the path and the new text of each file that the bugs change.
pub(super) fn apply(root: &Path, bugs: &[Bug]) -> Result<BTreeMap<PathBuf, String>, Fault> {
    let mut texts = BTreeMap::new();
    for Bug { name, file, find, replace, .. } in bugs {
        let path = root.join(file);
        let text: String = texts.remove(&path).map_or_else(|| read(&path), Ok)?;
        let count = text.matches(find.as_str()).count();
        if count != 1 {
            return Err(Fault::new(format!(
                "{} contains `{find}` {count} times instead of once; update `{name}` in {LIST}",
                file.display()
            )));
        }
        let switch = format!("std::env::var({SWITCH:?}).is_ok_and(|bug| bug == {name:?})");
        texts.insert(path, text.replace(find.as_str(), &replace.replace("BUG", &switch)));
    }
    Ok(texts)
}

pub(super) fn read(path: &Path) -> Result<String, Fault> {
    fs::read_to_string(path).map_err(|cause| Fault::at("read", path, cause))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::target::workspace_root;

    /// Returns the file that must define a bug's test.
    fn test_file(bug: &Bug) -> PathBuf {
        let (member, target) = &bug.target;
        let mut path = workspace_root().join(member);
        path.push(if target == "lib" { "src".to_owned() } else { format!("tests/{target}") });
        let mut modules = bug.test.split("::");
        let first = modules.next().unwrap();
        // The root of a test program may give its modules other paths.
        let root = read(&path.with_extension("rs")).unwrap_or_default();
        match root.split_once(&format!(".rs\"]\nmod {first};")) {
            Some((before, _)) => path.set_file_name(before.rsplit('"').next().unwrap()),
            None => path.push(first),
        }
        path.extend(modules);
        let mut files = path.ancestors().map(|module| module.with_extension("rs"));
        files.find(|file| file.exists()).unwrap()
    }

    #[test]
    fn every_bug_still_applies_and_names_an_existing_test() {
        let bugs = load(&workspace_root()).unwrap();
        apply(&workspace_root(), &bugs).unwrap();
        let mut names = BTreeSet::new();
        for bug in &bugs {
            assert!(names.insert(&bug.name), "two bugs are called {}", bug.name);
            assert!(bug.replace.contains("BUG"), "{} cannot be switched off", bug.name);
            let function = format!("fn {}(", bug.test.rsplit("::").next().unwrap());
            assert!(read(&test_file(bug)).unwrap().contains(&function), "{} is gone", bug.test);
        }
    }

    #[test]
    fn a_missing_or_ambiguous_text_is_refused() {
        let mut bugs = load(&workspace_root()).unwrap();
        for find in ["no source contains this", "fn "] {
            bugs[0].find = find.to_owned();
            assert!(apply(&workspace_root(), &bugs).is_err(), "{find}");
        }
    }
}
