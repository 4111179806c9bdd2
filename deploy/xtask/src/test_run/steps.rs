//! The steps of a test run, and cargo as their runner.
//!
//! Everything uses the development profile, which has debug assertions. Only the models are
//! optimised, because they search millions of states.

use super::counts::TestCounts;
use super::deployment_tools;
use super::page::PageStep;
use crate::cli::TestOptions;
use crate::fault::Fault;
use crate::{output, target};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// The features enabled for tests. Failpoints do nothing unless armed by an environment variable.
const TEST_FEATURES: &str = "skep/failpoints";
const MODELS: &str = "chaos-tests/models/Cargo.toml";

/// A part of the run that passes or fails.
#[derive(Debug)]
pub(crate) struct TestStep {
    pub(crate) title: &'static str,
    pub(crate) work: StepAction,
}

/// The action that a step performs.
#[derive(Debug)]
pub(crate) enum StepAction {
    /// Runs the tidy checks in this process.
    Tidy,
    /// Runs ruff on the scripts that drive client programs.
    PythonLints,
    /// Compares the instruction counts of the microbenchmarks and of whole requests.
    Instructions,
    /// Builds or tests the web page.
    Page(PageStep),
    /// Runs cargo with these arguments.
    Cargo(Vec<String>),
}

const BUILD_PAGE: TestStep =
    TestStep { title: "Web page", work: StepAction::Page(PageStep::Build) };
const BROWSER_TESTS: TestStep =
    TestStep { title: "Browser tests", work: StepAction::Page(PageStep::Browser) };

/// Returns the steps that test only the web page.
pub(crate) fn of_page() -> [TestStep; 3] {
    let build = ["build", "--package", "skep", "--features", TEST_FEATURES].map(str::to_owned);
    [BUILD_PAGE, TestStep { title: "Binary", work: StepAction::Cargo(build.into()) }, BROWSER_TESTS]
}

/// The steps that these options ask for.
pub(crate) fn of(options: &TestOptions) -> Vec<TestStep> {
    let cargo = |title, words: &str| TestStep {
        title,
        work: StepAction::Cargo(words.split(' ').map(str::to_owned).collect()),
    };
    let mut steps = Vec::new();
    if options.filter.is_none() {
        // The page comes first, because the binary embeds it.
        steps.push(BUILD_PAGE);
        steps.push(cargo("Formatting", "fmt --all --check"));
        steps.push(cargo(
            "Formatting of the models",
            &format!("fmt --manifest-path {MODELS} --check"),
        ));
        steps.push(cargo(
            "Lints",
            &format!("clippy --workspace --all-targets --features {TEST_FEATURES} -- -D warnings"),
        ));
        steps.push(cargo(
            "Lints of the models",
            &format!("clippy --release --manifest-path {MODELS} --all-targets -- -D warnings"),
        ));
        steps
            .push(TestStep { title: "Lints of the client scripts", work: StepAction::PythonLints });
        steps.push(TestStep { title: "Tidy", work: StepAction::Tidy });
        if options.long {
            steps
                .push(cargo("Documentation", "doc --workspace --no-deps --document-private-items"));
        }
    }
    // The tests that start real processes use the binary that cargo builds for the tests of the
    // package `skep`.
    let mut tests: Vec<String> =
        ["test", "--workspace", "--no-fail-fast", "--features", TEST_FEATURES]
            .map(str::to_owned)
            .into();
    let mut models: Vec<String> =
        ["test", "--release", "--no-fail-fast", "--manifest-path", MODELS]
            .map(str::to_owned)
            .into();
    for arguments in [&mut tests, &mut models] {
        arguments.extend(options.filter.clone());
    }
    steps.push(TestStep { title: "Tests", work: StepAction::Cargo(tests) });
    if options.filter.is_none() {
        steps.push(BROWSER_TESTS);
    }
    steps.push(TestStep { title: "Models", work: StepAction::Cargo(models) });
    // These steps need builds of their own, which take another ten minutes.
    if options.filter.is_none() && options.long {
        steps.push(cargo(
            "Histories with porcupine",
            "test --package skep-chaos-tests --features porcupine --test it chaos::histories",
        ));
        steps.push(cargo(
            "API tests with spread homes",
            "test --config env.SKEP_SPREAD='1' --package skep-api --test it",
        ));
        steps.push(TestStep { title: "Instruction counts", work: StepAction::Instructions });
    }
    steps
}

/// Runs cargo, forwards its output and counts the tests in it. Returns true on success.
pub(crate) fn cargo(
    arguments: &[String],
    options: &TestOptions,
    skipped_log: &Path,
    counts: &mut TestCounts,
) -> Result<bool, Fault> {
    let mut command = target::cargo()?;
    command.args(arguments).env("SKEP_SKIPPED_LOG", skipped_log);
    // Pass the tools' folders in a separate variable, because changing `PATH` itself could make
    // cargo rerun build scripts.
    command.env("SKEP_TOOLS_PATH", deployment_tools::search_path()?);
    count_tests(command, options, counts)
}

/// Runs a test runner, forwards its output and counts the tests in it. Returns true on success.
pub(crate) fn count_tests(
    mut command: Command,
    options: &TestOptions,
    counts: &mut TestCounts,
) -> Result<bool, Fault> {
    let program = command.get_program().to_string_lossy().into_owned();
    command.env("SKEP_BIN", target::target_dir()?.join("debug/skep"));
    if options.long {
        command.env("SKEP_LONG", "1");
    }
    let mut child = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|cause| Fault::new(format!("cannot run {program}: {cause}")))?;
    let stdout = child.stdout.take().expect("stdout is piped");
    let mut lines = BufReader::new(stdout);
    let mut line = Vec::new();
    while lines.read_until(b'\n', &mut line).is_ok_and(|length| length > 0) {
        let text = String::from_utf8_lossy(&line);
        output::line(text.trim_end_matches(['\n', '\r']));
        *counts += TestCounts::of_line(&text).unwrap_or_default();
        line.clear();
    }
    let status = child
        .wait()
        .map_err(|cause| Fault::new(format!("failed to wait for {program}: {cause}")))?;
    Ok(status.success())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn titles(options: &TestOptions) -> Vec<&'static str> {
        of(options).iter().map(|step| step.title).collect()
    }

    #[test]
    fn a_filter_leaves_only_tests() {
        let options = TestOptions { long: false, filter: Some("tree".into()) };
        assert_eq!(titles(&options), ["Tests", "Models"]);
        let steps = of(&options);
        let StepAction::Cargo(arguments) = &steps[0].work else { panic!("tests are cargo's work") };
        assert_eq!(arguments.last().map(String::as_str), Some("tree"));
    }

    #[test]
    fn all_steps_run_without_a_filter() {
        let all = titles(&TestOptions { long: true, filter: None });
        for title in [
            "Formatting",
            "Lints",
            "Lints of the client scripts",
            "Tidy",
            "Documentation",
            "Tests",
            "Web page",
            "Browser tests",
            "Models",
            "Instruction counts",
        ] {
            assert!(all.contains(&title), "{title}");
        }
    }

    /// Lints must cover code that is compiled only for tests.
    #[test]
    fn lints_see_what_the_tests_compile() {
        for step in of(&TestOptions { long: false, filter: None }) {
            if let StepAction::Cargo(arguments) = step.work
                && matches!(step.title, "Lints" | "Tests")
            {
                assert!(
                    arguments.iter().any(|argument| argument == TEST_FEATURES),
                    "{}: {arguments:?}",
                    step.title
                );
            }
        }
    }

    #[test]
    fn only_the_models_are_optimised() {
        for step in of(&TestOptions { long: true, filter: None }) {
            if let StepAction::Cargo(arguments) = step.work {
                let is_of_models =
                    arguments.iter().any(|argument| argument == MODELS) && arguments[0] != "fmt";
                assert_eq!(
                    arguments.iter().any(|argument| argument == "--release"),
                    is_of_models,
                    "{arguments:?}"
                );
            }
        }
    }
}
