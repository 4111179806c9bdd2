//! `datasource/id`: datasources, with an index by name.

use skep_placement::ids::DatasourceId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::DatasourceRecord;

state_key!(
    /// The key of a datasource record.
    DatasourceKey {
        /// The id of the datasource.
        datasource: DatasourceId,
    } in Meta, Datasource holds DatasourceRecord
);

state_key!(
    /// Maps a datasource's name to its id.
    DatasourceByNameKey {
        /// The datasource's unique name.
        name: TrailingName,
    } in Meta, DatasourceByName holds u64
);
