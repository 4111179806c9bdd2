//! Shortens a failing list of steps.

use std::fmt;

use super::checks::Fault;
use super::run;
use super::settings::Settings;
use super::steps::Step;

pub(super) struct Failure {
    pub(super) steps: Vec<Step>,
    pub(super) fault: Fault,
}

impl Failure {
    /// Drops ever shorter ranges of steps, as long as the rest breaks the same property.
    pub(super) fn shrunk(mut self, settings: &Settings) -> Self {
        let mut runs = 0..settings.shrink_runs;
        let mut width = self.steps.len();
        while width > 1 {
            width = width.min(self.steps.len()).div_ceil(2);
            let mut start = 0;
            while start < self.steps.len() && runs.next().is_some() {
                let mut steps = self.steps.clone();
                steps.drain(start..self.steps.len().min(start + width));
                let outcome = run(settings, &steps);
                steps.truncate(outcome.begun);
                match outcome.fault.filter(|it| it.property == self.fault.property) {
                    Some(fault) => self = Self { steps, fault },
                    None => start += width,
                }
            }
        }
        self
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{:?}: {}", self.fault.property, self.fault.detail)?;
        self.steps.iter().try_for_each(|step| writeln!(f, "{step}"))
    }
}
