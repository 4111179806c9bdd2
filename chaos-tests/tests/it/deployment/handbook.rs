//! Executes the commands of `docs/tutorial.md` and `deploy/HANDBOOK.md`, and checks their output.
//!
//! `fixtures/handbook/machine.sh` makes a folder act as a machine, and `stage.md` beside it causes
//! the faults that the pages describe. The test starts a node where a page asks systemd to.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{deploy_folder, has_tool, output_of, shell};

const LIMIT: Duration = Duration::from_secs(180);
const PAGES: [&str; 2] = ["../docs/tutorial.md", "HANDBOOK.md"];
const FIXTURES: &str = "../chaos-tests/fixtures/handbook";

/// A command behind a prompt such as `n1$`, and the output that the page shows for it.
struct Step {
    machine: String,
    line: String,
    shown: String,
}

/// Returns the title and the steps of each section of a page.
fn sections(page: &str) -> Vec<(String, Vec<Step>)> {
    let text = fs::read_to_string(deploy_folder().join(page)).unwrap();
    let sections = text.split("\n## ").map(|section| section.split_once('\n').unwrap());
    sections.map(|(title, body)| (title.to_owned(), steps(body))).collect()
}

fn steps(section: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for rest in section.split("```console\n").skip(1) {
        for line in rest.split_once("```").unwrap().0.replace("\\\n", "").lines() {
            match line.split_once("$ ") {
                Some((machine, line)) if machine.chars().all(char::is_alphanumeric) => {
                    let (machine, line) = (machine.to_owned(), line.to_owned());
                    steps.push(Step { machine, line, shown: String::new() });
                }
                _ => steps.last_mut().expect("a prompt comes first").shown.extend([line, "\n"]),
            }
        }
    }
    steps
}

/// The machines that the pages have named so far. Each has its index in the cluster.
struct Machines {
    cluster: ManualCluster,
    names: Vec<String>,
}

impl Machines {
    fn script(&self, arguments: &[&str]) -> Command {
        let mut command = shell(&format!("exec bash {FIXTURES}/machine.sh \"$@\""));
        command.arg("sh").args(arguments).env("ROOT", self.cluster.root());
        command.env("FIRST_PORT", self.cluster.base(0).rsplit(':').next().unwrap());
        command
    }

    async fn follow(&mut self, steps: Vec<Step>) {
        for step in steps {
            if !self.names.contains(&step.machine) {
                self.names.push(step.machine.clone());
                self.cluster.configure(false);
            }
            let index = self.names.iter().position(|name| *name == step.machine).unwrap();
            match step.line.strip_prefix("sudo systemctl ").and_then(|rest| rest.split(' ').next())
            {
                Some("kill") => self.cluster.kill(index),
                Some("stop") => self.cluster.stop(index),
                Some("enable" | "start" | "restart") => {
                    self.cluster.stop(index);
                    let node = self.script(&["node", &step.machine]);
                    self.cluster.spawn(index, node);
                    let line = "skep node ready".to_owned();
                    self.run(&Step { line, ..step }).await;
                }
                _ => self.run(&step).await,
            }
        }
    }

    /// Retries a command that fails, because the cluster may not have noticed a fault yet. Only a
    /// status is also repeated until its output is right.
    async fn run(&self, step: &Step) {
        let what = format!("{}$ {}", step.machine, step.line);
        let mut command = self.script(&["run", &step.machine, &step.line]);
        let compared = wait_for(&what, LIMIT, async || match output_of(&mut command) {
            Ok(output) if step.line.contains("status") => {
                self.compare(&step.shown, &output).map(Ok)
            }
            Ok(output) => Ok(self.compare(&step.shown, &output)),
            // An earlier attempt has recovered the group, but gave up waiting for its leader.
            Err(why) if step.line.ends_with("--yes") && why.contains("has a quorum") => Ok(Ok(())),
            Err(why) => Err(why),
        })
        .await;
        compared.unwrap_or_else(|why| panic!("{what}: {why}"));
    }

    /// Checks that the output has the shown pieces in their order. `…` separates the pieces.
    fn compare(&self, shown: &str, output: &str) -> Result<(), String> {
        let [shown, stable] = [shown, output].map(|text| {
            let masked = output_of(&mut self.script(&["mask", text])).unwrap();
            masked.split_whitespace().collect::<Vec<_>>().join(" ")
        });
        let mut rest = stable.as_str();
        for piece in shown.split('…').map(str::trim) {
            let found = rest.split_once(piece);
            rest = found.ok_or_else(|| format!("`{piece}` is missing from:\n{output}"))?.1;
        }
        Ok(())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_command_of_the_tutorial_and_the_handbook_works() {
    let test = "every_command_of_the_tutorial_and_the_handbook_works";
    if is_short_run(test) || !has_tool(test, "curl --version && openssl version && jq --version") {
        return;
    }
    let mut stage: BTreeMap<_, _> =
        sections(&format!("{FIXTURES}/stage.md")).into_iter().skip(1).collect();
    let mut machines = Machines { cluster: ManualCluster::new(10).await, names: Vec::new() };
    for (title, steps) in PAGES.into_iter().flat_map(sections) {
        machines.follow(stage.remove(&format!("Before: {title}")).unwrap_or_default()).await;
        machines.follow(steps).await;
        machines.follow(stage.remove(&format!("After: {title}")).unwrap_or_default()).await;
    }
    assert!(stage.is_empty(), "the pages lack these sections: {:?}", stage.keys());
}
