//! Dead properties, which WebDAV clients store on entries. Source: RFC 4918, section 4.
//!
//! Each property is a shared note under a name that no other front end uses, so it is copied, moved
//! and deleted with its entry. The value is the property's XML element in a self-contained form.
//!
//! Invariant: all changes of one request are applied atomically, in one command.

use bytes::Bytes;
use skep_metadata::state::namespace::PROPERTY_PREFIX;
use skep_metadata::wire::meta::v1::{
    BatchStep, Entry, EntryPath, HoldsStill, Precondition, SetMeta, SetTimes, TreeBatch,
    batch_step, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Authorized, WriteTree};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

/// The name of a property: a namespace, which may be empty, and a name without a prefix.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PropertyName {
    /// The XML namespace URI.
    pub namespace: String,
    /// The name of the element.
    pub local: String,
}

impl PropertyName {
    /// Returns the name of the note that stores this property.
    fn to_note(&self) -> String {
        format!("{PROPERTY_PREFIX}{{{}}}{}", self.namespace, self.local)
    }

    /// Parses a note's name. Returns `None` if the note is not a property.
    fn of_note(name: &str) -> Option<Self> {
        // Split at the last brace: a URI may contain one, but an element name cannot.
        let (namespace, local) =
            name.strip_prefix(PROPERTY_PREFIX)?.strip_prefix('{')?.rsplit_once('}')?;
        Some(Self { namespace: namespace.to_owned(), local: local.to_owned() })
    }
}

/// A change of one property.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PropertyChange {
    /// The property to change.
    pub name: PropertyName,
    /// The new XML element, or `None` to remove the property.
    pub element: Option<String>,
}

/// The changes that one request makes to an entry, applied in this order.
#[derive(Clone, Debug, Default)]
pub struct PropertyPatch {
    /// Changes to properties that are stored verbatim.
    pub changes: Vec<PropertyChange>,
    /// The new modification time in microseconds, or `None` to keep it.
    pub mtime: Option<u64>,
    /// The precondition on the entry.
    pub condition: Option<Precondition>,
}

impl Service {
    /// Changes properties of an entry, all or none.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::LimitReached`] for a property that is too large or one
    /// too many, [`ErrorCode::Forbidden`] for a workspace itself, [`ErrorCode::Locked`],
    /// [`ErrorCode::PreconditionFailed`]; [`ErrorCode::Unknown`].
    pub async fn patch_properties(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        patch: PropertyPatch,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let place = proof.subject();
        if place.is_root_folder() {
            return Err(Failure::new(
                ErrorCode::Forbidden,
                format!("{}: a workspace root cannot be changed with this request", place.path()),
            ));
        }
        patch.changes.iter().try_for_each(check)?;
        let mut memory = self.collected_size().for_listing();
        memory.add_repeated(place.path().names(), patch.changes.len())?;
        let what = tree_command::What::Batch(TreeBatch { steps: steps(&place.entry(), patch) });
        if proof.reach().is_some() {
            // Check the rights first. For a hidden entry, the batch's first step would report that
            // the name is in use, which would reveal the entry.
            self.rights_on(&mut proof, context).await?;
        }
        match self.propose_tree(&proof, what, context).await {
            Ok(_done) => Ok(()),
            Err(failure) if failure.code == ErrorCode::ParentNotFound => {
                Err(Failure::not_found(&proof.subject().path().to_string()))
            }
            Err(failure) => Err(failure),
        }
    }
}

/// Returns an entry's stored properties with their XML elements.
pub(crate) fn properties_of(entry: &Entry) -> impl Iterator<Item = (PropertyName, &str)> {
    entry
        .meta
        .iter()
        .filter_map(|note| Some((PropertyName::of_note(&note.namespace)?, note.json.as_str())))
}

fn check(change: &PropertyChange) -> Result<(), Failure> {
    let local = &change.name.local;
    if change.name.to_note().len() > limits::NAME_BYTES {
        let why = format!(
            "the name of the property {local} and its namespace have more than {} bytes together",
            limits::NAME_BYTES
        );
        return Err(Failure::new(ErrorCode::LimitReached, why));
    }
    if change.element.as_ref().is_some_and(|element| element.len() > limits::PROPERTY_BYTES) {
        let why = format!("the property {local} has more than {} bytes", limits::PROPERTY_BYTES);
        return Err(Failure::new(ErrorCode::LimitReached, why));
    }
    Ok(())
}

fn steps(path: &EntryPath, patch: PropertyPatch) -> Vec<BatchStep> {
    let still = HoldsStill {
        path: Some(path.clone()),
        condition: patch.condition,
        changeable: true,
        ..HoldsStill::default()
    };
    let notes = patch.changes.into_iter().map(|change| {
        batch_step::What::SetMeta(SetMeta {
            path: Some(path.clone()),
            namespace: change.name.to_note(),
            json: change.element.unwrap_or_default(),
            user: Bytes::new(),
            searchable: false,
        })
    });
    let times = patch
        .mtime
        .map(|mtime| batch_step::What::SetTimes(SetTimes { path: Some(path.clone()), mtime }));
    let all = std::iter::once(batch_step::What::HoldsStill(still)).chain(notes).chain(times);
    all.map(|what| BatchStep { what: Some(what) }).collect()
}

#[cfg(test)]
mod tests {
    use super::PropertyName;

    #[test]
    fn a_property_is_found_again_by_its_note() {
        for (namespace, local) in [("DAV:", "displayname"), ("", "plain"), ("urn:a}b{c", "x")] {
            let name = PropertyName { namespace: namespace.to_owned(), local: local.to_owned() };
            assert_eq!(PropertyName::of_note(&name.to_note()), Some(name));
        }
        for other in ["usermeta-tags", "dav:", "dav:x", "bookmark"] {
            assert_eq!(PropertyName::of_note(other), None, "{other}");
        }
    }
}
