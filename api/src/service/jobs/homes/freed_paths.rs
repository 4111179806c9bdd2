//! Keeps a home in its part while one of its paths may still pass on restrictions. The history that
//! says so does not move.
//!
//! Invariant: nothing restricted has left its path in the hour before a home changes its part.

use bytes::Bytes;
use skep_metadata::state::limits::INHERITANCE_SECONDS;
use skep_metadata::state::{lineage, rights};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    ChangeRecord, ChangesPage, ChangesQuery, ContainedQuery, EntryKind, answer, query,
};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits;
use crate::service::jobs::transfer::duplicates::by_id;
use crate::service::jobs::unrestricted::Unrestricted;
use crate::service::{Service, required};

/// The last hour of a home's changes.
pub(in crate::service::jobs) struct FreedPaths<'a> {
    part: Unrestricted<'a>,
    home: Bytes,
    since: u64,
    /// The question for the changes that no check has read yet.
    unread: Option<ChangesQuery>,
}

impl<'a> FreedPaths<'a> {
    pub(in crate::service::jobs) fn of(
        service: &'a Service,
        part: DatasourceId,
        home: Bytes,
    ) -> Self {
        let since = service.now_micros().saturating_sub(INHERITANCE_SECONDS * 1_000_000);
        Self { part: Unrestricted::new(service, part), home, since, unread: None }
    }

    /// Fails if something restricted has left its path. A further call reads only later changes.
    pub(in crate::service::jobs) async fn check(
        &mut self,
        view: &SystemView,
    ) -> Result<(), Failure> {
        let all = rights::restrictions(view)?;
        // The feed does not tell which notes an entry had.
        let restricts_notes = !all.namespaces.is_empty();
        let restricted = self.within(&self.home, all.entries).await?;
        if restricted.is_empty() && !restricts_notes {
            return Ok(());
        }
        let mut question = match self.unread.take() {
            Some(question) => question,
            None => self.first_question().await?,
        };
        loop {
            let page = self.changes(question.clone()).await?;
            for left in page.changes.iter().filter(|it| it.from_inside) {
                let Some(change) = &left.change else { continue };
                if restricts_notes || self.is_restricted(change, &restricted).await? {
                    let why = "a file or folder that may be restricted was moved or deleted there \
                               within the last hour, and its path must pass that on; try later";
                    return Err(Failure::new(ErrorCode::Conflict, why));
                }
            }
            question.after_index = page.last_index;
            question.after_sub = page.last_sub;
            if !page.more && !page.too_old {
                self.unread = Some(question);
                return Ok(());
            }
        }
    }

    async fn is_restricted(&self, left: &ChangeRecord, named: &[Bytes]) -> Result<bool, Failure> {
        Ok(named.iter().any(|entry| lineage::are_related(entry, &left.entry))
            || left.entry_kind() == EntryKind::Folder
                && !self.within(&left.entry, named.to_vec()).await?.is_empty())
    }

    /// Returns those of `entries` that are or were below a folder.
    async fn within(&self, folder: &Bytes, entries: Vec<Bytes>) -> Result<Vec<Bytes>, Failure> {
        if entries.is_empty() {
            return Ok(entries);
        }
        let question = ContainedQuery { folder: folder.clone(), entries };
        match self.part.ask(query::What::Contained(question)).await? {
            Some(answer::What::Contained(found)) => Ok(found.entries),
            _ => required(None, "contained entries"),
        }
    }

    /// Finds the start of the hour in the part's feed, by bisection.
    async fn first_question(&self) -> Result<ChangesQuery, Failure> {
        let after = |index| ChangesQuery {
            after_index: index,
            after_sub: u32::MAX,
            limit: 1,
            within: None,
        };
        let mut low = 0;
        let mut high = self.changes(after(0)).await?.end_index;
        while low < high {
            let middle = low.midpoint(high);
            let page = self.changes(after(middle)).await?;
            let next = page.changes.first().and_then(|it| it.change.as_ref());
            if page.too_old || next.is_some_and(|change| change.stamp < self.since) {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        let within = Some(by_id(&self.home));
        Ok(ChangesQuery { limit: limits::PAGE_ENTRIES, within, ..after(low) })
    }

    async fn changes(&self, question: ChangesQuery) -> Result<ChangesPage, Failure> {
        match self.part.ask(query::What::Changes(question)).await? {
            Some(answer::What::Changes(page)) => Ok(page),
            _ => required(None, "changes"),
        }
    }
}
