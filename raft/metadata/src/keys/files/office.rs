//! `office`: the editor in which documents are opened.

use crate::keys::state_key;
use crate::wire::meta::v1::OfficeSettings;

state_key!(
    /// The key of the settings of office editing. It is absent while that is off.
    OfficeKey {} in Meta, Office holds OfficeSettings
);
