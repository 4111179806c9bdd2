//! Converts the rows of the system group, which mostly lack indexes.

use skep_metadata::keys::{
    DatasourceKey, JobKey, OwnedKey, OwnedKind, PgKey, UserByGroupKey, UserKey, WorkspaceByRootKey,
    WorkspaceKey,
};
use skep_metadata::state::people::{ROOT_GROUP, profile_of};
use skep_metadata::store::ReadState;
use skep_metadata::wire::meta::v1::JobState;
use skep_placement::ids::DatasourceId;

use super::MigrationError;
use super::rows::{NewRows, all};
use super::tree::entry_id;

pub(super) fn convert(old: &dyn ReadState, new: &NewRows) -> Result<(), MigrationError> {
    for row in all::<JobKey>(old) {
        let (_, job) = row?;
        if matches!(job.state(), JobState::Queued | JobState::Running) {
            return Err(MigrationError::Refused(format!(
                "the job {:?} of {} is unfinished; let the old release finish it",
                job.label, job.login
            )));
        }
    }
    new.copy_unchanged(old)?;
    new.rewrite::<DatasourceKey>(old, |_, _| ())?;
    new.rewrite::<PgKey>(old, |_, _| ())?;
    for row in all::<UserKey>(old) {
        let (key, mut user) = row?;
        (user.profile, user.changed_at) = (profile_of(&user).into(), user.created_at);
        new.put(&key, &user)?;
        new.put(&UserByGroupKey { group: ROOT_GROUP, user: key.user }, &())?;
    }
    for row in all::<WorkspaceKey>(old) {
        let (WorkspaceKey { workspace }, record) = row?;
        let kind = OwnedKind::AdminWorkspace;
        new.put(&OwnedKey { owner: ROOT_GROUP, kind, id: workspace }, &())?;
        for root in record.roots {
            let (entry, datasource) = (entry_id(&root.entry)?, DatasourceId(root.datasource));
            new.put(&WorkspaceByRootKey { entry, datasource, workspace }, &())?;
        }
    }
    Ok(())
}
