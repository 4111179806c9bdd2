//! The name, logo, links, colour and language of the organisation that runs the cluster.

use crate::keys::OrganisationKey;
use crate::state::rejection::{Stop, invalid, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Done, Organisation};

/// Replaces the record. The gateway has checked what its texts mean.
pub(crate) fn put(transaction: &mut Transaction<'_>, sent: &Organisation) -> Result<Done, Stop> {
    text(&sent.name, "name of the organisation", limits::NAME_BYTES_MAX)?;
    text(&sent.logo, "logo", limits::LOGO_BYTES_MAX)?;
    text(&sent.accent, "accent colour", limits::NAME_BYTES_MAX)?;
    text(&sent.language, "language", limits::NAME_BYTES_MAX)?;
    if sent.links.len() > limits::ORGANISATION_LINKS_MAX {
        return Err(invalid("the organisation has too many links"));
    }
    for link in &sent.links {
        text(&link.label, "label of a link", limits::NAME_BYTES_MAX)?;
        text(&link.url, "address of a link", limits::ORGANISATION_URL_BYTES_MAX)?;
    }
    transaction.put(&OrganisationKey {}, sent);
    Ok(Done::default())
}

impl SystemView {
    /// Returns the organisation's record, whose fields are empty until they are set.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn organisation(&self) -> Result<Organisation, StateError> {
        Ok(read::get(self.state(), &OrganisationKey {})?.unwrap_or_default())
    }
}
