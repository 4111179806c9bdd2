//! `skep user delete`, and the list of the homes that deletions have left behind.

use serde_json::{Value, json};
use skep_cluster::admin_wire::DeleteUserRequest;

use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table::{Column, text};

const HOMES: &str = "/a/skep/ownerless-homes";
const COLUMNS: [Column; 5] = [
    ("id", "/Uuid", text),
    ("workspace", "/Workspace", text),
    ("files", "/Files", text),
    ("folders", "/Folders", text),
    ("size", "/Bytes", |bytes| output::bytes(bytes.as_u64().unwrap_or(0))),
];

/// Describes what the deletion of a user would end.
pub(in crate::cli) fn loss(target: &RestTarget, login: &str) -> Result<String, CliError> {
    let path = format!("/a/user/{}", encoded(login));
    target.get(&path)?;
    target.check_deletion(&path).map_err(|refusal| with_shares(target, login, refusal))?;
    let summary = target.get(&format!("/a/skep/user/{}/summary", encoded(login)));
    let is_empty = |home: &Value| home["Files"] == "0";
    let has_none = summary.is_ok_and(|summary| items(&summary["Folders"]).iter().all(is_empty));
    let files = if has_none { "" } else { ", and leave their personal files without an owner" };
    Ok(format!(
        "deleting user {login} would end their grants, memberships, tokens and keys for \
         S3{files}; `skep user change {login} --disabled true` only locks them out"
    ))
}

/// Adds the user's shares to a refusal, with the commands that take them away.
fn with_shares(target: &RestTarget, login: &str, refusal: CliError) -> CliError {
    if !refusal.is_failed_operation() {
        return refusal;
    }
    let path = format!("/a/skep/user/{}/hand-over?shares=end", encoded(login));
    let preview = target.get(&path).unwrap_or_default();
    let owned = items(&preview["Ended"]).iter().filter(|share| share["Owner"] == login);
    let owned: Vec<_> = owned.map(super::hand_over::named).collect();
    if owned.is_empty() {
        return refusal;
    }
    refusal.with_detail(&format!(
        "{login} owns:\n{}\nrun `skep user hand-over {login} --heir LOGIN`, or `skep user \
         hand-over {login} --end`, and then this command again",
        owned.join("\n")
    ))
}

pub(in crate::cli) fn delete(target: &RestTarget, login: &str) -> Result<(), CliError> {
    // The two reads only serve the report, so the deletion succeeds without them.
    let user = target.get(&format!("/a/user/{}", encoded(login))).unwrap_or_default();
    let id = text(&user["Uuid"]);
    let request = DeleteUserRequest { login: login.to_owned() };
    target
        .node
        .with_admin(async |admin| admin.ask(async |calls| calls.delete_user(request).await).await)
        .map_err(|refusal| with_shares(target, login, refusal))?;
    let mut answer = target.get(&format!("{HOMES}?user={id}")).unwrap_or_else(|_unread| json!({}));
    let rest = match answer.get("Homes").map(items) {
        Some([]) => format!("no personal files remain under their id {id}"),
        Some(_) => format!(
            "their files were kept\nto reach them, run `skep user hand-over {id} --heir LOGIN \
             --yes`"
        ),
        None => "their files were kept\nto find them, run `skep user ownerless-homes`".to_owned(),
    };
    answer["Success"] = Value::Bool(true);
    answer["Uuid"] = Value::String(id);
    target.report(&answer, &format!("deleted user {login}; {rest}"));
    Ok(())
}

pub(in crate::cli) fn list_homes(target: &RestTarget) -> Result<(), CliError> {
    let answer = target.get(HOMES)?;
    target.list(items(&answer["Homes"]), &COLUMNS, "no deleted user has left files behind");
    Ok(())
}
