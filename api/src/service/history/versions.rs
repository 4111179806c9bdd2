//! Reverts to, describes and deletes file versions. Also locates entries by id.
//!
//! To read versions, use [`Service::versions`] and [`Service::open_file`].

use skep_metadata::wire::meta::v1::{
    DeleteVersion, DescribeVersion, Entry, LocateAnswer, LocateQuery, Precondition, Query,
    UseVersion, VersionRecord, answer, query, tree_command,
};
use skep_placement::ids::{EntryId, VersionId};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Action, Authorized, WriteContent};
use crate::request::context::RequestContext;
use crate::service::files::tree::entry_of;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::conceal_authors;
use crate::service::{Service, id_bytes, required};

const IS_CURRENT: &str =
    "this is the current version: revert to another one first, or delete the file";

/// The result of reverting to, describing or deleting a version.
#[derive(Clone, Debug)]
pub struct VersionChange {
    /// The file after the change.
    pub entry: Entry,
    /// The version that was created, described or deleted.
    pub version: VersionRecord,
}

impl Service {
    /// Makes a version's content the current one again, as a new version that shares it. Nothing is
    /// copied.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::IsAFolder`], [`ErrorCode::VersionNotFound`],
    /// [`ErrorCode::Gone`] for one that was pruned, [`ErrorCode::PreconditionFailed`], quota;
    /// [`ErrorCode::Unknown`].
    pub async fn revert(
        &self,
        proof: Authorized<WriteContent, Place>,
        version: VersionId,
        condition: Option<Precondition>,
        context: &RequestContext,
    ) -> Result<VersionChange, Failure> {
        let command = UseVersion {
            path: Some(proof.subject().entry()),
            version: id_bytes(self.draw_version().0),
            of_version: id_bytes(version.0),
            condition: Some(Precondition { must_exist: true, ..condition.unwrap_or_default() }),
            ..UseVersion::default()
        };
        self.change_version(proof, tree_command::What::UseVersion(command), context).await
    }

    /// Sets a version's description. An empty string removes it.
    ///
    /// # Errors
    /// As [`Service::revert`].
    pub async fn describe_version(
        &self,
        proof: Authorized<WriteContent, Place>,
        version: VersionId,
        description: String,
        context: &RequestContext,
    ) -> Result<VersionChange, Failure> {
        let path = Some(proof.subject().entry());
        let command = DescribeVersion { path, version: id_bytes(version.0), description };
        self.change_version(proof, tree_command::What::DescribeVersion(command), context).await
    }

    /// Returns true if the caller reads hidden versions, as administrators do in the past.
    pub(in crate::service) fn reads_hidden<A: Action>(proof: &Authorized<A, Place>) -> bool {
        proof.subject().instant() != 0 && proof.is_by_administrator()
    }

    /// Deletes a version that is not the current one. Administrators still find it in the past,
    /// until the history has passed this moment.
    ///
    /// # Errors
    /// As [`Service::revert`]; [`ErrorCode::AlreadyExists`] for the current version.
    pub async fn delete_version(
        &self,
        proof: Authorized<WriteContent, Place>,
        version: VersionId,
        context: &RequestContext,
    ) -> Result<VersionChange, Failure> {
        let path = Some(proof.subject().entry());
        let command = DeleteVersion { path, version: id_bytes(version.0) };
        let what = tree_command::What::DeleteVersion(command);
        let place = proof.subject().path().to_string();
        self.change_version(proof, what, context).await.map_err(|failure| match failure.code {
            // The usual sentence of this code speaks of a name.
            ErrorCode::AlreadyExists => {
                Failure { detail: format!("{place}: {IS_CURRENT}"), ..failure }
            }
            _ => failure,
        })
    }

    /// Returns an entry's path from the datasource root and its ancestors' ids, or `None` if it is
    /// not linked into the tree. The result ignores all rights, so it must not reach a caller
    /// unchecked.
    ///
    /// Public: rights depend on an entry's ancestors, so this precedes their check.
    pub(crate) async fn locate(
        &self,
        datasource: skep_placement::ids::DatasourceId,
        entry: EntryId,
        context: &RequestContext,
    ) -> Result<Option<(Vec<String>, Vec<EntryId>)>, Failure> {
        let id_of = |id: &bytes::Bytes| EntryId::try_from(id.as_ref()).unwrap_or_default();
        let found = self.located(datasource, entry, context).await?;
        Ok(found.map(|found| (found.names, found.ancestors.iter().map(id_of).collect())))
    }

    /// Like [`Service::locate`], with all that the datasource reports.
    ///
    /// Public: its callers check the rights on what it finds.
    pub(crate) async fn located(
        &self,
        datasource: skep_placement::ids::DatasourceId,
        entry: EntryId,
        context: &RequestContext,
    ) -> Result<Option<LocateAnswer>, Failure> {
        let what = Some(query::What::Locate(LocateQuery { entry: id_bytes(entry.0) }));
        let question = Query { what, reach: None };
        match self.metadata().query(datasource.into(), question, context.deadline()).await?.what {
            Some(answer::What::Locate(found)) => Ok(Some(found)),
            _ => Ok(None),
        }
    }

    async fn change_version(
        &self,
        proof: Authorized<WriteContent, Place>,
        what: tree_command::What,
        context: &RequestContext,
    ) -> Result<VersionChange, Failure> {
        let proposed = self.propose_tree(&proof, what, context).await.map_err(|failure| {
            match failure.code {
                ErrorCode::Gone => self.pruned(proof.subject()),
                _ => failure,
            }
        })?;
        let mut version = required(proposed.done.version.clone(), "version")?;
        conceal_authors(self, proof.who(), [&mut version.author])?;
        Ok(VersionChange { entry: entry_of(proposed, proof.subject())?, version })
    }
}
