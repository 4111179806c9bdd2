//! Names the hardware that limits the room, for the status, the forecasts and plans.

use skep_placement::ids::NodeId;
use skep_placement::pool_layout::Bottleneck;

/// The number of names in a phrase. The rest is counted.
const NAMES_MAX: usize = 8;

/// Returns a phrase such as "node n1, node n2" or "zone c".
pub fn names(bottlenecks: &[Bottleneck], node_name: impl Fn(NodeId) -> String) -> String {
    let named = bottlenecks.iter().take(NAMES_MAX).map(|bottleneck| match bottleneck {
        Bottleneck::Device(id) => format!("device {id}"),
        Bottleneck::Node(id) => format!("node {}", node_name(*id)),
        Bottleneck::Zone(name) => format!("zone {name}"),
    });
    let text = named.collect::<Vec<_>>().join(", ");
    match bottlenecks.len().saturating_sub(NAMES_MAX) {
        0 => text,
        more => format!("{text} and {more} more"),
    }
}
