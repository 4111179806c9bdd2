//! Shows that a long step is still running when there is no terminal for a progress bar.

use crate::duration_text::duration;
use crate::output;
use indicatif::{ProgressBar, WeakProgressBar};
use std::io::{self, IsTerminal};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

const SILENCE_MAX: Duration = Duration::from_secs(45);

static RUNNING: Mutex<Option<RunningStep>> = Mutex::new(None);

struct RunningStep {
    title: String,
    began: Instant,
    last_output: Instant,
    bar: WeakProgressBar,
}

impl RunningStep {
    fn new(title: &str, now: Instant) -> Self {
        Self { title: title.to_owned(), began: now, last_output: now, bar: WeakProgressBar::new() }
    }

    /// Returns the line to print, if the step has been silent for too long.
    fn beat(&mut self, now: Instant) -> Option<String> {
        if now.duration_since(self.last_output) < SILENCE_MAX {
            return None;
        }
        self.last_output = now;
        let line = format!("... {}, {} so far", self.title, duration(now - self.began));
        let progress = self.bar.upgrade().and_then(|bar| {
            // A length may be an estimate.
            let percent = (bar.position() * 100).checked_div(bar.length()?)?.min(99);
            Some(format!(": {percent} % {}", bar.message()))
        });
        Some(line + progress.unwrap_or_default().trim_end())
    }
}

/// Starts the thread that prints the lines. It ends with the process.
pub(crate) fn start() {
    if io::stderr().is_terminal() {
        return;
    }
    begin_step("Working");
    thread::spawn(|| {
        loop {
            thread::sleep(Duration::from_secs(1));
            let line = running().as_mut().and_then(|step| step.beat(Instant::now()));
            if let Some(line) = line {
                output::progress(&line);
            }
        }
    });
}

pub(crate) fn begin_step(title: &str) {
    *running() = Some(RunningStep::new(title, Instant::now()));
}

/// Stays silent until the next step begins.
pub(crate) fn end_step() {
    *running() = None;
}

/// Adds this bar's progress to the lines, for as long as the bar exists.
pub(crate) fn follow(bar: &ProgressBar) {
    if let Some(step) = running().as_mut() {
        step.bar = bar.downgrade();
    }
}

pub(crate) fn note_output() {
    if let Some(step) = running().as_mut() {
        step.last_output = Instant::now();
    }
}

fn running() -> MutexGuard<'static, Option<RunningStep>> {
    RUNNING.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_silence_gets_one_line_with_the_progress() {
        let began = Instant::now();
        let mut step = RunningStep::new("Building", began);
        let bar = ProgressBar::hidden().with_message("tokio").with_position(1);
        bar.set_length(4);
        step.bar = bar.downgrade();
        assert_eq!(step.beat(began + SILENCE_MAX / 2), None);
        let line = step.beat(began + SILENCE_MAX).unwrap();
        assert!(line.starts_with("... Building, ") && line.ends_with(": 25 % tokio"), "{line}");
        assert_eq!(step.beat(began + SILENCE_MAX * 3 / 2), None);
        drop(bar);
        assert!(step.beat(began + SILENCE_MAX * 2).unwrap().ends_with("so far"));
    }
}
