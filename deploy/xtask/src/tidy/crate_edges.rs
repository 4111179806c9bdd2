//! Restricts the dependencies between workspace crates, and their use of certain external crates.

use super::{Finding, SourceFile};
use toml::{Table, Value};

/// Each workspace crate and the workspace crates that it may depend on, directly or through one of
/// them. Of the product's crates, only the binary depends on `skep-api`.
const EDGES: [(&str, &[&str]); 19] = [
    ("skep-heap", &[]),
    ("skep-cipher", &[]),
    ("skep-placement", &[]),
    ("skep-convert", &[]),
    ("skep-admission", &["skep-heap", "skep-placement"]),
    ("base2histogram", &[]),
    ("skep-metadata", &["skep-placement"]),
    ("skep-raft", &["skep-admission", "skep-cipher", "skep-metadata"]),
    ("skep-ports", &["skep-raft"]),
    ("skep-api", &["skep-convert", "skep-ports"]),
    ("skep-frames", &["skep-placement"]),
    ("skep-devices", &["skep-frames", "skep-raft"]),
    ("skep-chunks", &["skep-devices", "skep-ports"]),
    ("skep-cluster", &["skep-chunks"]),
    ("skep", &["skep-api", "skep-cluster"]),
    ("skep-chaos-tests", &["skep-bench"]),
    ("skep-bench", &["skep"]),
    (FOR_BENCHES, &[]),
    ("xtask", &[]),
];

/// The microbenchmark harness. Any crate may use it, but only as a dev-dependency.
const FOR_BENCHES: &str = "skep-micro";

/// Each restricted external crate and the workspace crates that may depend on it.
const RESERVED: [(&str, &[&str]); 8] = [
    ("openraft", &["skep-raft"]),
    ("aes", &["skep-cipher"]),
    ("ctr", &["skep-cipher"]),
    ("rocksdb", &["skep-cipher", "skep-raft", "skep-devices", "skep-cluster", "skep"]),
    ("axum", &["skep-api"]),
    ("criterion", &[FOR_BENCHES]),
    ("reed-solomon-erasure", &["skep-placement", "skep-chaos-tests", "skep-bench", "xtask"]),
    ("blake3", &["skep-cipher", "skep-placement", "skep-chaos-tests", "skep-bench", "xtask"]),
];

/// Checks the manifests among these files.
pub(crate) fn check(files: &[SourceFile]) -> Vec<Finding> {
    files
        .iter()
        .filter(|file| file.path == "Cargo.toml" || file.path.ends_with("/Cargo.toml"))
        .flat_map(check_manifest)
        .collect()
}

fn check_manifest(file: &SourceFile) -> Vec<Finding> {
    let manifest: Table = match file.text.parse() {
        Ok(manifest) => manifest,
        Err(cause) => return vec![Finding::new(&file.path, 0, format!("invalid TOML: {cause}"))],
    };
    let Some(name) =
        manifest.get("package").and_then(|package| package.get("name")).and_then(Value::as_str)
    else {
        return Vec::new();
    };
    // A separate workspace, such as `chaos-tests/models`, is not part of the build and may depend
    // on anything.
    if manifest.contains_key("workspace") {
        return Vec::new();
    }
    if !EDGES.iter().any(|(known, _)| *known == name) {
        return vec![Finding::new(
            &file.path,
            0,
            format!("unknown crate `{name}`: add it to EDGES in tidy/crate_edges.rs"),
        )];
    }
    let mut findings = Vec::new();
    if dependencies(&manifest, &["dependencies", "build-dependencies"])
        .iter()
        .any(|dependency| dependency == FOR_BENCHES)
    {
        findings.push(Finding::new(
            &file.path,
            0,
            format!("`{FOR_BENCHES}` is for benches: it belongs in [dev-dependencies]"),
        ));
    }
    for dependency in
        dependencies(&manifest, &["dependencies", "dev-dependencies", "build-dependencies"])
    {
        let ours = dependency != FOR_BENCHES && EDGES.iter().any(|(known, _)| *known == dependency);
        if ours && !may_use(name, &dependency) {
            findings.push(Finding::new(
                &file.path,
                0,
                format!("`{name}` must not depend on `{dependency}`"),
            ));
        }
        if RESERVED
            .iter()
            .any(|(reserved, users)| *reserved == dependency && !users.contains(&name))
        {
            findings.push(Finding::new(
                &file.path,
                0,
                format!("`{name}` must not use `{dependency}` directly"),
            ));
        }
    }
    findings
}

fn may_use(user: &str, used: &str) -> bool {
    let mut below = EDGES.iter().filter(|(name, _)| *name == user).flat_map(|(_, below)| *below);
    below.any(|name| *name == used || may_use(name, used))
}

/// Names of packages in dependency tables of these kinds.
fn dependencies(manifest: &Table, kinds: &[&str]) -> Vec<String> {
    let by_platform = manifest
        .get("target")
        .and_then(Value::as_table)
        .into_iter()
        .flat_map(|targets| targets.values());
    let places = std::iter::once(manifest).chain(by_platform.filter_map(Value::as_table));
    let tables =
        places.flat_map(|place| kinds.iter().filter_map(|kind| place.get(*kind)?.as_table()));
    let package = |(key, value): (&String, &Value)| {
        value.get("package").and_then(Value::as_str).unwrap_or(key).to_owned()
    };
    tables.flat_map(|table| table.iter().map(package).collect::<Vec<_>>()).collect()
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn check_text(name: &str, rest: &str) -> Vec<String> {
        let text = format!("[package]\nname = \"{name}\"\n{rest}");
        check(&[file("x/Cargo.toml", &text)]).iter().map(ToString::to_string).collect()
    }

    #[test]
    fn allowed_edges_pass() {
        assert!(
            check_text("skep-api", "[dependencies]\nskep-raft.workspace = true\naxum = \"1\"\n")
                .is_empty()
        );
        assert!(
            check_text(
                "skep-bench",
                "[dependencies]\nskep = { path = \"../node\" }\nblake3 = \"1\"\n"
            )
            .is_empty()
        );
    }

    #[test]
    fn forbidden_edges_of_every_kind_are_found() {
        let planted = [
            "[dependencies]\nskep-raft.workspace = true\n",
            "[dev-dependencies]\nskep-raft = { path = \"../raft\" }\n",
            "[build-dependencies]\nskep-raft = \"1\"\n",
            "[target.'cfg(unix)'.dependencies]\nskep-raft = \"1\"\n",
            "[dependencies]\nharmless = { package = \"skep-raft\", version = \"1\" }\n",
        ];
        for rest in planted {
            assert_eq!(
                check_text("skep-placement", rest),
                ["x/Cargo.toml: `skep-placement` must not depend on `skep-raft`"],
                "{rest}"
            );
        }
        assert_eq!(
            check_text("skep", "[dependencies]\nxtask = \"1\"\n").len(),
            1,
            "nobody depends on deploy"
        );
    }

    #[test]
    fn the_storage_and_the_api_meet_only_at_the_ports() {
        for storage in ["skep-devices", "skep-chunks", "skep-cluster"] {
            assert!(!may_use(storage, "skep-api") && !may_use("skep-api", storage), "{storage}");
        }
        assert!(may_use("skep-cluster", "skep-ports") && may_use("skep", "skep-devices"));
    }

    #[test]
    fn reserved_crates_are_found() {
        assert_eq!(
            check_text(
                "skep",
                "[dependencies]\nopenraft.workspace = true\naxum.workspace = true\n"
            )
            .len(),
            2
        );
        assert_eq!(check_text("skep-raft", "[dev-dependencies]\nblake3 = \"1\"\n").len(), 1);
    }

    #[test]
    fn the_harness_of_benches_is_not_shipped() {
        assert!(
            check_text("skep-placement", "[dev-dependencies]\nskep-micro.workspace = true\n")
                .is_empty()
        );
        for kind in ["dependencies", "build-dependencies", "target.'cfg(unix)'.dependencies"] {
            let found =
                check_text("skep-placement", &format!("[{kind}]\nskep-micro.workspace = true\n"));
            assert_eq!(
                found,
                ["x/Cargo.toml: `skep-micro` is for benches: it belongs in [dev-dependencies]"],
                "{kind}"
            );
        }
        assert_eq!(check_text("skep-raft", "[dev-dependencies]\ncriterion = \"0.8\"\n").len(), 1);
    }

    #[test]
    fn an_unlisted_crate_is_reported() {
        assert_eq!(check_text("skep-util", "").len(), 1);
        assert!(
            check_text("skep-models", "[workspace]\n[dependencies]\nskep = \"1\"\n").is_empty()
        );
    }
}
