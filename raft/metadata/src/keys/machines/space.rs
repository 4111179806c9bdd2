//! `space/datasource/name`: the part that holds a folder at the top of a spread datasource.

use skep_placement::ids::DatasourceId;

use crate::keys::{TrailingName, state_key};

state_key!(
    /// Maps a space to the id of its part. A folder without such a row is in the first part.
    SpaceKey {
        /// The id of the whole datasource.
        datasource: DatasourceId,
        /// The name of the space's folder.
        name: TrailingName,
    } in Meta, Space holds u64
);
