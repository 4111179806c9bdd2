//! The report of all links, cells and public buckets, for administrators and auditors.
//!
//! Invariants:
//! - It contains nothing that opens a share: no address of a link or of one of its recipients.
//! - A share that exists throughout is on exactly one page, whatever else changes.

mod csv;
mod items;
mod selection;

use std::fmt;
use std::str::FromStr;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use skep_metadata::keys::Descending;
use skep_metadata::wire::meta::v1::WorkspaceScope;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use self::selection::Selection;
use super::bad;
use crate::app::Caller;
use crate::auth::duties::oversee;
use crate::limits;
use crate::request::account::run_blocking;
use crate::service::audit::export;

/// The conditions that a share must all meet.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ShareFilter {
    /// Selects links or cells. Public buckets count as links.
    pub(crate) scope: Option<WorkspaceScope>,
    pub(crate) owner: Option<RecordId>,
    /// Selects the links that have no password.
    pub(crate) without_password: bool,
    pub(crate) without_end: bool,
    /// Selects the cells that an external user can be in.
    pub(crate) with_externals: bool,
}

/// A kind of share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShareKind {
    Link,
    Cell,
    Bucket,
}

/// One row of the report. Times are stamps.
#[derive(Debug)]
pub(crate) struct ShareRow {
    pub(crate) id: RecordId,
    pub(crate) kind: ShareKind,
    pub(crate) label: String,
    /// The login of the owner, or empty if that account is gone.
    pub(crate) owner: String,
    pub(crate) owner_name: String,
    pub(crate) paths: Vec<String>,
    /// The rights that the share offers to anybody but its owner, as bits.
    pub(crate) rights: u32,
    pub(crate) has_password: bool,
    /// The logins of a cell's people, and the names of its groups and teams.
    pub(crate) members: Vec<String>,
    /// The logins of its external users, also of those in its groups and teams.
    pub(crate) externals: Vec<String>,
    pub(crate) created_at: u64,
    /// The end, or 0 if there is none.
    pub(crate) ends_at: u64,
    /// True if the end has passed, or all items were deleted.
    pub(crate) has_ended: bool,
}

/// A position in the report, which has the newest share first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ReportCursor((Descending, RecordId));

impl ReportCursor {
    const START: Self = Self((Descending(u64::MAX), RecordId([0; 16])));
}

impl fmt::Display for ReportCursor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Descending(created_at), id) = self.0;
        write!(f, "{created_at}.{id}")
    }
}

impl FromStr for ReportCursor {
    type Err = Failure;

    fn from_str(text: &str) -> Result<Self, Failure> {
        let parse = || {
            let (created_at, id) = text.split_once('.')?;
            Some(Self((Descending(created_at.parse().ok()?), id.parse().ok()?)))
        };
        let cursor = if text.is_empty() { Some(Self::START) } else { parse() };
        cursor.ok_or_else(|| bad("Cursor: it must come from an earlier answer"))
    }
}

/// Returns up to `count` rows, and the cursor for more. A short page need not be the last.
pub(crate) async fn page(
    caller: &Caller,
    filter: ShareFilter,
    after: ReportCursor,
    count: usize,
) -> Result<(Vec<ShareRow>, Option<ReportCursor>), Failure> {
    // One more share than a page examines shows whether there is another page.
    let selection = select(caller, filter, after, limits::REPORT_SHARES_EXAMINED + 1).await?;
    let (rows, rest) = next_rows(caller, selection, count).await?;
    Ok((rows, rest.cursor()))
}

/// Records the export in the audit log, and then streams all rows as CSV. A failure, or the loss of
/// the duty, aborts the stream.
pub(crate) async fn export(
    caller: Caller,
    filter: ShareFilter,
) -> Result<impl Stream<Item = Result<Bytes, Failure>> + Send, Failure> {
    let proof = oversee(&caller)?;
    export::note(caller.service(), &proof, "export-shares", described(filter), caller.context())
        .await?;
    let selection = select(&caller, filter, ReportCursor::START, usize::MAX).await?;
    let rows = stream::try_unfold((caller, selection), next_csv);
    Ok(stream::iter([Ok(export::csv_head(csv::HEADER))]).chain(rows))
}

type Export = (Caller, Selection);

async fn next_csv((mut caller, mut selection): Export) -> Result<Option<(Bytes, Export)>, Failure> {
    while selection.cursor().is_some() {
        caller = caller.refreshed(&caller.context().continued()).await?;
        let (rows, rest) = next_rows(&caller, selection, limits::SHARES_LISTED).await?;
        selection = rest;
        if !rows.is_empty() {
            let bytes = export::csv_rows(rows.into_iter().map(csv::cells_of))?;
            return Ok(Some((bytes, (caller, selection))));
        }
    }
    Ok(None)
}

async fn select(
    caller: &Caller,
    filter: ShareFilter,
    after: ReportCursor,
    limit: usize,
) -> Result<Selection, Failure> {
    let view = caller.view().clone();
    run_blocking(move || Selection::new(&view, filter, after, limit)).await
}

async fn next_rows(
    caller: &Caller,
    mut selection: Selection,
    count: usize,
) -> Result<(Vec<ShareRow>, Selection), Failure> {
    let proof = oversee(caller)?;
    let reader = caller.clone();
    let take = move || Ok((selection.take(&reader, count)?, selection));
    let (found, rest) = run_blocking(take).await?;
    Ok((items::with_paths(proof, caller, found).await?, rest))
}

/// Describes a filter for the audit log, which adds the name to the owner's id.
fn described(filter: ShareFilter) -> String {
    let owner = filter.owner.map(|owner| format!("of {owner}"));
    let words = [
        Some(match filter.scope {
            None => "shares",
            Some(WorkspaceScope::Link) => "links",
            Some(_) => "cells",
        }),
        owner.as_deref(),
        filter.without_password.then_some("without a password"),
        filter.without_end.then_some("without an end"),
        filter.with_externals.then_some("with external members"),
    ];
    words.into_iter().flatten().collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::{Descending, RecordId, ReportCursor};

    proptest! {
        #[test]
        fn a_cursor_is_read_back_and_other_texts_are_refused(
            created_at in any::<u64>(),
            id in any::<[u8; 16]>(),
            other in "[0-9a-f.é-]{1,30}",
        ) {
            let cursor = ReportCursor((Descending(created_at), RecordId(id)));
            prop_assert_eq!(cursor.to_string().parse::<ReportCursor>().ok(), Some(cursor));
            prop_assert!(other.parse::<ReportCursor>().is_err());
        }
    }
}
