//! Levels: the versions of the state machine. A release runs at every level up to its own, so it
//! can share a cluster with older ones. `docs/design/levels.md` has the whole design.
//!
//! Invariants:
//! - At an old level, this release writes exactly the rows that the release of that level wrote.
//! - A group's level never falls, and only a log entry raises it.
//! - A replica applies no part of an entry that it does not fully understand.
//!
//! A new command, field or enum value needs no annotation: [`Command::needed_level`] finds it.
//! A change to the effect of an existing command must test `Transaction::level`.

mod entry;
mod schema;

use std::fmt;

pub use self::entry::{EntryError, decode_entry, encode_entry, encode_entry_with};
use crate::keys::FormatKey;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{Command, cluster_command, command};

/// The text between the release and the level in a node's version.
const ANNOUNCEMENT: &str = "+level.";

/// A hold of the level is stored as the pause of a worker with this name, which every release
/// replicates. So a hold survives going back.
pub const HOLD: &str = "upgrade";

/// A version of the state machine's commands, rows and behaviour.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Level(pub u32);

impl Level {
    /// The level of release 0.1.0.
    pub const ONE: Self = Self(1);
    /// The level of release 0.1.1.
    pub const TWO: Self = Self(2);
    /// The level of release 0.2.0.
    pub const THREE: Self = Self(3);
    /// The level of release 0.3.0.
    pub const FOUR: Self = Self(4);
    /// The level of release 0.4.0.
    pub const FIVE: Self = Self(5);
    /// The level of release 0.5.0.
    pub const SIX: Self = Self(6);
    /// The highest level that this release supports.
    pub const NEWEST: Self = Self::SIX;
    /// The lowest level at which this release serves clients. It is that of the previous release,
    /// which can therefore be upgraded node by node. An older cluster must rise first.
    pub const OLDEST_SERVED: Self = Self::FIVE;

    /// Reads a group's level. It is stored as the format of the state, which older releases check.
    ///
    /// # Errors
    /// The store has failed, or the state has an unsupported format.
    pub fn of(state: &dyn ReadState) -> Result<Self, StateError> {
        let Some(format) = read::get(state, &FormatKey {})? else { return Ok(Self::ONE) };
        let mut supported = (Self::ONE.0..=Self::NEWEST.0).map(Self);
        supported.find(|level| level.state_format() == format).ok_or_else(|| {
            StateError::corrupt(format!(
                "it has format {format}, but this release supports format {} to {}",
                Self::ONE.state_format(),
                Self::NEWEST.state_format()
            ))
        })
    }

    /// Returns the highest level that a node with this version text supports.
    #[must_use]
    pub fn announced_in(version: &str) -> Self {
        let number = version.split_once(ANNOUNCEMENT).and_then(|(_, text)| text.parse().ok());
        number.map_or(Self::ONE, Self::from_wire)
    }

    /// Returns the version text with which a release announces this level.
    #[must_use]
    pub fn announce(self, release: &str) -> String {
        format!("{release}{ANNOUNCEMENT}{self}")
    }

    /// Converts a field of a message, which is absent at level 1.
    #[must_use]
    pub fn from_wire(number: u32) -> Self {
        Self(number).max(Self::ONE)
    }

    /// Returns the value for a field of a message, which is absent at level 1.
    #[must_use]
    pub fn to_wire(self) -> u32 {
        if self == Self::ONE { 0 } else { self.0 }
    }

    /// Checks that a node with this version text can be part of a cluster at this level.
    ///
    /// # Errors
    /// The node needs a newer release.
    pub fn admit(self, version: &str) -> Result<(), ReleaseTooOld> {
        let supported = Self::announced_in(version);
        if supported >= self { Ok(()) } else { Err(ReleaseTooOld { supported, needed: self }) }
    }

    /// Like [`Level::admit`] for a running peer, which must also support [`Level::OLDEST_SERVED`].
    ///
    /// # Errors
    /// The peer needs a newer release.
    pub fn admit_peer(self, version: &str) -> Result<(), ReleaseTooOld> {
        self.max(Self::OLDEST_SERVED).admit(version)
    }

    /// Checks that this release serves the clients of a cluster at this level.
    ///
    /// # Errors
    /// The level must rise first.
    pub fn check_served(self) -> Result<(), LevelTooOld> {
        if self >= Self::OLDEST_SERVED { Ok(()) } else { Err(LevelTooOld(self)) }
    }

    pub(crate) fn state_format(self) -> u64 {
        u64::from(self.0) + 1
    }
}

impl Default for Level {
    fn default() -> Self {
        Self::ONE
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The refusal of a node whose release does not support the cluster's level.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster needs level {needed}, but this node's release supports only level {supported}: \
     install the release that the other nodes run, and try again"
)]
pub struct ReleaseTooOld {
    /// The highest level of the node.
    pub supported: Level,
    /// The level of the cluster.
    pub needed: Level,
}

/// The refusal to serve a cluster whose level is below [`Level::OLDEST_SERVED`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster serves no clients until it has risen from level {0}: start every node with the \
     new release, run `skep node remove` for one that is gone for good, and end a hold with `skep \
     upgrade finish`; see `skep upgrade status`"
)]
pub struct LevelTooOld(pub Level);

impl Command {
    /// Returns the level that a group has at least after this command has succeeded.
    #[must_use]
    pub fn resulting_level(&self) -> Level {
        let raised = match self.on_cluster() {
            Some(cluster_command::What::RaiseLevel(raise)) => Level(raise.level),
            Some(cluster_command::What::Init(init)) => {
                init.node.as_ref().map_or(Level::ONE, |node| Level::announced_in(&node.version))
            }
            Some(_) | None => Level::ONE,
        };
        raised.max(Level::from_wire(self.level))
    }

    fn on_cluster(&self) -> Option<&cluster_command::What> {
        let Some(command::What::Cluster(cluster)) = &self.what else { return None };
        cluster.what.as_ref()
    }
}
