//! Tells a person that the last save of their office editor was refused.
//!
//! Invariant: the notice names the file only as its reader has seen it, so it needs no check of
//! rights on files.

use skep_metadata::level::Level;
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    InboxQuery, NoticeKind, NoticeRecord, PutNotices, TokenRecord, people_command, people_query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;

use super::concerned;
use crate::app::App;
use crate::auth::authenticator::credential_of;
use crate::service::id_bytes;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;

/// Tells the user of an editor's token, unless their inbox already has the same notice.
///
/// Public: it only tells the token's user about their own save.
pub(crate) async fn tell_author(
    app: &App,
    token: &TokenRecord,
    copy: Option<&Place>,
) -> Result<(), Failure> {
    let service = app.service();
    let view = service.metadata().system_stale();
    let mut notice = NoticeRecord {
        kind: NoticeKind::EditConflict.into(),
        actor: token.user.clone(),
        workspace: id_bytes(copy.map(Place::id).unwrap_or_default().0),
        credential: Some(credential_of(token)),
        ..NoticeRecord::default()
    };
    if view.level()? >= Level::SIX {
        // Release 0.4.0 labelled a token with its scope.
        let name = Some(&token.label).filter(|label| !token.scopes.contains(label)).cloned();
        notice.file_name =
            copy.map(|copy| copy.path().below().join("/")).or(name).unwrap_or_default();
    }
    let Some(group) = inbox_group(app, &view, record_id(&token.user)).await? else { return Ok(()) };
    let all = InboxQuery { user: token.user.clone(), after: 0, unread_only: false };
    let inbox = service.query_people(group, people_query::What::Inbox(all)).await?;
    if !inbox.notices.into_iter().any(|row| NoticeRecord { stamp: 0, number: 0, ..row } == notice) {
        let put = PutNotices { notice: Some(notice), users: vec![token.user.clone()] };
        service.propose_upkeep(group, people_command::What::PutNotices(put)).await?;
    }
    Ok(())
}

/// Returns true for a notice of [`tell_author`].
pub(super) fn is_reported_by(notice: &NoticeRecord) -> bool {
    notice.kind() == NoticeKind::EditConflict && notice.entry.is_empty()
}

/// Returns a group in which the user looks for notices. That of their home is best, because they
/// may just be losing other workspaces. A suspended user looks there once they are back.
async fn inbox_group(
    app: &App,
    view: &SystemView,
    user: RecordId,
) -> Result<Option<DatasourceId>, Failure> {
    let reader = app.absent_caller(user, "refused-save").await?;
    let read = reader.map(|(reader, _)| concerned::groups_of(&reader)).transpose()?;
    for workspace in view.workspaces_in(WorkspaceClass::Homes)? {
        for root in workspace.roots.iter().filter(|root| root.folder_per_user) {
            let group = view.part_of_home(root, user)?;
            if read.as_ref().is_none_or(|read| read.contains(&group)) {
                return Ok(Some(group));
            }
        }
    }
    Ok(read.and_then(|read| read.first().copied()).or(concerned::administrators_group(view)?))
}
