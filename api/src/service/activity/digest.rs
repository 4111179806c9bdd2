//! Mails people the notices that they have not read in their inbox: watches, mentions and others.
//!
//! Invariants: a mail lists only what its reader may see at the time of writing. A mail is queued
//! before its notices are marked as mailed, so a crash can duplicate a mail but never lose one.

use skep_metadata::wire::meta::v1::{
    InboxQuery, MarkMailed, PeopleAnswer, people_command, people_query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use super::shown;
use crate::app::App;
use crate::limits;
use crate::service::cluster::led_groups::led_datasources;
use crate::service::id_bytes;
use crate::service::jobs::worker::cluster_context;
use crate::service::mail::{Mail, language_for};
use crate::service::people::attributes::NOTICE_MAILS;
use crate::service::people::identity::record_id;

/// Queues the mails that are due in the datasources which this node leads.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn queue_due(app: &App) -> Result<(), Failure> {
    let service = app.service();
    if service.metadata().system_stale().mail_settings()?.is_none() {
        return Ok(());
    }
    for datasource in led_datasources(service).await {
        let due = people_query::What::MailsDueAt(service.now_micros());
        for user in service.query_people(datasource, due).await?.ids {
            queue_for(app, datasource, record_id(&user)).await?;
        }
    }
    Ok(())
}

async fn queue_for(app: &App, datasource: DatasourceId, user: RecordId) -> Result<(), Failure> {
    let service = app.service();
    let unread = InboxQuery { user: id_bytes(user.0), after: 0, unread_only: true };
    let mut inbox = service.query_people(datasource, people_query::What::Inbox(unread)).await?;
    let counters = inbox.participant.unwrap_or_default();
    let oldest = service.now_micros().saturating_sub(limits::NOTICE_MAIL_AGE_MICROS);
    inbox
        .notices
        .retain(|row| row.is_mailed() && row.number > counters.mailed && row.stamp > oldest);
    if let Some(mail) = compose(app, user, (datasource, inbox)).await? {
        service.queue_mails(None, vec![mail], &cluster_context("mail-notices")).await?;
    }
    let mark = MarkMailed { user: id_bytes(user.0), until: counters.notices };
    service.propose_upkeep(datasource, people_command::What::MarkMailed(mark)).await.map(drop)
}

/// Returns `None` if the user wants no mail, or may see none of the notices.
async fn compose(
    app: &App,
    user: RecordId,
    inbox: (DatasourceId, PeopleAnswer),
) -> Result<Option<Mail>, Failure> {
    let Some((reader, account)) = app.absent_caller(user, "mail-notices").await? else {
        return Ok(None);
    };
    if account.email.is_empty() || account.attributes.contains_key(NOTICE_MAILS) {
        return Ok(None);
    }
    let items = shown::newest(&reader, &vec![inbox], limits::NOTICES_PER_MAIL + 1).await?;
    let language = language_for(app.service(), [&account]);
    let summaries: Vec<String> = items.iter().map(|item| item.summary_in(language)).collect();
    let mut lines: Vec<&str> = summaries.iter().map(String::as_str).collect();
    if let Some(last) = lines.get_mut(limits::NOTICES_PER_MAIL) {
        *last = language.text("and more");
    }
    lines.dedup();
    // An unconfirmed address may belong to the user's owner, who must not learn any names.
    if account.email_unconfirmed && !lines.is_empty() {
        lines = vec![language.text("There is news in your cells")];
    }
    let subject = match lines.as_slice() {
        [] => return Ok(None),
        [only] => (*only).to_owned(),
        [newest, ..] => language.fill("{0}, and more", &[newest]),
    };
    let lead = language.text("You find these in your notifications:");
    let text = format!("- {}\n\n{lead}", lines.join("\n- "));
    Ok(Some(Mail { to: account.email, subject, text, path: "/".to_owned() }))
}
