//! The settings of office editing.

use crate::keys::OfficeKey;
use crate::state::rejection::{Stop, invalid};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{Done, OfficeSettings};

/// Replaces the settings, or switches editing off. The gateway has checked what the texts mean.
pub(crate) fn put(transaction: &mut Transaction<'_>, sent: &OfficeSettings) -> Result<Done, Stop> {
    if prost::Message::encoded_len(sent) > limits::OFFICE_SETTINGS_BYTES_MAX {
        return Err(invalid("the settings of the editor are too large"));
    }
    if sent.editor_url.is_empty() {
        transaction.delete(&OfficeKey {});
    } else {
        transaction.put(&OfficeKey {}, sent);
    }
    Ok(Done::default())
}

impl SystemView {
    /// Returns the settings of office editing, or `None` while it is off.
    ///
    /// # Errors
    /// The store failed or is corrupt.
    pub fn office(&self) -> Result<Option<OfficeSettings>, StateError> {
        read::get(self.state(), &OfficeKey {})
    }
}
