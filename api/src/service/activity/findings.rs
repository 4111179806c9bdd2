//! Tells the administrators that the virus scanner has blocked a file, which only they can release.
//!
//! Invariant: the notice names no file, so it needs no check of rights on files.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    InboxQuery, NoticeKind, NoticeRecord, PutNotices, people_command, people_query,
};
use skep_ports::error_code::Failure;

use super::concerned::administrators_group;
use super::mass_change::announce::administrators;
use crate::request::account::run_blocking;
use crate::service::Service;

/// An unread notice stands for the findings of this much time after it.
const COVERED_MICROS: u64 = 3_600_000_000;

/// Tells each administrator who is not the author of all these findings, and so knows of them.
///
/// Public: this is the cluster's own background work.
pub(crate) async fn tell_administrators(
    service: &Service,
    authors: &[Bytes],
) -> Result<(), Failure> {
    let view = service.metadata().system_stale();
    let Some(group) = administrators_group(&view)? else { return Ok(()) };
    let notice = NoticeRecord { kind: NoticeKind::Infected.into(), ..NoticeRecord::default() };
    let covers = |row: &NoticeRecord| {
        row.kind == notice.kind
            && row.entry.is_empty()
            && row.stamp + COVERED_MICROS > service.now_micros()
    };
    for reader in run_blocking(move || administrators(&view)).await? {
        if authors.iter().all(|author| *author == reader.id) {
            continue;
        }
        let unread = InboxQuery { user: reader.id.clone(), after: 0, unread_only: true };
        let inbox = service.query_people(group, people_query::What::Inbox(unread)).await?;
        if !inbox.notices.iter().any(covers) {
            let put = PutNotices { notice: Some(notice.clone()), users: vec![reader.id] };
            service.propose_upkeep(group, people_command::What::PutNotices(put)).await?;
        }
    }
    Ok(())
}
