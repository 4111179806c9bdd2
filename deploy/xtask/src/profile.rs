//! The Cargo profiles in which the tasks build Skep's binary.

use crate::jobs::Peaks;

/// A profile of the workspace's Cargo.toml.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// For packages and published figures.
    Release,
    /// Optimised like a release, but quicker to build again after an edit.
    Tune,
    /// For the tests and the demo: slow, but quick to build.
    Dev,
}

/// The features enabled for tests. Failpoints do nothing unless armed by an environment variable.
pub(crate) const TEST_FEATURES: &str = "skep/failpoints";

impl Profile {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Tune => "tune",
            Self::Dev => "dev",
        }
    }

    /// Returns the name of the profile's folder in the target folder.
    pub(crate) fn folder(self) -> &'static str {
        match self {
            Self::Release | Self::Tune => self.name(),
            Self::Dev => "debug",
        }
    }

    /// Returns the arguments with which cargo builds only Skep's binary.
    pub(crate) fn binary_selection(self) -> &'static [&'static str] {
        match self {
            Self::Release | Self::Tune => &["--package", "skep"],
            // There are no examples. Asking for them gives each library the features that it has
            // in the tests, which can then reuse this build.
            Self::Dev => {
                &["--workspace", "--examples", "--bin", "skep", "--features", TEST_FEATURES]
            }
        }
    }

    /// Returns roughly how much of our source compiles in the time of an average library.
    pub(crate) fn source_bytes_per_unit(self) -> u64 {
        match self {
            Self::Release | Self::Tune => 13_000,
            Self::Dev => 30_000,
        }
    }

    pub(crate) fn peaks(self) -> Peaks {
        match self {
            Self::Release | Self::Tune => Peaks::OPTIMISED,
            Self::Dev => Peaks::UNOPTIMISED,
        }
    }
}
