//! Tells the author and the administrators about a mass change, in their inboxes and by mail.
//!
//! Invariant: neither names a file or a workspace, so they need no check of rights on files.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    CredentialKind, InboxQuery, NoticeRecord, PutNotices, UserRecord, people_command, people_query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;

use crate::limits;
use crate::request::account::run_blocking;
use crate::service::Service;
use crate::service::activity::concerned::administrators_group;
use crate::service::jobs::worker::cluster_context;
use crate::service::language::Language;
use crate::service::mail::{Mail, language_for, sender_name};
use crate::service::paths::instant;
use crate::service::people::attributes::{MUTED_TOKENS, NOTICE_MAILS};
use crate::service::people::identity::record_id;

/// Tells those who have not been told lately. Returns the stamp before which no further notice is
/// needed. `changed` is a group in which the author has changed files, and so has an inbox.
pub(super) async fn tell(
    service: &Service,
    changed: DatasourceId,
    notice: &NoticeRecord,
) -> Result<u64, Failure> {
    let view = service.metadata().system(cluster_context("mass-change").deadline()).await?;
    let author = view.user(record_id(&notice.actor))?;
    if author.as_ref().is_some_and(|author| is_muted(author, notice)) {
        return Ok(service.now_micros());
    }
    let common = administrators_group(&view)?.unwrap_or(changed);
    let token = token_label(&view, notice)?;
    let administrators = run_blocking(move || administrators(&view)).await?;
    // The last inbox shows whether this or another node has finished telling everybody.
    if let Some(last) = administrators.last()
        && let Some(until) = quiet_until(service, common, last, notice).await?
    {
        return Ok(until);
    }
    let mut readers =
        Vec::from_iter(author.clone().filter(|author| !author.admin && !author.disabled));
    readers.extend(administrators);
    for reader in readers {
        let group = if reader.admin { common } else { changed };
        if quiet_until(service, group, &reader, notice).await?.is_some() {
            continue;
        }
        let language = language_for(service, [&reader]);
        let put = PutNotices { notice: Some(notice.clone()), users: vec![reader.id] };
        service.propose_upkeep(group, people_command::What::PutNotices(put)).await?;
        if reader.email_unconfirmed || reader.attributes.contains_key(NOTICE_MAILS) {
            continue;
        }
        let mail = mail_about(language, author.as_ref(), token.as_deref(), notice);
        let mails = vec![Mail { to: reader.email, ..mail }];
        let context = cluster_context("mass-change");
        if let Err(failure) = service.queue_mails(None, mails, &context).await {
            tracing::info!(%failure, "a mass change was announced in an inbox, but not by mail");
        }
    }
    Ok(service.now_micros() + limits::LOSS_QUIET_MICROS)
}

/// Returns the page's address for the preview of the undo, and of the second one that mends the
/// author's own files. `login` is empty for a link.
pub(in crate::service::activity) fn preview_path(login: &str, notice: &NoticeRecord) -> String {
    let author = match login {
        "" => format!("link={}", record_id(&notice.actor)),
        _ => format!("by={}", utf8_percent_encode(login, NON_ALPHANUMERIC)),
    };
    // A program may have begun with renames, or in a datasource that another node counts. In a
    // browser, the changes just before were probably meant.
    let since = match notice.credential.unwrap_or_default().kind() {
        CredentialKind::Session => notice.began_at,
        _ => notice.began_at.saturating_sub(limits::LOSS_WINDOW_MICROS),
    };
    let credential = notice.credential.as_ref().map(ToString::to_string).unwrap_or_default();
    let since = instant::show(since);
    format!("/activity/undo?{author}&credential={credential}&since={since}&mend=1")
}

fn is_muted(author: &UserRecord, notice: &NoticeRecord) -> bool {
    let credential = notice.credential.unwrap_or_default();
    let muted = author.attributes.get(MUTED_TOKENS).map_or("", String::as_str);
    credential.kind() == CredentialKind::Token
        && muted.split_whitespace().any(|id| id.parse().ok() == Some(credential.id()))
}

/// Returns the end of the pause that follows an earlier notice in this inbox, unless it is over.
async fn quiet_until(
    service: &Service,
    group: DatasourceId,
    reader: &UserRecord,
    notice: &NoticeRecord,
) -> Result<Option<u64>, Failure> {
    let all = InboxQuery { user: reader.id.clone(), ..InboxQuery::default() };
    let inbox = service.query_people(group, people_query::What::Inbox(all)).await?;
    let newest = inbox.notices.iter().find(|row| {
        row.kind == notice.kind && row.actor == notice.actor && row.credential == notice.credential
    });
    let until = newest.map(|row| row.stamp + limits::LOSS_QUIET_MICROS);
    Ok(until.filter(|until| *until > service.now_micros()))
}

pub(in crate::service::activity) fn administrators(
    view: &SystemView,
) -> Result<Vec<UserRecord>, Failure> {
    let mut found = Vec::new();
    let mut after = String::new();
    loop {
        let page = view.users(&after, limits::USERS_LISTED)?;
        let Some(last) = page.last() else { return Ok(found) };
        after.clone_from(&last.login);
        found.extend(page.into_iter().filter(|user| user.admin && !user.disabled));
    }
}

/// Returns the label of the token that made the changes, if it has one.
fn token_label(view: &SystemView, notice: &NoticeRecord) -> Result<Option<String>, Failure> {
    let used = notice.credential.unwrap_or_default().id();
    let tokens = view.tokens_of(record_id(&notice.actor))?;
    let token = tokens.iter().find(|token| record_id(&token.id) == used && !token.label.is_empty());
    Ok(token.map(|token| format!("{:?}", token.label)))
}

fn mail_about(
    language: Language,
    author: Option<&UserRecord>,
    token: Option<&str>,
    notice: &NoticeRecord,
) -> Mail {
    let name = author.map_or_else(|| language.text("A visitor of a link").to_owned(), sender_name);
    let subject = language.fill("{0} deleted or overwrote many files", &[&name]);
    let deed = token.map_or_else(
        || subject.clone(),
        |it| language.fill("{0} deleted or overwrote many files with the token {1}", &[&name, &it]),
    );
    let advice = language.text(
        "If this was a mistake, you can undo it and keep everybody else's work. This link only \
         shows a preview:",
    );
    let text = format!("{}\n\n{advice}", language.fill("{0}. Nothing was blocked.", &[&deed]));
    let path = preview_path(author.map_or("", |author| author.login.as_str()), notice);
    Mail { to: String::new(), subject, text, path }
}
