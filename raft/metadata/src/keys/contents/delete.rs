//! `delete/instance`: the delete list, which holds the instances that devices must delete.

use skep_placement::ids::InstanceId;

use crate::keys::state_key;
use crate::wire::meta::v1::DeleteRecord;

state_key!(
    /// An instance on the delete list.
    DeleteKey {
        /// The id of the instance.
        instance: InstanceId,
    } in Data, Delete holds DeleteRecord
);
