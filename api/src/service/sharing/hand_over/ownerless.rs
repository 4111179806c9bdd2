//! Hands over the homes of a deleted user, who can have no shares.
//!
//! No record can name the heir, so requests for two heirs may race. Invariant: a request succeeds
//! only if its heir has the folder afterwards.

use skep_metadata::state::people::is_internal;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    HandOver, StatQuery, UserRecord, WorkspaceRoot, answer, query,
};
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::fates::{Judged, strayed_of_heir};
use super::{
    NO_HEIR, ask, bad, check_heir_has_homes, close_heir_strayed, folder_name, home_of, home_path,
    locks, move_home, refuse_frozen_homes, roots_of_homes,
};
use crate::app::Caller;
use crate::service::id_bytes;
use crate::service::people::identity::by_login;

/// Returns the id that `name` stands for, unless it is the login or id of an existing user.
///
/// Public: it only interprets a view that the caller already has.
pub(crate) fn deleted_user(view: &SystemView, name: &str) -> Result<Option<RecordId>, Failure> {
    let Ok(id) = name.parse::<RecordId>() else { return Ok(None) };
    Ok((view.user(id)?.is_none() && view.user_by_login(name)?.is_none()).then_some(id))
}

/// Moves the homes into those of `heir`. Returns the heir's own shares that had to end.
pub(crate) async fn run(caller: &Caller, id: RecordId, heir: &str) -> Result<Vec<Judged>, Failure> {
    let [user, heir] = checked_people(caller, id, heir).await?;
    let step = HandOver { user: user.id.clone(), heir: heir.id.clone(), ..HandOver::default() };
    let mut ended = Vec::new();
    let mut has_inherited = false;
    let targets = roots_of_homes(caller.view(), &heir)?;
    for (from, to) in roots_of_homes(caller.view(), &user)?.into_iter().zip(targets) {
        if home_of(caller.service(), &from, &user.id).await?.is_some() {
            ended.extend(close_heir_strayed(caller, &from, &step).await?);
            move_home(caller, [&from, &to], &user.login, &step).await?;
        }
        has_inherited |= has_folder(caller, &to, &heir, folder_name(&user.login)).await?;
    }
    if !has_inherited {
        return Err(no_home(id));
    }
    Ok(ended)
}

/// Returns what [`run`] would, or why it would be refused. It changes nothing.
pub(crate) async fn preview(
    caller: &Caller,
    id: RecordId,
    heir: &str,
) -> Result<Vec<Judged>, Failure> {
    let [user, heir] = checked_people(caller, id, heir).await?;
    let mut ended = Vec::new();
    let mut is_found = false;
    for from in roots_of_homes(caller.view(), &user)? {
        is_found |= home_of(caller.service(), &from, &user.id).await?.is_some();
        locks::abandoned(caller, &from, &user.id).await?;
        let people = [&user.id, &heir.id];
        ended.extend(strayed_of_heir(caller.service(), caller.view(), &from, people).await?);
    }
    for to in roots_of_homes(caller.view(), &heir)? {
        is_found |= has_folder(caller, &to, &heir, folder_name(&user.login)).await?;
    }
    if is_found { Ok(ended) } else { Err(no_home(id)) }
}

/// Returns a stand-in for the deleted user, and the heir. Refuses an unsuitable heir.
async fn checked_people(
    caller: &Caller,
    id: RecordId,
    heir: &str,
) -> Result<[UserRecord; 2], Failure> {
    let _is_administrator = caller.administer()?;
    let user = UserRecord { id: id_bytes(id.0), login: id.to_string(), ..UserRecord::default() };
    let heir = by_login(caller.view(), heir)?;
    if heir.disabled || !is_internal(&heir) {
        return Err(bad(NO_HEIR));
    }
    refuse_frozen_homes(caller)?;
    check_heir_has_homes(caller, &user, &heir).await?;
    Ok([user, heir])
}

fn no_home(id: RecordId) -> Failure {
    let why = format!("no home has the id {id}; it may have been handed over already");
    Failure::new(ErrorCode::NotFound, why)
}

async fn has_folder(
    caller: &Caller,
    homes: &WorkspaceRoot,
    heir: &UserRecord,
    name: String,
) -> Result<bool, Failure> {
    let mut path = home_path(homes, &heir.id);
    path.names.push(name);
    let stat = query::What::Stat(StatQuery { path: Some(path), ..StatQuery::default() });
    Ok(matches!(ask(caller.service(), homes, stat).await?, Some(answer::What::Entry(_))))
}
