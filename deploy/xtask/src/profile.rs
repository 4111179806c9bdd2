//! The Cargo profiles in which the tasks build Skep's binary.

use crate::jobs::Peaks;

/// A profile of the workspace's Cargo.toml.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Profile {
    /// For packages and published figures.
    Release,
    /// Optimised like a release, but quicker to build again after an edit.
    Tune,
    /// Slow, but quick to build for the first time.
    Demo,
}

impl Profile {
    /// Returns the profile's name, which is also that of its folder.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Release => "release",
            Self::Tune => "tune",
            Self::Demo => "demo",
        }
    }

    pub(crate) fn peaks(self) -> Peaks {
        match self {
            Self::Release | Self::Tune => Peaks::OPTIMISED,
            Self::Demo => Peaks::UNOPTIMISED,
        }
    }
}
