//! Lists the people, links and credentials whose changes the caller could undo.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{AuthorCount, Credential, CredentialKind, UndoPass, UndoQuery};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::{IntoParams, ToSchema};

use super::selection::{UndoSelection, is_administrator};
use super::workspaces::UndoWorkspaces;
use super::{UndoRequest, limits};
use crate::app::Caller;
use crate::auth::authenticator::credential_of;
use crate::auth::rights::ReadAccount;
use crate::service::paths::instant;
use crate::service::people::identity::record_id;
use crate::service::people::outsiders::Outsiders;
use crate::service::scan_turns::ScanKind;

#[derive(Debug, Deserialize, IntoParams)]
#[serde(rename_all = "PascalCase")]
#[into_params(parameter_in = Query)]
pub(crate) struct UndoAuthorsQuery {
    /// The start of the period: RFC 3339, or Unix time in seconds.
    since: String,
    /// A workspace or folder. Without it, only administrators see other people.
    path: Option<String>,
    /// Lists only the credentials of this login.
    by: Option<String>,
}

/// The authors of a period, with the latest first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UndoAuthors {
    authors: Vec<UndoAuthor>,
    /// False if only the newest changes were read.
    complete: bool,
}

/// A person, one of their credentials, or a link.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct UndoAuthor {
    by: String,
    link: String,
    credential: String,
    /// Person, Link, Password, Token, Session or Undo.
    kind: &'static str,
    /// The label of the token or link, or the user agent of the session.
    label: String,
    /// True if the token or session still exists.
    revocable: bool,
    changes: u32,
    first_at: String,
    last_at: String,
}

type AuthorCounts = BTreeMap<(RecordId, Option<Credential>), AuthorCount>;

pub(crate) async fn list(caller: &Caller, asked: UndoAuthorsQuery) -> Result<UndoAuthors, Failure> {
    let _proof = caller.own::<ReadAccount>()?;
    let (caller, _turn) = caller.in_turn(ScanKind::Search).await?;
    let request = UndoRequest {
        since: asked.since,
        path: asked.path.unwrap_or_default(),
        by: asked.by.unwrap_or_default(),
        ..UndoRequest::default()
    };
    let mut selection = UndoSelection::of_request(&caller, &request).await?;
    let workspaces = UndoWorkspaces::find(caller.view(), caller.who(), &selection)?;
    if request.by.is_empty() && (!request.path.is_empty() || is_administrator(caller.who())) {
        selection.author = None;
    }
    let mut counts = AuthorCounts::new();
    let mut complete = true;
    for datasource in workspaces.datasources() {
        let mut cursor = None;
        for _ in 0..limits::AUTHOR_PAGES {
            let question = UndoQuery {
                cursor,
                limit: limits::PAGE_CHANGES,
                ..selection.query(UndoPass::Authors)
            };
            let context = caller.context().continued();
            let (page, _) =
                workspaces.ask(caller.service(), datasource, question, &context).await?;
            cursor = page.next;
            for row in page.authors {
                add(&mut counts, &caller, row);
            }
            if cursor.is_none() {
                break;
            }
        }
        complete &= cursor.is_none();
    }
    let outsiders = Outsiders::of(caller.view(), caller.who())?;
    let mut rows = Vec::new();
    for ((user, _), row) in counts {
        if !outsiders.include(user)? {
            rows.push(row);
        }
    }
    rows.sort_by_key(|row| Reverse(row.last_at));
    let authors = rows.into_iter().map(|row| describe(caller.view(), row));
    Ok(UndoAuthors { authors: authors.collect::<Result<_, _>>()?, complete })
}

/// Adds a row that the caller can choose. Only its owner and administrators see its credential.
fn add(counts: &mut AuthorCounts, caller: &Caller, mut row: AuthorCount) {
    let user = row.actor.as_ref().map(|actor| record_id(&actor.user)).unwrap_or_default();
    let shows_credential = user == caller.user() || is_administrator(caller.who());
    let can_be_chosen = match row.credential.unwrap_or_default().kind() {
        CredentialKind::Editor => false,
        CredentialKind::Undo => shows_credential,
        _ => user != RecordId::default(),
    };
    if can_be_chosen {
        row.credential = row.credential.filter(|_| shows_credential);
        let sum = counts
            .entry((user, row.credential))
            .or_insert_with(|| AuthorCount { changes: 0, ..row.clone() });
        sum.changes += row.changes;
        sum.first_at = sum.first_at.min(row.first_at);
        sum.last_at = sum.last_at.max(row.last_at);
    }
}

fn describe(view: &SystemView, row: AuthorCount) -> Result<UndoAuthor, Failure> {
    let actor = row.actor.unwrap_or_default();
    let id = record_id(&actor.user);
    let mut author = UndoAuthor {
        credential: row.credential.map(|it| it.to_string()).unwrap_or_default(),
        kind: match row.credential.unwrap_or_default().kind() {
            CredentialKind::Password => "Password",
            CredentialKind::Token => "Token",
            CredentialKind::Session => "Session",
            CredentialKind::Undo => "Undo",
            CredentialKind::Unspecified | CredentialKind::Editor => "Person",
        },
        changes: u32::try_from(row.changes).unwrap_or(u32::MAX),
        first_at: instant::show(row.first_at),
        last_at: instant::show(row.last_at),
        ..UndoAuthor::default()
    };
    if let Some(user) = view.user(id)? {
        author.by = user.login;
        let tokens = view.tokens_of(id)?;
        if let Some(token) = tokens.into_iter().find(|it| Some(credential_of(it)) == row.credential)
        {
            author.revocable = true;
            let is_session = credential_of(&token).kind() == CredentialKind::Session;
            author.label = if is_session { token.user_agent } else { token.label };
        }
    } else if actor.login == id.to_string() {
        author.kind = "Link";
        author.link = actor.login;
        author.label = view.workspace(id)?.unwrap_or_default().label;
    } else {
        // Somebody else may have got the login of a deleted account.
        author.by = if actor.user.is_empty() { actor.login.clone() } else { id.to_string() };
        author.label = actor.login;
    }
    Ok(author)
}
