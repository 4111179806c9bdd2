//! `cargo xtask version`: sets the version in `Cargo.toml`, and in the files that repeat it.
//!
//! The binary and the packages get it from cargo. Two releases must not share a number, or apt and
//! Kubernetes would keep the old one.

use std::path::Path;
use std::process::ExitCode;

use crate::fault::Fault;
use crate::releases::{self, output_of, read, write};
use crate::{output, target};

/// Each file that has the version, and the text before it.
const PLACES: [(&str, &str); 7] = [
    ("Cargo.toml", "[workspace.package]\nversion = \""),
    ("deploy/README.md", "/skep:"),
    ("deploy/container/Containerfile", "--tag skep:"),
    ("deploy/container/compose.yaml", "image: skep:"),
    ("deploy/helm/skep/Chart.yaml", "\nversion: "),
    ("deploy/helm/skep/Chart.yaml", "\nappVersion: \""),
    ("deploy/helm/skep/values.yaml", "/skep:"),
];

/// Runs the command.
pub(crate) fn run(version: &str) -> Result<ExitCode, Fault> {
    set(&target::workspace_root(), version)?;
    output_of(target::cargo()?.args(["update", "--workspace"]))?;
    output::good(&format!("the version is {version}"));
    Ok(ExitCode::SUCCESS)
}

/// Checks that a text is a version, and a higher one than that of every release.
pub(crate) fn check_new(root: &Path, version: &str) -> Result<(), Fault> {
    let new = numbers(version)?;
    for release in releases::all(root)? {
        if new <= numbers(&release.name)? {
            return Err(Fault::new(format!("{} is frozen: choose a higher number", release.name)));
        }
    }
    Ok(())
}

fn numbers(version: &str) -> Result<[u32; 3], Fault> {
    let number = |text: &str| text.parse().ok().filter(|number: &u32| number.to_string() == text);
    let numbers: Option<Vec<u32>> = version.split('.').map(number).collect();
    let three = numbers.and_then(|numbers| numbers.try_into().ok());
    three.ok_or_else(|| Fault::new(format!("{version:?} is not a version such as 1.2.3")))
}

fn set(root: &Path, version: &str) -> Result<(), Fault> {
    check_new(root, version)?;
    for (file, before) in PLACES {
        let path = root.join(file);
        write(&path, &with_version(&path, before, version)?)?;
    }
    Ok(())
}

/// Returns the text of a file, with `version` after each occurrence of `before`.
fn with_version(path: &Path, before: &str, version: &str) -> Result<String, Fault> {
    let text = read(path)?;
    let Some((start, rest)) = text.split_once(before) else {
        return Err(Fault::at("find the version in", path, format!("it lacks {before:?}")));
    };
    let is_version = |letter: char| letter.is_ascii_digit() || letter == '.';
    let ends = rest.split(before).map(|piece| piece.trim_start_matches(is_version));
    Ok(ends.fold(start.to_owned(), |text, end| text + before + version + end))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn disagreeing(root: &Path, version: &str) -> Vec<&'static str> {
        let differs = |(file, before): &(&str, &str)| {
            let path = root.join(file);
            with_version(&path, before, version).unwrap() != read(&path).unwrap()
        };
        PLACES.into_iter().filter(differs).map(|(file, _)| file).collect()
    }

    #[test]
    fn the_chart_and_the_containers_have_the_version_of_the_crates() {
        let root = target::workspace_root();
        let files = disagreeing(&root, env!("CARGO_PKG_VERSION"));
        assert!(files.is_empty(), "run `cargo xtask version` to change {files:?}");
        let last = releases::all(&root).unwrap().pop().unwrap();
        assert!(numbers(env!("CARGO_PKG_VERSION")).unwrap() >= numbers(&last.name).unwrap());
    }

    #[test]
    fn a_new_version_reaches_every_place_and_a_bad_one_none() {
        let copy = tempfile::tempdir().unwrap();
        let root = copy.path();
        let files = PLACES.map(|(file, _)| file);
        for file in files.into_iter().chain(["chaos-tests/fixtures/releases.txt"]) {
            fs::create_dir_all(root.join(file).parent().unwrap()).unwrap();
            fs::copy(target::workspace_root().join(file), root.join(file)).unwrap();
        }
        for bad in ["", "9.9", "9.9.9.9", "v9.9.9", "9.09.9", "9.+9.9", "0.1.1", "0.0.9"] {
            assert!(set(root, bad).is_err(), "{bad}");
        }
        assert_eq!(disagreeing(root, "99.10.0"), files);
        set(root, "99.10.0").unwrap();
        assert!(disagreeing(root, "99.10.0").is_empty());
        let chart = read(&root.join("deploy/helm/skep/Chart.yaml")).unwrap();
        assert!(chart.contains("\nversion: 99.10.0\nappVersion: \"99.10.0\"\n"), "{chart}");
    }
}
