//! The way in which another crate gets [`AdminParts`], some of which only a node can create.

use super::Node;
use crate::admin_rpc::AdminParts;

impl AdminParts {
    /// Returns the dependencies of a running node's admin service. Replace any public field, and
    /// pass the result to [`crate::admin_rpc::AdminService::provide`]. The node's own service does
    /// not change.
    #[expect(clippy::missing_panics_doc, reason = "a `Node` exists only after start-up")]
    pub fn of(node: &Node) -> Self {
        node.admin.parts().expect("start-up has provided the parts").clone()
    }
}
