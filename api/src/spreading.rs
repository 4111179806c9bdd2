//! Lets administrators take existing homes to the other parts of a spread datasource.
//!
//! A plan stores nothing. It follows from the routes, so a new one continues an interrupted run.

use std::collections::BTreeSet;

use futures_util::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    DatasourceRecord, EntryPath, FolderSums, StatQuery, UserRecord, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::home_name;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::limits;
use crate::service::Service;
use crate::service::desktops::hashed_ids::HashedIds;
use crate::service::jobs::HomeMove;
use crate::service::lookup::datasource_named;
use crate::service::people::identity::record_id;

/// The most moves that one plan lists.
const LISTED_MAX: usize = 5_000;

/// The homes to spread.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct SpreadRequest {
    /// The name of a spread datasource.
    datasource: String,
    /// The user whose home moves. If empty, as many move as make the parts equal.
    login: String,
    /// Moves that home even if it has left the first part, and the parts become no more equal.
    again: bool,
    /// The logins of users whose homes stay where they are, because they cannot move now.
    skip: BTreeSet<String>,
    /// Also moves the homes whose desktops could lose unsent edits.
    force: bool,
}

/// The homes that would move.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SpreadPlan {
    /// The first moves, at most 5,000.
    moves: Vec<PlannedMove>,
    /// The number of all moves.
    total: usize,
    /// True if parts are still being added, after which the plan changes.
    awaits_parts: bool,
    /// The first homes that would move only with `Force`, at most 5,000.
    skipped: Vec<SkippedHome>,
}

/// A home that stays, because desktops know its files by ids that a move would change.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct SkippedHome {
    login: String,
    /// The logins of the first users with such desktops.
    synced_by: Vec<String>,
}

/// The move of one home.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PlannedMove {
    login: String,
    /// The name of the part that holds the home.
    from: String,
    /// The name of the part that gets it.
    to: String,
    files: u64,
    /// The size of the current versions.
    bytes: u64,
}

/// A move to begin, or to wait for.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub(crate) struct HomeMoveRequest {
    login: String,
    /// The name of the part that gets the home.
    to: String,
    /// The job that an earlier answer has named. If empty, one is started unless one is running.
    job: String,
    /// Closes the home during the whole copy, so that no change can make the move fail.
    close_first: bool,
    /// Begins the move even if desktops could lose unsent edits.
    force: bool,
}

/// The state of a move.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct HomeMoveState {
    /// The job to ask for again. It is empty once the home is in its new part.
    job: String,
    /// The job's progress, in thousandths.
    permille: u64,
}

/// A part with the homes that it will hold.
struct PlannedPart {
    record: DatasourceRecord,
    homes: usize,
    /// The users whose homes may still be taken from it, with their logins.
    movable: Vec<(RecordId, String)>,
}

pub(crate) async fn plan(caller: &Caller, request: SpreadRequest) -> Result<SpreadPlan, Failure> {
    let _proof = caller.administer()?;
    let view = caller.view();
    let whole = datasource_named(view, &request.datasource)?;
    check_spread(view, &whole)?;
    let only = (!request.login.is_empty()).then(|| staying_user(view, &request.login));
    let only = only.transpose()?.map(|user| record_id(&user.id));
    let mut parts = parts_with_homes(view, whole.whole(), only)?;
    for part in &mut parts {
        part.movable.retain(|(_, login)| !request.skip.contains(login));
    }
    let is_in_first = |part: &PlannedPart| part.record.id == whole.id && !part.movable.is_empty();
    let is_asked_for = only.is_some() && (request.again || parts.iter().any(is_in_first));
    let hashed_ids = hashed_ids(caller, whole.whole(), request.force).await?;
    let mut moves = Vec::new();
    let mut skipped = Vec::new();
    while let Some((from, to)) = next_move(&parts, is_asked_for) {
        let Some((user, login)) = parts[from].movable.pop() else { break };
        let synced_by = hashed_ids.holders(user);
        if !synced_by.is_empty() {
            skipped.push(SkippedHome { login, synced_by });
            continue;
        }
        parts[from].homes -= 1;
        parts[to].homes += 1;
        let [source, target] = [from, to].map(|index| parts[index].record.name.clone());
        let planned = PlannedMove { login, from: source, to: target, files: 0, bytes: 0 };
        moves.push((DatasourceId(parts[from].record.id), user, planned));
    }
    let total = moves.len();
    moves.truncate(LISTED_MAX);
    skipped.truncate(LISTED_MAX);
    let service = caller.service();
    let measuring: Vec<_> =
        moves.into_iter().map(|(part, user, it)| measured(service, part, user, it)).collect();
    let moves = stream::iter(measuring).buffered(limits::DATASOURCE_LOOKUPS).try_collect().await?;
    Ok(SpreadPlan { moves, total, awaits_parts: view.awaits_parts()?, skipped })
}

/// Returns the desktops that keep homes from moving. There are none if the moves are forced.
async fn hashed_ids(
    caller: &Caller,
    whole: DatasourceId,
    is_forced: bool,
) -> Result<HashedIds, Failure> {
    if is_forced { Ok(HashedIds::default()) } else { HashedIds::find(caller, whole).await }
}

pub(crate) async fn move_home(
    caller: &Caller,
    request: HomeMoveRequest,
) -> Result<HomeMoveState, Failure> {
    let _proof = caller.administer()?;
    let job = if request.job.is_empty() {
        begin_move(caller, &request).await?
    } else {
        let unknown = |_malformed| Failure::not_found(&format!("the job {:?}", request.job));
        Some(request.job.parse().map_err(unknown)?)
    };
    let unfinished = match job {
        Some(job) => match HomeMove::spreading_progress(caller, job).await {
            Ok(permille) => permille.map(|done| (job, done)),
            Err(failure) => rival_job(caller, &request, failure).await?.map(|job| (job, 0)),
        },
        None => None,
    };
    Ok(match unfinished {
        Some((job, permille)) => HomeMoveState { job: job.to_string(), permille },
        None => HomeMoveState { job: String::new(), permille: 1_000 },
    })
}

/// Returns the job against which one for the same home has lost, or `None` if that has already
/// finished the move. Without such a job, it returns `failure`.
async fn rival_job(
    caller: &Caller,
    request: &HomeMoveRequest,
    failure: Failure,
) -> Result<Option<RecordId>, Failure> {
    let view = caller.service().metadata().system(caller.context().deadline()).await?;
    let found = view.user_by_login(&request.login)?.zip(view.datasource_by_name(&request.to)?);
    let Some((user, to)) = found else { return Err(failure) };
    let user = record_id(&user.id);
    match HomeMove::spreading_job(&view, user)? {
        Some(job) => Ok(Some(job)),
        None if view.part_of_space(to.whole(), &home_name(user))?.0 == to.id => Ok(None),
        None => Err(failure),
    }
}

async fn begin_move(
    caller: &Caller,
    request: &HomeMoveRequest,
) -> Result<Option<RecordId>, Failure> {
    let view = caller.view();
    let user = staying_user(view, &request.login)?;
    let to = view.datasource_by_name(&request.to)?.filter(|part| !part.is_forming);
    let to = to.ok_or_else(|| Failure::not_found(&format!("the part {:?}", request.to)))?;
    check_spread(view, &to)?;
    let id = record_id(&user.id);
    let from = view.part_of_space(to.whole(), &home_name(id))?.0;
    // A desktop may have synced since the plan was made.
    let holders = hashed_ids(caller, to.whole(), request.force).await?.holders(id).join(", ");
    if !holders.is_empty() && from != to.id && HomeMove::spreading_job(view, id)?.is_none() {
        let why = format!(
            "the desktops of {holders} could lose unsent edits; let them sync, and then send \
             Force, or pass --force"
        );
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    let home = HomeMove {
        user: id.0,
        heir: id.0,
        from,
        to: to.id,
        keeps_links: true,
        closes_first: request.close_first,
    };
    home.begin_spreading(caller, &user.login).await
}

fn check_spread(view: &SystemView, datasource: &DatasourceRecord) -> Result<(), Failure> {
    let name = &datasource.name;
    let why = if !view.has_homes(datasource.whole())? {
        format!("{name} has no homes at its top")
    } else if !datasource.is_spread {
        format!("{name} is not spread; run `skep datasource spread {name}` first")
    } else if datasource.frozen {
        format!("{name} is frozen")
    } else {
        return Ok(());
    };
    Err(Failure::new(ErrorCode::Conflict, why))
}

fn is_leaving(user: &UserRecord) -> bool {
    user.disabled && !user.heir.is_empty()
}

fn staying_user(view: &SystemView, login: &str) -> Result<UserRecord, Failure> {
    let user = view.user_by_login(login)?;
    let user = user.ok_or_else(|| Failure::not_found(&format!("the user {login:?}")))?;
    if is_leaving(&user) {
        let why = format!("the files of {login} are handed over, so the home cannot move");
        return Err(Failure::new(ErrorCode::Conflict, why));
    }
    Ok(user)
}

fn parts_with_homes(
    view: &SystemView,
    whole: DatasourceId,
    only: Option<RecordId>,
) -> Result<Vec<PlannedPart>, Failure> {
    let empty = |record| PlannedPart { record, homes: 0, movable: Vec::new() };
    let mut parts: Vec<_> = view.parts_of(whole)?.into_iter().map(empty).collect();
    let mut after = String::new();
    loop {
        let users = view.users(&after, limits::PAGE_ENTRIES as usize)?;
        let Some(last) = users.last() else { break };
        after.clone_from(&last.login);
        for user in users.into_iter().filter(|user| !is_leaving(user)) {
            let id = record_id(&user.id);
            let route = view.part_of_space(whole, &home_name(id))?.0;
            let Some(part) = parts.iter_mut().find(|part| part.record.id == route) else {
                continue;
            };
            part.homes += 1;
            if only.is_none_or(|only| only == id) {
                part.movable.push((id, user.login));
            }
        }
    }
    for part in &mut parts {
        part.movable.reverse();
    }
    Ok(parts)
}

/// Returns the indexes of the part with the most homes and of that with the fewest, if a move makes
/// them more equal or was asked for.
fn next_move(parts: &[PlannedPart], is_asked_for: bool) -> Option<(usize, usize)> {
    let sources = parts.iter().enumerate().filter(|(_, part)| !part.movable.is_empty());
    let (from, fullest) = sources.max_by_key(|(_, part)| part.homes)?;
    let targets = parts.iter().enumerate().filter(|(to, part)| *to != from && !part.record.is_full);
    let (to, emptiest) = targets.min_by_key(|(_, part)| part.homes)?;
    (is_asked_for || fullest.homes > emptiest.homes + 1).then_some((from, to))
}

async fn measured(
    service: &Service,
    part: DatasourceId,
    user: RecordId,
    planned: PlannedMove,
) -> Result<PlannedMove, Failure> {
    let path = Some(EntryPath::new(EntryId::ROOT.0.to_vec().into(), vec![home_name(user)]));
    let stat = query::What::Stat(StatQuery { path, ..StatQuery::default() });
    let sums = match service.query_as_cluster(part, stat).await?.what {
        Some(answer::What::Entry(home)) => home.sums.unwrap_or_default(),
        _ => FolderSums::default(),
    };
    Ok(PlannedMove { files: sums.files, bytes: sums.bytes, ..planned })
}
