//! The type configuration for openraft: entry payloads, apply results and member identities.
//!
//! Proposals and their results are opaque bytes here, since commands and outcomes have their own
//! versioned encoding. Entries, votes and memberships are encoded for disk and wire by
//! [`crate::format::raft_types`], never by serde.

use std::fmt;

use bytes::Bytes;
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use skep_placement::ids::NodeId;

openraft::declare_raft_types!(
    /// The types of every Raft group. A member's id is its `RaftId`, and a leader id is (term,
    /// `RaftId`).
    pub TypeConfig:
        D = Proposal,
        R = Applied,
        NodeId = u64,
        Node = MemberNode,
);

/// The identity of a log entry: (term, leader, index).
pub type LogId = openraft::type_config::alias::LogIdOf<TypeConfig>;
/// The leader half of a [`LogId`].
pub type LeaderId = openraft::type_config::alias::LeaderIdOf<TypeConfig>;
/// A vote for a leader, or the leadership a quorum granted.
pub type Vote = openraft::type_config::alias::VoteOf<TypeConfig>;
/// A log entry.
pub type Entry = openraft::type_config::alias::EntryOf<TypeConfig>;
/// The payload of a log entry.
pub type Payload = openraft::type_config::alias::PayloadOf<TypeConfig>;
/// The members of a group: one configuration, or two while it changes.
pub type Membership = openraft::Membership<u64, MemberNode>;
/// A membership and the log id of its entry.
pub type StoredMembership = openraft::type_config::alias::StoredMembershipOf<TypeConfig>;
/// A snapshot's last log id and membership.
pub type SnapshotMeta = openraft::type_config::alias::SnapshotMetaOf<TypeConfig>;
/// The running Raft instance of one replica.
pub type Raft<StateMachine> = openraft::Raft<TypeConfig, StateMachine>;

/// Defines a newtype of opaque bytes that serde writes as a byte string.
macro_rules! opaque_bytes {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Debug, Default, PartialEq, Eq)]
        pub struct $name {
            /// The encoded content.
            pub payload: Bytes,
        }

        impl From<Bytes> for $name {
            fn from(payload: Bytes) -> Self {
                Self { payload }
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{} bytes", self.payload.len())
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_bytes(&self.payload)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_byte_buf(OpaqueBytes).map(Self::from)
            }
        }
    };
}

opaque_bytes!(
    /// A batch of encoded commands: the data of an entry.
    Proposal
);
opaque_bytes!(
    /// The encoded outcomes of a [`Proposal`], in its order.
    Applied
);

/// Deserializes a byte string, or a sequence of bytes in formats without byte strings.
struct OpaqueBytes;

impl<'de> Visitor<'de> for OpaqueBytes {
    type Value = Bytes;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("bytes")
    }

    fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Bytes, E> {
        Ok(Bytes::copy_from_slice(bytes))
    }

    fn visit_byte_buf<E: serde::de::Error>(self, bytes: Vec<u8>) -> Result<Bytes, E> {
        Ok(Bytes::from(bytes))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Bytes, A::Error> {
        let mut bytes = Vec::new();
        while let Some(byte) = sequence.next_element()? {
            bytes.push(byte);
        }
        Ok(Bytes::from(bytes))
    }
}

/// The node that hosts a group member. Its address is looked up in the cluster map, so it may
/// change.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberNode {
    /// The raw value of the [`NodeId`].
    pub node_id: u64,
}

impl MemberNode {
    /// Returns the node's id.
    #[must_use]
    pub fn node(self) -> NodeId {
        NodeId(self.node_id)
    }
}

impl From<NodeId> for MemberNode {
    fn from(node: NodeId) -> Self {
        Self { node_id: node.0 }
    }
}

impl fmt::Display for MemberNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node {}", self.node_id)
    }
}
