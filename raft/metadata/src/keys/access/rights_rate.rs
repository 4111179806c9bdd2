//! `rights-rate`: the number of recent changes of rights.

use crate::keys::state_key;
use crate::wire::meta::v1::RightsRate;

state_key!(
    /// The key of the count of changes of rights in the latest second.
    RightsRateKey {} in Meta, RightsRate holds RightsRate
);
