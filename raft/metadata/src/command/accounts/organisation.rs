//! The name and logo of the organisation that runs the cluster.

use crate::keys::OrganisationKey;
use crate::state::rejection::{Stop, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Done, Organisation};

/// Replaces the name and the logo. The gateway has checked that the logo is a picture.
pub(crate) fn put(transaction: &mut Transaction<'_>, sent: &Organisation) -> Result<Done, Stop> {
    text(&sent.name, "name of the organisation", limits::NAME_BYTES_MAX)?;
    text(&sent.logo, "logo", limits::LOGO_BYTES_MAX)?;
    transaction.put(&OrganisationKey {}, sent);
    Ok(Done::default())
}

impl SystemView {
    /// Returns the organisation's name and logo, which are empty until they are set.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn organisation(&self) -> Result<Organisation, StateError> {
        Ok(read::get(self.state(), &OrganisationKey {})?.unwrap_or_default())
    }
}
