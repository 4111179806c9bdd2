//! The steps of a test run, and cargo as their runner.
//!
//! Everything uses the development profile, which has debug assertions. Only the models are
//! optimised, because they search millions of states.

use super::counts::TestResults;
use super::deployment_tools;
use super::long_part::LongPart;
use super::page::PageStep;
use crate::cli::TestOptions;
use crate::fault::Fault;
use crate::profile::{Profile, TEST_FEATURES};
use crate::{output, target};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

const MODELS: &str = "chaos-tests/models/Cargo.toml";

/// A part of the run that passes or fails.
#[derive(Debug)]
pub(crate) struct TestStep {
    pub(crate) title: &'static str,
    pub(crate) work: StepAction,
    /// True if the step runs beside the later ones, in the processor time that they leave unused.
    pub(crate) is_beside: bool,
    /// The part of the long run that has this step, or `None` if the parts share it.
    part: Option<LongPart>,
}

impl TestStep {
    const fn new(title: &'static str, work: StepAction) -> Self {
        Self { title, work, is_beside: false, part: None }
    }

    fn in_part(self, part: LongPart) -> Self {
        Self { part: Some(part), ..self }
    }

    fn beside(self) -> Self {
        Self { is_beside: true, ..self }
    }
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

const BUILD_PAGE: TestStep = TestStep::new("Web page", StepAction::Page(PageStep::Build));
const LINT_PAGE: TestStep = TestStep::new("Lints of the page", StepAction::Page(PageStep::Lint));
const BROWSER_TESTS: TestStep = TestStep::new("Browser tests", StepAction::Page(PageStep::Browser));

fn cargo_step(title: &'static str, words: &str) -> TestStep {
    TestStep::new(title, StepAction::Cargo(words.split(' ').map(str::to_owned).collect()))
}

/// Returns the steps that test only the web page.
pub(crate) fn of_page() -> [TestStep; 4] {
    let binary =
        cargo_step("Binary", &format!("build {}", Profile::Dev.binary_selection().join(" ")));
    [BUILD_PAGE, LINT_PAGE, binary, BROWSER_TESTS]
}

/// The steps that these options ask for.
pub(crate) fn of(options: &TestOptions) -> Vec<TestStep> {
    // The tests that start real processes use the binary that cargo builds for the tests of the
    // package `skep`.
    let tests = format!("test --workspace --no-fail-fast --features {TEST_FEATURES}");
    let models = format!("test --release --no-fail-fast --manifest-path {MODELS}");
    if let Some(filter) = &options.filter {
        let filtered = |(title, words): (&'static str, String)| {
            let arguments = words.split(' ').chain([filter.as_str()]).map(str::to_owned);
            TestStep::new(title, StepAction::Cargo(arguments.collect()))
        };
        return [("Tests", tests), ("Models", models)].map(filtered).into();
    }
    let clippy = "clippy --quiet --all-targets";
    let filters = options.part.map(LongPart::test_filters);
    let chosen = filters.as_ref().map(|filters| format!("{tests} -- {}", filters.join(" ")));
    let of_source = |step: TestStep| step.in_part(LongPart::Source);
    // The page comes first, because the binary embeds it.
    let mut steps = vec![BUILD_PAGE];
    let quick_checks = [
        cargo_step("Formatting", "fmt --all --check"),
        cargo_step("Formatting of the models", &format!("fmt --manifest-path {MODELS} --check")),
        TestStep::new("Lints of the client scripts", StepAction::PythonLints),
        TestStep::new("Tidy", StepAction::Tidy),
    ];
    steps.extend(quick_checks.map(of_source));
    steps.push(cargo_step("Test programs", &format!("{tests} --no-run")));
    // Clippy comes second, so that the tests do not wait for its lock on the target folder.
    let lints = [
        LINT_PAGE,
        cargo_step(
            "Lints",
            &format!("{clippy} --workspace --features {TEST_FEATURES} -- -D warnings"),
        ),
        cargo_step(
            "Lints of the models",
            &format!("{clippy} --release --manifest-path {MODELS} -- -D warnings"),
        ),
    ];
    steps.extend(lints.map(TestStep::beside).map(of_source));
    if filters.is_none_or(|filters| !filters.is_empty()) {
        steps.push(cargo_step("Tests", &chosen.unwrap_or(tests)));
    }
    steps.push(BROWSER_TESTS.in_part(LongPart::Browser));
    // At the lowest priority, the long searches could reach their time limit.
    steps.push(of_source(TestStep { is_beside: !options.long, ..cargo_step("Models", &models) }));
    if options.long {
        steps.extend(with_own_builds());
    }
    steps.retain(|step| options.part.zip(step.part).is_none_or(|(asked, own)| asked == own));
    steps
}

/// Returns the steps that only the long run has, because they need builds of their own.
fn with_own_builds() -> [TestStep; 4] {
    [
        cargo_step("Documentation", "doc --workspace --no-deps --document-private-items")
            .in_part(LongPart::Source),
        cargo_step(
            "Histories with porcupine",
            "test --package skep-chaos-tests --features porcupine --test it chaos::histories",
        )
        .in_part(LongPart::Chaos),
        cargo_step(
            "API tests with spread homes",
            "test --config env.SKEP_SPREAD='1' --package skep-api --test it",
        )
        .in_part(LongPart::Interfaces),
        TestStep::new("Instruction counts", StepAction::Instructions).in_part(LongPart::Counts),
    ]
}

/// Runs cargo, forwards its output and counts the tests in it. Returns true on success.
pub(crate) fn cargo(
    arguments: &[String],
    options: &TestOptions,
    skipped_log: &Path,
    results: &mut TestResults,
) -> Result<bool, Fault> {
    let mut command = target::cargo()?;
    command.args(arguments).env("SKEP_SKIPPED_LOG", skipped_log);
    // Pass the tools' folders in a separate variable, because changing `PATH` itself could make
    // cargo rerun build scripts.
    command.env("SKEP_TOOLS_PATH", deployment_tools::search_path()?);
    command.envs(std::env::current_exe().map(|own| ("SKEP_XTASK", own)));
    count_tests(command, options, results)
}

/// Runs a test runner, forwards its output and counts the tests in it. Returns true on success.
pub(crate) fn count_tests(
    mut command: Command,
    options: &TestOptions,
    results: &mut TestResults,
) -> Result<bool, Fault> {
    let program = command.get_program().to_string_lossy().into_owned();
    command.env("SKEP_BIN", target::target_dir()?.join("debug/skep"));
    if options.long {
        command.env("SKEP_LONG", "1");
    } else if std::env::var_os("PROPTEST_RNG_SEED").is_none() {
        // The quick run judges a commit, so it must be repeatable. The long one finds new cases.
        command.env("PROPTEST_RNG_SEED", "1");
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
        results.read_line(&text);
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
        let options = TestOptions { filter: Some("tree".into()), ..TestOptions::default() };
        assert_eq!(titles(&options), ["Tests", "Models"]);
        let steps = of(&options);
        let StepAction::Cargo(arguments) = &steps[0].work else { panic!("tests are cargo's work") };
        assert_eq!(arguments.last().map(String::as_str), Some("tree"));
    }

    #[test]
    fn all_steps_run_without_a_filter() {
        let all = titles(&TestOptions { long: true, ..TestOptions::default() });
        for title in [
            "Formatting",
            "Lints",
            "Lints of the client scripts",
            "Lints of the page",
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

    #[test]
    fn the_parts_together_have_every_step_of_the_long_run() {
        let whole = TestOptions { long: true, ..TestOptions::default() };
        let of_part = |part: &LongPart| titles(&TestOptions { part: Some(*part), ..whole.clone() });
        let parts = <LongPart as clap::ValueEnum>::value_variants();
        let together: Vec<_> = parts.iter().flat_map(of_part).collect();
        for title in titles(&whole) {
            let count = together.iter().filter(|found| **found == title).count();
            let is_shared = ["Web page", "Test programs", "Tests"].contains(&title);
            assert!(count == 1 || is_shared && count > 1, "{title} is in {count} parts");
        }
        assert_eq!(of_part(&LongPart::Counts), ["Web page", "Test programs", "Instruction counts"]);
    }

    /// A test would miss its deadlines at the lowest priority.
    #[test]
    fn only_lints_run_beside_other_steps() {
        let steps = of(&TestOptions { long: true, ..TestOptions::default() });
        let beside: Vec<_> = steps.iter().filter(|step| step.is_beside).collect();
        assert!(!beside.is_empty());
        assert!(beside.iter().all(|step| step.title.starts_with("Lints")), "{beside:?}");
    }

    #[test]
    fn the_quick_models_are_the_only_tests_that_run_beside_others() {
        let steps = of(&TestOptions::default());
        let beside = steps.iter().filter(|step| step.is_beside).map(|step| step.title);
        let tests: Vec<_> = beside.filter(|title| !title.starts_with("Lints")).collect();
        assert_eq!(tests, ["Models"]);
    }

    /// Lints must cover code that is compiled only for tests.
    #[test]
    fn lints_see_what_the_tests_compile() {
        for step in of(&TestOptions::default()) {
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
        for step in of(&TestOptions { long: true, ..TestOptions::default() }) {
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
