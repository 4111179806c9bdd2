//! Frees permanently deleted files and hidden versions on request, one page of entries at a time.
//!
//! The datasource's group checks again that each file is deleted, so a restore in between wins, and
//! any step can be repeated.

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ContentCommand, DatasourceRecord, DeletedPage, DeletedQuery, PurgeFiles, TakeContentsApart,
    TotalsQuery, answer, command, content_command, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::ActionMode;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_raft::workers::WorkerName;

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::jobs::readers_of_the_past;

/// One step of a collection with the shortest grace period.
const COLLECT_NOW: TakeContentsApart = TakeContentsApart { grace_seconds: 1, limit: 1_000 };

impl Service {
    /// Returns the size of the contents that only their grace period still keeps, and ends that
    /// period unless this is a dry run. Returns 0 while a purge or the collection is not allowed.
    pub(crate) async fn purge_condemned(
        &self,
        proof: &Authorized<Administer, Cluster>,
        (view, record): (&SystemView, &DatasourceRecord),
        mode: ActionMode,
        context: &RequestContext,
    ) -> Result<u64, Failure> {
        let workers = view.cluster()?.unwrap_or_default().workers;
        let is_paused = workers.get(WorkerName::Collection.as_str()).is_some_and(|it| it.paused);
        if is_paused || check_may_purge(view, record).is_err() {
            return Ok(0);
        }
        let datasource = DatasourceId(record.id);
        let found = self.query_as_cluster(datasource, query::What::Totals(TotalsQuery {})).await?;
        let Some(answer::What::Totals(totals)) = found.what else {
            return Err(Failure::new(ErrorCode::Internal, "the group did not send its totals"));
        };
        let mut has_more = mode == ActionMode::Apply && totals.condemned_contents > 0;
        while has_more {
            let what = Some(content_command::What::TakeContentsApart(COLLECT_NOW));
            let what = command::What::Content(ContentCommand { what });
            let context = context.continued().once();
            let next = self.propose(proof, datasource.into(), what, &context).await?.done.cursor;
            has_more = !next.is_empty();
        }
        Ok(totals.condemned_bytes)
    }

    /// Finds one page of deleted files, and purges them unless this is a dry run. After a
    /// purge, the page's size is that of the contents whose last reference went.
    pub(crate) async fn purge_page(
        &self,
        proof: Authorized<Administer, Cluster>,
        (view, record): (&SystemView, &DatasourceRecord),
        wanted: DeletedQuery,
        mode: ActionMode,
        context: &RequestContext,
    ) -> Result<DeletedPage, Failure> {
        let datasource = DatasourceId(record.id);
        let deleted_until = wanted.deleted_until;
        let found = self.query_as_cluster(datasource, query::What::Deleted(wanted)).await?;
        let Some(answer::What::Deleted(page)) = found.what else {
            return Err(Failure::new(ErrorCode::Internal, "the group did not list deleted files"));
        };
        if mode == ActionMode::DryRun || (page.files.is_empty() && page.hidden_versions == 0) {
            return Ok(page);
        }
        check_may_purge(view, record)?;
        let mut bytes = 0;
        for (files, hidden_until) in [(&page.files, 0), (&page.files_with_hidden, deleted_until)] {
            let mut left: &[Bytes] = files;
            while !left.is_empty() {
                let purge = PurgeFiles { files: left.to_vec(), hidden_until };
                let what = Some(content_command::What::PurgeFiles(purge));
                let what = command::What::Content(ContentCommand { what });
                let context = context.continued().once();
                let done = self.propose(&proof, datasource.into(), what, &context).await?.done;
                bytes += done.number;
                let next = done.cursor;
                left = &left[left.iter().position(|file| *file == next).unwrap_or(left.len())..];
            }
        }
        Ok(DeletedPage { bytes, ..page })
    }
}

fn check_may_purge(view: &SystemView, record: &DatasourceRecord) -> Result<(), Failure> {
    let name = &record.name;
    let why = if record.frozen {
        format!("it is frozen; first run `skep datasource freeze {name} --undo`")
    } else if record.pruning_paused {
        "its removal of old versions is stopped; first resume that in the console".to_owned()
    } else if let Some(job) = readers_of_the_past(view)?.first() {
        format!("job {job} is reading the past; wait for it or stop it")
    } else {
        return Ok(());
    };
    Err(Failure::new(ErrorCode::Conflict, format!("datasource {name} cannot be purged: {why}")))
}
