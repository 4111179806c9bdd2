//! The error type of the benchmark: what failed, where, and what to do next.

use std::fmt;

/// A human-readable error that fails a row or the whole run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    what: String,
    place: String,
    advice: String,
    /// True if the server refused the request because it was busy.
    pub(crate) is_busy: bool,
}

impl Fault {
    /// Creates an error without a location or advice.
    pub fn new(what: impl Into<String>) -> Self {
        Self { what: what.into(), place: String::new(), advice: String::new(), is_busy: false }
    }

    /// Sets the location unless one is already set.
    #[must_use]
    pub fn at(mut self, place: impl fmt::Display) -> Self {
        if self.place.is_empty() {
            self.place = place.to_string();
        }
        self
    }

    /// Sets the advice unless some is already set.
    #[must_use]
    pub fn advise(mut self, advice: impl Into<String>) -> Self {
        if self.advice.is_empty() {
            self.advice = advice.into();
        }
        self
    }

    /// Creates an error for a failed system operation on a path or address.
    pub fn io(doing: &str, what: impl fmt::Display, cause: impl fmt::Display) -> Self {
        Self::new(format!("cannot {doing} {what}: {cause}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.place.is_empty() {
            write!(f, "{}: ", self.place)?;
        }
        f.write_str(&self.what)?;
        if !self.advice.is_empty() {
            write!(f, ". {}", self.advice)?;
        }
        Ok(())
    }
}

impl std::error::Error for Fault {}

#[cfg(test)]
mod tests {
    use super::Fault;

    #[test]
    fn the_first_location_and_advice_are_not_overwritten() {
        let fault = Fault::new("PUT answered 503")
            .at("node 2")
            .at("row x")
            .advise("look at its log")
            .advise("try again");
        assert_eq!(fault.to_string(), "node 2: PUT answered 503. look at its log");
    }
}
