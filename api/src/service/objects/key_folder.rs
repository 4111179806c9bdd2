//! Finds or creates the folder to which a key for a prefix is scoped. An administrator sets up keys
//! without a right in their bucket, so nothing here asks for one.

use skep_metadata::state::name;
use skep_metadata::wire::meta::v1::{
    CreateFolder, EntryPath, LocateManyQuery, PutFolderKey, TreeCommand, WorkspaceRecord, answer,
    command, key_command, query,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::on_keys;
use crate::app::Caller;
use crate::service::files::tree::{entry_id, is_folder};
use crate::service::id_bytes;
use crate::service::paths::place::RECYCLE_BIN;

/// The names that lead from the root of a bucket to a folder.
pub(crate) struct KeyFolder(Vec<String>);

impl KeyFolder {
    /// Reads a prefix such as `logs/app` or `logs/app/`.
    pub(crate) fn parse(prefix: &str) -> Result<Self, Failure> {
        let names = Vec::from_iter(prefix.trim_matches('/').split('/').map(str::to_owned));
        let fault = if prefix.ends_with('*') {
            Some("it takes no wildcard")
        } else if names.first().is_some_and(|it| it == RECYCLE_BIN) {
            Some("S3 hides the recycle bin")
        } else {
            names.iter().find_map(|it| name::fault_of_new(it))
        };
        if let Some(fault) = fault {
            let why = format!("the prefix must name a folder, such as logs/app: {fault}");
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(Self(names))
    }

    /// Returns the folder, if it exists.
    pub(crate) async fn find(
        &self,
        caller: &Caller,
        bucket: &WorkspaceRecord,
    ) -> Result<Option<EntryId>, Failure> {
        let (part, path) = self.place_in(bucket)?;
        let asked = LocateManyQuery { paths: vec![path], ..LocateManyQuery::default() };
        let found = caller.service().query_as_cluster(part, query::What::LocateMany(asked)).await?;
        let Some(answer::What::LocateMany(mut all)) = found.what else { return Ok(None) };
        // A lookup also takes another spelling, which is another prefix.
        let exact = all.found.pop().filter(|it| it.names.ends_with(&self.0) && !it.is_of_bin());
        Ok(exact.and_then(|it| it.entry).filter(is_folder).as_ref().map(entry_id))
    }

    /// Returns the folder, after creating it if it is missing.
    pub(crate) async fn provide(
        &self,
        caller: &Caller,
        bucket: &WorkspaceRecord,
    ) -> Result<EntryId, Failure> {
        if let Some(folder) = self.find(caller, bucket).await? {
            return Ok(folder);
        }
        let service = caller.service();
        let (part, path) = self.place_in(bucket)?;
        let create = Some(CreateFolder {
            path: Some(path),
            entry: id_bytes(service.draw_entry().0),
            recursive: true,
            parents: (1..self.0.len()).map(|_| id_bytes(service.draw_entry().0)).collect(),
            existing_ok: true,
            ..CreateFolder::default()
        });
        let put = key_command::What::PutFolder(PutFolderKey { create, ..PutFolderKey::default() });
        let put = command::What::Tree(TreeCommand { what: Some(on_keys(put)) });
        let context = caller.context().aside().continued();
        service.propose(&caller.administer()?, part.into(), put, &context).await?;
        self.find(caller, bucket).await?.ok_or_else(|| Failure::not_found(&self.0.join("/")))
    }

    fn place_in(&self, bucket: &WorkspaceRecord) -> Result<(DatasourceId, EntryPath), Failure> {
        let [root] = bucket.roots.as_slice() else {
            let why = format!("{} must have exactly one root folder", bucket.slug);
            return Err(Failure::new(ErrorCode::BadRequest, why));
        };
        Ok((DatasourceId(root.datasource), EntryPath::new(root.entry.clone(), self.0.clone())))
    }
}
