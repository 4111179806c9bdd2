//! Tests the filter of system calls with a stand-in for a renderer, on a file and a process of the
//! test's own.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::json;
use skep_api::converter::{ConverterTask, confinement};

use crate::sign_in::smtp::report_skipped;

const REFUSED: &str = "chmod chown touch truncate open-truncating kill tgkill tkill sigqueue \
    set-owner prlimit renice pin ioctl socket outlive fork";

fn build(folder: &Path) -> Option<PathBuf> {
    if !confinement::is_available() {
        report_skipped("thumbnails::stand_in: Landlock is missing");
        return None;
    }
    let program = folder.join("stand-in");
    let mut compiler = Command::new("cc");
    compiler.args(["-std=c23", "-pthread", "tests/it/thumbnails/stand_in.c", "-o"]).arg(&program);
    assert!(compiler.status().expect("cc is installed").success(), "the stand-in compiles");
    Some(program)
}

#[test]
fn a_confined_program_changes_nothing_outside_itself() {
    let folder = tempfile::tempdir().unwrap();
    let Some(program) = build(folder.path()) else { return };
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut other = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    let code = |mut command: Command, action: &str| {
        command.arg(action).arg(file.path()).arg(other.id().to_string());
        command.output().unwrap().status.code()
    };
    let confined = || confinement::command(&program).unwrap();
    for action in REFUSED.split(' ') {
        assert_eq!(code(confined(), action), Some(libc::ENOSYS), "{action}");
        assert_eq!(code(Command::new(&program), action), Some(0), "{action}");
    }
    assert_eq!(code(confined(), "thread"), Some(0));
    assert_eq!(code(confined(), "signal-itself"), Some(0));
    assert_eq!(code(confined(), "count-processors"), Some(1));
    assert!(other.wait().unwrap().success());
}

#[test]
fn a_killed_program_gives_no_verdict_on_the_file() {
    let folder = tempfile::tempdir().unwrap();
    let Some(program) = build(folder.path()) else { return };
    let task = json!({"render": {
        "renderer": "pdf", "program": program, "pixels": 16, "omitted_bytes": 0,
    }});
    let task: ConverterTask = serde_json::from_value(task).unwrap();
    let error = task.run(b"%PDF-".to_vec(), || Ok(())).unwrap_err();
    assert!(error.to_string().contains("SIGKILL"), "{error}");
}
