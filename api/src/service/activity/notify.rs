//! Tells people about a share. The share is stored in the system group and inboxes are stored in
//! datasource groups, so this takes two writes. If the node dies between them, nobody is notified.
//! Its members still find it among their workspaces.

use std::collections::BTreeSet;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_metadata::state::limits::USERS_NAMED_MAX;
use skep_metadata::state::people::label_of;
use skep_metadata::state::rights;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::people_command::What;
use skep_metadata::wire::meta::v1::{
    NoticeKind, NoticeRecord, PutNotices, UserRecord, WorkspaceRecord,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use crate::limits;
use crate::service::jobs::worker::cluster_context;
use crate::service::mail::{Mail, language_for, may_mail};
use crate::service::{Service, id_bytes};

impl Service {
    /// Notifies the users of `roles`, except the actor. A failure is only logged.
    pub(in crate::service) async fn notify(
        &self,
        actor: RecordId,
        kind: NoticeKind,
        share: &WorkspaceRecord,
        roles: &[RecordId],
    ) {
        if let Err(failure) = self.try_notify(actor, kind, share, roles).await {
            tracing::info!(%failure, "not everybody was told about a share");
        }
    }

    async fn try_notify(
        &self,
        actor: RecordId,
        kind: NoticeKind,
        share: &WorkspaceRecord,
        roles: &[RecordId],
    ) -> Result<(), Failure> {
        let Some(root) = share.roots.first() else { return Ok(()) };
        let context = cluster_context("notify");
        let view = self.metadata().system(context.deadline()).await?;
        let (state, record, roles) = (view.clone(), share.clone(), roles.to_vec());
        let mut users =
            crate::request::account::run_blocking(move || recipients(&state, &record, &roles))
                .await?;
        users.retain(|user| user.id.as_ref() != actor.0);
        let notice = NoticeRecord {
            kind: kind.into(),
            actor: id_bytes(actor.0),
            workspace: share.id.clone(),
            ..NoticeRecord::default()
        };
        for some in users.chunks(USERS_NAMED_MAX) {
            let users = some.iter().map(|user| user.id.clone()).collect();
            let put = PutNotices { notice: Some(notice.clone()), users };
            self.propose_upkeep(DatasourceId(root.datasource), What::PutNotices(put)).await?;
        }
        if kind == NoticeKind::Shared
            && users.len() <= limits::SHARE_MAILS
            && let Some(sender) = view.user(actor)?
        {
            users.retain(|user| may_mail(&sender, user));
            let mails = users.into_iter().map(|user| mail(self, &sender, share, user)).collect();
            self.queue_mails(Some(actor), mails, &context.continued()).await?;
        }
        Ok(())
    }
}

/// Returns the enabled users of these roles who own the share or are its members.
fn recipients(
    view: &SystemView,
    share: &WorkspaceRecord,
    roles: &[RecordId],
) -> Result<Vec<UserRecord>, Failure> {
    let mut ids = BTreeSet::new();
    for role in roles {
        ids.extend(view.users_with_role(*role, limits::SHARE_NOTICES - ids.len())?);
    }
    let mut users = Vec::new();
    for id in ids {
        if let Some(user) = view.user(id)?.filter(|user| !user.disabled)
            && (user.id == share.owner || rights::member_rights(view, &user, share)? != 0)
        {
            users.push(user);
        }
    }
    Ok(users)
}

fn mail(service: &Service, sender: &UserRecord, cell: &WorkspaceRecord, to: UserRecord) -> Mail {
    const ESCAPED: &percent_encoding::AsciiSet = &NON_ALPHANUMERIC.remove(b'-');
    let language = language_for(service, [&to, sender]);
    let subject = language.fill("{0} added you to {1}", &[&label_of(sender), &cell.label]);
    let text = language.fill("{0}. You find its files here:", &[&subject]);
    let path = format!("/f/{}", utf8_percent_encode(&cell.slug, ESCAPED));
    Mail { to: to.email, subject, text, path }
}
