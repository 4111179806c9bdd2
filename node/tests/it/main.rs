//! Tests the `skep` binary without a cluster. The cluster tests are in `chaos-tests`, and use the
//! binary that is built for these tests.

#![expect(clippy::unwrap_used, reason = "a test that fails shows the line and the value")]

mod admin_parts;
mod encryption;
mod installing;
mod moving_in;
mod page_build;
mod reference;

use std::process::{Command, Output};

fn skep(arguments: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_skep")).args(arguments).env_clear().output().unwrap()
}

fn said(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[test]
fn help_names_every_command() {
    let output = skep(&["--help"]);
    assert!(output.status.success());
    let text = said(&output.stdout);
    for command in [
        "node",
        "init",
        "join",
        "join-token",
        "status",
        "datasource",
        "workspace",
        "user",
        "token",
        "debug",
        "dev",
        "recover",
    ] {
        assert!(text.contains(&format!("  {command} ")), "{command} is not in:\n{text}");
    }
}

#[test]
fn all_configuration_errors_are_printed_together() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("skep.toml");
    std::fs::write(&file, "[node]\nname = \"n 1\"\nzoen = \"a\"\n[api]\nlisten = \"nowhere\"\n")
        .unwrap();
    let output = skep(&["node", "--config", file.to_str().unwrap()]);
    assert!(!output.status.success());
    let text = said(&output.stderr);
    for part in ["node.name", "node.zoen", "node.zone", "api.listen", "rpc.listen", "skep.toml"] {
        assert!(text.contains(part), "{part} is not in:\n{text}");
    }
}

#[test]
fn the_example_is_the_one_that_is_packaged() {
    let output = skep(&["config", "example"]);
    assert!(output.status.success());
    let packaged = "../deploy/config/skep.example.toml";
    assert_eq!(said(&output.stdout), std::fs::read_to_string(packaged).unwrap());
}

#[test]
fn an_uninitialised_folder_suggests_init_or_join() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("skep.toml");
    let text = format!(
        "[node]\n\
         name = \"n1\"\n\
         data_dir = \"{0}/node\"\n\
         master_key_file = \"{0}/master.key\"\n\
         [api]\n\
         listen = \"127.0.0.1:0\"\n\
         [rpc]\n\
         listen = \"127.0.0.1:0\"\n\
         [[device]]\n\
         path = \"{0}/d1\"\n",
        folder.path().display()
    );
    std::fs::write(&file, text).unwrap();
    let output = skep(&["node", "--config", file.to_str().unwrap()]);
    assert!(!output.status.success());
    let text = said(&output.stderr);
    assert!(text.contains("skep init") && text.contains("skep join"), "{text}");
}

#[test]
fn adopting_a_wrong_path_does_not_advise_emptying_it() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("metadata")).unwrap();
    for path in [folder.path().to_owned(), folder.path().join("typo")] {
        let output = skep(&["device", "adopt", path.to_str().unwrap()]);
        assert!(!output.status.success());
        let text = said(&output.stderr);
        assert!(text.contains("is not a device's folder") && !text.contains("aside"), "{text}");
    }
}
