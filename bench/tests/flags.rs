//! The benchmark's program takes the flags that `cargo xtask bench` passes on to it.

use std::process::Command;

fn is_accepted(flags: &str) -> bool {
    let mut command = Command::new(env!("CARGO_BIN_EXE_skep-bench"));
    command.arg("--list").args(flags.split(' ')).output().is_ok_and(|ran| ran.status.success())
}

#[test]
fn each_study_of_the_readme_lists_its_rows() {
    let table = include_str!("../README.md").split("| `cargo xtask bench ").skip(1);
    let studies: Vec<_> = table.filter_map(|line| line.split('`').next()).collect();
    assert!(studies.contains(&"--scanning"));
    for flags in studies.into_iter().filter(|flags| *flags != "--micro") {
        let flags = flags.replace("--rivals", "--rivals .").replace("--backup", "--backup .");
        assert!(is_accepted(&flags), "{flags}");
    }
}

#[test]
fn flags_that_a_study_would_ignore_are_refused() {
    for flags in [
        "--scale --rivals .",
        "--scale --before x --before-name x",
        "--counts --before x --before-name x",
        "--long --target x",
    ] {
        assert!(is_accepted(flags), "{flags}");
    }
    for flags in [
        "--scanning --webhooks",
        "--scanning --rivals .",
        "--scanning --before x --before-name x",
        "--scanning --target x",
        "--scale --long",
        "--scale --rivals . --before x --before-name x",
        "--slowdown 20",
        "--files 300",
        "--target-login x",
    ] {
        assert!(!is_accepted(flags), "{flags}");
    }
}
