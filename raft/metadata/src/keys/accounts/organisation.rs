//! `organisation`: the name and logo that all pages show.

use crate::keys::state_key;
use crate::wire::meta::v1::Organisation;

state_key!(
    /// The key of the cluster's only organisation.
    OrganisationKey {} in Meta, Organisation holds Organisation
);
