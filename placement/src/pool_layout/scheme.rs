//! A pool's profile together with its limit per zone, and the schemes that a cluster allows.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::cluster_view::ClusterView;
use crate::ids::NodeId;
use crate::profile::{Code, FailureDomain, Profile};

/// The zone of a node whose operator has named none.
pub const UNNAMED_ZONE: &str = "default";

/// The fewest named zones of which one can fail, since the metadata needs a majority.
pub const ZONES_MIN: usize = 3;

/// The rules by which a pool spreads the shards of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scheme {
    /// The erasure code and the failure domain.
    pub profile: Profile,
    /// True if a zone gets at most m shards of a chunk, as long as other zones can take the rest.
    pub protects_zones: bool,
}

impl Scheme {
    /// Returns the most shards of a chunk that one zone may get, if there is a limit.
    pub fn zone_shards_max(self) -> Option<u8> {
        self.protects_zones.then_some(self.profile.code.parity())
    }

    /// Returns true if a chunk that is at home survives the loss of any one zone. That needs no
    /// limit if no zone has more than m failure domains.
    pub fn survives_zone(self, view: &ClusterView) -> bool {
        let mut zones = BTreeMap::<&str, BTreeSet<_>>::new();
        for device in view.members() {
            zones.entry(&device.zone).or_default().insert(device.domain(self.profile.domain));
        }
        let parity = usize::from(self.profile.code.parity());
        self.protects_zones || zones.values().all(|domains| domains.len() <= parity)
    }

    /// Returns true if this scheme survives a failure that `other` does not.
    pub fn protects_more_than(self, other: Self, view: &ClusterView) -> bool {
        self.profile.code.parity() > other.profile.code.parity()
            || self.profile.domain > other.profile.domain
            || (self.protects_zones && !other.survives_zone(view))
    }

    /// Returns the bytes of the shards of large files with this size.
    pub fn stored_bytes(self, file_bytes: u64) -> u64 {
        let code = self.profile.code;
        (file_bytes / u64::from(code.data())).saturating_mul(code.total().into())
    }

    /// Returns this scheme with a limit per zone, if the named zones can hold a chunk within it.
    pub fn protected(self, view: &ClusterView) -> Option<Self> {
        let Profile { code, domain } = self.profile;
        let zones = named_zones(view);
        let places: usize = zones.values().map(|nodes| nodes.len().min(code.parity().into())).sum();
        let fits = zones.len() >= ZONES_MIN && places >= usize::from(code.total());
        (fits && domain == FailureDomain::Node).then_some(Self { protects_zones: true, ..self })
    }

    /// Returns this scheme with each k from its own down to 1.
    pub(super) fn with_each_k(self) -> impl Iterator<Item = Self> {
        let Profile { code, domain } = self.profile;
        let codes = (1..=code.data()).rev().flat_map(move |data| Code::new(data, code.parity()));
        codes.map(move |code| Self { profile: Profile { code, domain }, ..self })
    }
}

impl From<Profile> for Scheme {
    fn from(profile: Profile) -> Self {
        Self { profile, protects_zones: false }
    }
}

impl fmt::Display for Scheme {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.zone_shards_max() {
            Some(shards) => write!(f, "{} with at most {shards} per zone", self.profile),
            None => self.profile.fmt(f),
        }
    }
}

/// Returns the nodes that count for the layout in each zone that has a name.
pub fn named_zones(view: &ClusterView) -> BTreeMap<&str, BTreeSet<NodeId>> {
    let mut zones = BTreeMap::<&str, BTreeSet<NodeId>>::new();
    for device in view.members().filter(|device| device.zone != UNNAMED_ZONE) {
        zones.entry(&device.zone).or_default().insert(device.node);
    }
    zones
}
