//! Undoes what one person, credential or link has changed in a period, in all workspaces. Each
//! datasource plans its own steps, and a job takes them. A preview is such a job too.
//!
//! Invariants:
//! - Nobody else's change is lost, and nothing is deleted permanently.
//! - Each file that stays overwritten or deleted is counted in the report.
//! - A move between workspaces is named and left alone.
//! - It gives no new right, no new reader without consent, and names no hidden entry.
//! - The period is fixed at the start. Each step guards only its own entry and places.
//! - Its changes have a credential of their own, so they can be undone in turn.

pub(crate) mod authors;
mod job;
mod limits;
pub(crate) mod report;
mod ruins;
mod selection;
mod workspaces;

use serde::{Deserialize, Serialize};
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::{JobRecord, UndoPass};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use self::report::UndoReport;
use self::selection::UndoSelection;
use self::workspaces::UndoWorkspaces;
use crate::app::Caller;
use crate::service::jobs::undo_job;
use crate::service::paths::instant;

/// A request to undo changes, or for its preview.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct UndoRequest {
    /// The author's login, or the id of a deleted account. If empty, it is the caller.
    by: String,
    /// The id of the public link whose visitors made the changes, instead of `By`.
    link: String,
    /// `password`, `token:ID`, `session:ID` or `undo:ID`. If empty, it is any but an undo.
    credential: String,
    /// The start of the period: RFC 3339, or Unix time in seconds.
    since: String,
    /// Its end. Send that of the preview. If empty, it is now.
    until: String,
    /// Adds a second undo from this time, which mends ruined files. Send that of a report.
    mend_since: String,
    /// Limits the undo to a workspace or folder.
    path: String,
    /// Moves the author's new entries to the recycle bin, except the ruined ones.
    recycle_new: bool,
    /// Allows new readers, such as those of cells and links that were created since.
    into_shares: bool,
    /// Also changes frozen datasources. Only the operator can do that.
    even_if_frozen: bool,
    /// Only reports what would change.
    dry_run: bool,
}

/// The parameters of the job. This is a stored format, so fields may only be added.
#[derive(Serialize, Deserialize)]
struct UndoParameters {
    selection: UndoSelection,
    recycle_new: bool,
    into_shares: bool,
    even_if_frozen: bool,
    dry_run: bool,
    /// The start of the second undo.
    #[serde(default)]
    mend_since: Option<u64>,
    /// False if a node of a release that names no ruins may plan or run the job.
    #[serde(default)]
    names_ruins: bool,
}

impl UndoParameters {
    fn of(job: &JobRecord) -> Result<Self, Failure> {
        serde_json::from_str(&job.parameters_json).map_err(unreadable)
    }
}

/// Checks a request, fixes the end of its period, and queues its job.
pub(crate) async fn start(caller: &Caller, request: UndoRequest) -> Result<UndoReport, Failure> {
    let proof = caller.own()?;
    let service = caller.service();
    let mut selection = UndoSelection::of_request(caller, &request).await?;
    if request.even_if_frozen && !selection.by_operator {
        return Err(Failure::new(
            ErrorCode::Forbidden,
            "EvenIfFrozen: only the operator can do this",
        ));
    }
    let mend_since = mend_since(&request, &selection)?;
    let workspaces = UndoWorkspaces::find(caller.view(), caller.who(), &selection)?;
    let mut last_stamp = 0;
    for datasource in workspaces.datasources() {
        service.refuse_misdated_instant(datasource, selection.since).await?;
        let question = selection.query(UndoPass::Returns);
        let (_, stamp) =
            workspaces.ask(service, datasource, question, &caller.context().continued()).await?;
        last_stamp = stamp.max(last_stamp);
    }
    instant::check_past(selection.since, service.now_micros().max(last_stamp))?;
    instant::check_past(mend_since.unwrap_or(0), service.now_micros().max(last_stamp))
        .map_err(|failure| failure.at("MendSince"))?;
    selection.until = selection.until.min(last_stamp).max(selection.since);
    let verb = if request.dry_run { "Previewing the undo of" } else { "Undoing" };
    let label = format!("{verb} changes since {}", instant::show(selection.since));
    let parameters = UndoParameters {
        // The entries that an undo has brought back are its new ones.
        recycle_new: request.recycle_new || selection.is_of_undo(),
        selection,
        into_shares: request.into_shares,
        even_if_frozen: request.even_if_frozen,
        dry_run: request.dry_run,
        mend_since,
        names_ruins: service.metadata().level() >= Level::SIX,
    };
    let parameters_json = serde_json::to_string(&parameters).map_err(unreadable)?;
    let job =
        undo_job::queue(service, proof, label, parameters_json.clone(), caller.context()).await?;
    UndoReport::of(caller, &JobRecord { parameters_json, ..job })
}

fn mend_since(request: &UndoRequest, selection: &UndoSelection) -> Result<Option<u64>, Failure> {
    if request.mend_since.is_empty() {
        return Ok(None);
    }
    let stamp = instant::parse(&request.mend_since).map_err(|failure| failure.at("MendSince"))?;
    if !(selection.since..=selection.until).contains(&stamp) {
        let why =
            "MendSince: it must lie between Since and Until; send that of this undo's preview";
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    Ok(Some(stamp))
}

fn unreadable(error: serde_json::Error) -> Failure {
    Failure::new(ErrorCode::Internal, format!("the record of the undo cannot be read: {error}"))
}
