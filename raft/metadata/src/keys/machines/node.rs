//! `node/id`: all nodes that ever joined the cluster.

use skep_placement::ids::NodeId;

use crate::keys::state_key;
use crate::wire::meta::v1::NodeRecord;

state_key!(
    /// The key of a node record.
    NodeKey {
        /// The id of the node.
        node: NodeId,
    } in Meta, Node holds NodeRecord
);
