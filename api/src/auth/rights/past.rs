//! Adds a caller's other workspaces to a reach, so that the datasource can hide the past that an
//! entry had in places which the caller cannot read.
//!
//! That costs a decision for each of them, so only uses of the past get it. The operator, who may
//! need all of the past, never does. Visitors see none of it anyway.

use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Command, Layer, Reach, command, key_command, tree_command};
use skep_ports::error_code::Failure;

use super::{Action, Authorized, Subject};

impl<A: Action, S: Subject> Authorized<A, S> {
    /// Returns `reach`, which is the caller's at this subject, with the roots for former places.
    pub(crate) fn with_past(
        &self,
        view: &SystemView,
        reach: Option<Reach>,
    ) -> Result<Option<Reach>, Failure> {
        let who = self.who.identity();
        let is_exempt = self.is_by_operator || self.who.is_operator() || who.link;
        let Some(place) = self.subject.as_place().filter(|_| !is_exempt) else { return Ok(reach) };
        let facts = self.who.facts();
        let mut reach = reach.unwrap_or_default();
        if reach.layers.is_empty() {
            let rights = rights::rights_in(view, who, facts, place.workspace())?;
            reach.layers.push(Layer { rights, ..Layer::default() });
        }
        reach.past = Some(Box::new(rights::past_roots(view, who, facts, place.datasource())?));
        Ok(Some(reach))
    }

    /// Returns true if the subject is a deleted entry whose recycle bin may have moved.
    pub(super) fn is_deleted_in_inner_bin(&self) -> bool {
        self.subject.as_place().is_some_and(|place| place.depth_in_inner_bin() > Some(0))
    }

    /// Returns true if a command empties a recycle bin that may have moved.
    pub(super) fn empties_inner_bin(&self, command: &Command) -> bool {
        let Some(command::What::Tree(tree)) = &command.what else { return false };
        matches!(tree.what, Some(tree_command::What::DeleteEntry(_) | tree_command::What::Batch(_)))
            && self.subject.as_place().is_some_and(|place| place.depth_in_inner_bin() == Some(0))
    }
}

/// Returns true if a command names an older version of a file by its id.
pub(super) fn names_version(command: &Command) -> bool {
    let Some(command::What::Tree(tree)) = &command.what else { return false };
    match &tree.what {
        Some(tree_command::What::DescribeVersion(_) | tree_command::What::DeleteVersion(_)) => true,
        Some(tree_command::What::Key(key)) => {
            matches!(&key.what, Some(key_command::What::Tag(tag)) if !tag.version.is_empty())
        }
        // A version of another file comes from an instant, and was judged at its place then.
        Some(tree_command::What::UseVersion(used)) => used.of_entry.is_empty(),
        _ => false,
    }
}
