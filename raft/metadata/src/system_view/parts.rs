//! Finds the parts of spread datasources. A datasource that is not spread is its own only part.

use skep_placement::ids::{DatasourceId, RecordId};

use super::SystemView;
use crate::keys::{SpaceKey, TrailingName, UserByLoginKey};
use crate::state::machines::parts;
use crate::state::read;
use crate::store::StateError;
use crate::wire::meta::v1::{
    DatasourceRecord, SpreadDatasource, WorkspaceRecord, WorkspaceRoot, cluster_command,
    part_command,
};

/// The getters fail only if the store fails or is corrupt.
#[expect(clippy::missing_errors_doc, reason = "documented on the impl block")]
impl SystemView {
    /// Returns the id of the datasource to which a part belongs.
    pub fn whole_of(&self, part: DatasourceId) -> Result<DatasourceId, StateError> {
        Ok(self.shared_datasource(part)?.map_or(part, |record| record.whole()))
    }

    /// Looks up the datasource to which a part belongs.
    pub fn whole_datasource(
        &self,
        part: DatasourceId,
    ) -> Result<Option<DatasourceRecord>, StateError> {
        self.datasource(self.whole_of(part)?)
    }

    /// Returns the datasources that clients know, ordered by id.
    pub fn whole_datasources(&self) -> Result<Vec<DatasourceRecord>, StateError> {
        parts::matching(self.state(), |record| record.parent == 0)
    }

    /// Returns all datasources and parts that can hold anything, ordered by id.
    pub fn serving_datasources(&self) -> Result<Vec<DatasourceRecord>, StateError> {
        parts::matching(self.state(), |record| !record.is_forming)
    }

    /// Returns the serving parts of the datasource to which `part` belongs, ordered by id.
    pub fn parts_of(&self, part: DatasourceId) -> Result<Vec<DatasourceRecord>, StateError> {
        let Some(record) = self.datasource(part)? else { return Ok(Vec::new()) };
        if !record.is_spread {
            return Ok(vec![record]);
        }
        parts::matching(self.state(), |other| other.whole() == record.whole() && !other.is_forming)
    }

    /// Returns the part that holds the entry `name` at the top of a datasource.
    pub fn part_of_space(
        &self,
        datasource: DatasourceId,
        name: &str,
    ) -> Result<DatasourceId, StateError> {
        let key = SpaceKey { datasource, name: TrailingName(name.to_owned()) };
        Ok(self.one(&key)?.map_or(datasource, DatasourceId))
    }

    /// Returns the part in which a user finds a root.
    pub fn part_of_home(
        &self,
        root: &WorkspaceRoot,
        user: RecordId,
    ) -> Result<DatasourceId, StateError> {
        let datasource = DatasourceId(root.datasource);
        if !root.folder_per_user || !root.is_top() {
            return Ok(datasource);
        }
        if let Some(part) = self.decoded.homes.get(&(datasource, user)) {
            return Ok(part);
        }
        let part = self.part_of_space(datasource, &user.to_string())?;
        self.decoded.homes.insert((datasource, user), part);
        Ok(part)
    }

    /// Makes the roots of a workspace name whole datasources, for showing or comparing them.
    pub fn hide_parts(&self, workspace: &mut WorkspaceRecord) -> Result<(), StateError> {
        parts::hide(self.state(), workspace)
    }

    /// Returns true if each user has a folder at the top of a datasource.
    pub fn has_homes(&self, datasource: DatasourceId) -> Result<bool, StateError> {
        parts::has_homes(self.state(), datasource)
    }

    /// Returns the number of parts that should be added to a datasource now.
    pub fn missing_parts(&self, datasource: DatasourceId) -> Result<usize, StateError> {
        parts::missing(self.state(), self.level()?, datasource)
    }

    /// Returns true if a datasource lacks parts, or some of them wait for their voters.
    pub fn awaits_parts(&self) -> Result<bool, StateError> {
        for part in parts::matching(self.state(), |part| part.is_spread)? {
            if part.is_forming || (part.parent == 0 && self.missing_parts(part.whole())? > 0) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the command that spreads a datasource.
    pub fn spread_command(
        &self,
        datasource: DatasourceId,
    ) -> Result<cluster_command::What, StateError> {
        let has_homes = self.has_homes(datasource)?;
        let spaces = if has_homes { read::count::<UserByLoginKey>(self.state(), &[])? } else { 0 };
        Ok(part_command::What::Spread(SpreadDatasource { datasource: datasource.0, spaces }).into())
    }
}
