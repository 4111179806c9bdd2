//! Runs the build script of `api` as a release build does, with a shell script in place of npm.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use crate::said;

#[test]
fn a_release_has_the_page_or_says_why_not() {
    let folder = tempfile::tempdir().unwrap();
    let at = |path: &str| folder.path().join(path);
    for path in ["ui/src", "out", "bin"] {
        fs::create_dir_all(at(path)).unwrap();
    }
    let mut rustc = Command::new("rustc");
    rustc.args(["--edition=2024", "../api/build.rs", "-o"]).arg(at("script"));
    assert!(rustc.status().unwrap().success());
    let run = |skip: &str| {
        let mut script = Command::new(at("script"));
        script.current_dir(folder.path()).env("PATH", at("bin")).env("OUT_DIR", at("out"));
        script.env("PROFILE", "release").env("SKEP_SKIP_PAGE_BUILD", skip);
        let output = script.output().unwrap();
        if output.status.success() {
            Ok(fs::read_to_string(at("out/built_page.rs")).unwrap())
        } else {
            Err(said(&output.stdout))
        }
    };

    let refusal = run("").unwrap_err();
    for part in ["cannot run npm", "has no Node", "SKEP_SKIP_PAGE_BUILD=1"] {
        assert!(refusal.contains(part), "{part} is not in:\n{refusal}");
    }
    assert!(run("1").unwrap().contains("\"ui/dist\""));

    symlink(fs::canonicalize("tests/it/page_build/npm").unwrap(), at("bin/npm")).unwrap();
    assert!(run("").unwrap_err().contains("`npm run build` failed"));
    fs::write(at("ui/src/index.html"), "page").unwrap();
    assert!(run("").unwrap().contains(at("out/ui/dist").to_str().unwrap()));
    assert_eq!(fs::read_dir(at("ui")).unwrap().count(), 1, "the sources are unchanged");

    fs::rename(at("ui/src"), at("ui/dist")).unwrap();
    assert!(run("").unwrap().contains("\"ui/dist\""), "a page that is already built is used");
}
