//! Tests the parts of an installation: man pages, completions and the check of the processor.

use std::fs;
use std::process::Command;

use crate::{said, skep};

#[test]
fn visible_commands_have_man_pages() {
    let folder = tempfile::tempdir().unwrap();
    let pages = folder.path().join("man/man1");
    assert!(skep(&["man", pages.to_str().unwrap()]).status.success());
    let page = fs::read_to_string(pages.join("skep-node-drain.1")).unwrap();
    assert!(page.contains(r"\-\-config") && page.contains("SKEP_CONFIG"), "{page}");
    let page = fs::read_to_string(pages.join("skep-restore.1")).unwrap();
    assert!(page.contains(r"\-\-at <TIME>"), "the synopsis has the values: {page}");
    assert!(!pages.join("skep-convert.1").exists());

    let refused = skep(&["man", pages.join("skep.1").to_str().unwrap()]);
    assert_eq!(refused.status.code(), Some(1));
    assert!(said(&refused.stderr).contains("skep.1"));
}

#[test]
fn bash_completes_a_flag() {
    let script = r#"source <("$0" completions bash)
        COMP_WORDS=(skep join-token --con) COMP_CWORD=2
        _skep skep --con join-token; echo "${COMPREPLY[@]}""#;
    let output = Command::new("bash").args(["-c", script, env!("CARGO_BIN_EXE_skep")]).output();
    assert_eq!(said(&output.unwrap().stdout), "--config\n");
    for shell in ["zsh", "fish"] {
        assert!(said(&skep(&["completions", shell]).stdout).contains("join-token"), "{shell}");
    }
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn an_old_processor_is_named_as_the_cause() {
    let run_on = |processor| {
        let arguments = ["-cpu", processor, env!("CARGO_BIN_EXE_skep"), "--version"];
        Command::new("qemu-x86_64").args(arguments).output()
    };
    let Ok(oldest_supported) = run_on("Nehalem") else {
        return eprintln!("SKIPPED: old processors: qemu-user is not installed");
    };
    assert!(said(&oldest_supported.stdout).starts_with("skep "), "{oldest_supported:?}");
    for processor in ["qemu64", "Penryn", "Nehalem,-popcnt", "Nehalem,-cx16"] {
        let output = run_on(processor).unwrap();
        assert_eq!(output.status.code(), Some(1), "{processor}: {output:?}");
        assert!(said(&output.stderr).contains("lacks SSE4.2"), "{processor}: {output:?}");
    }
}
