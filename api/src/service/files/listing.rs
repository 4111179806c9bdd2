//! Lists a folder page by page. The reader keeps its proof and renews it periodically.
//!
//! Invariant: all pages have the members of one folder at one instant, so an entry that is renamed
//! meanwhile appears exactly once.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    Entry, EntryKind, EntryPage, EntryPath, ListQuery, answer, query,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::tree::absent_or_fault;
use crate::auth::rights::{Authorized, ReadTree, Subject};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::audit::reads::AuditedRead;
use crate::service::collected_size::CollectedSize;
use crate::service::files::page_hints::{PageHint, PageKey};
use crate::service::paths::place::Place;
use crate::service::{Service, required};

/// The options for listing a folder.
#[derive(Clone, Copy, Debug, Default)]
pub struct ListRequest {
    /// The number of members to skip.
    pub skip: u32,
    /// The maximum number of members, or `None` for all.
    pub limit: Option<u32>,
    /// The kind of member to list, or `None` for both files and folders.
    pub kind: Option<EntryKind>,
    /// Includes the entries' notes.
    pub with_meta: bool,
    /// Counts all matching members.
    pub count_total: bool,
}

/// An open folder listing. Pages are fetched on demand, so a large folder takes little memory.
#[derive(Debug)]
pub struct FolderReader {
    service: Service,
    proof: Authorized<ReadTree, Place>,
    request: ListRequest,
    context: RequestContext,
    /// The folder itself.
    pub folder: Entry,
    /// The number of matching members, if a count was requested.
    pub total: u64,
    page: Option<Vec<Entry>>,
    /// The charge for the latest page, if pages are charged.
    charge: Option<CollectedSize>,
    after: String,
    left: Option<u32>,
    more: bool,
    /// The stamp of the first page, or 0 if later pages are not tied to it.
    members_at: u64,
}

impl Service {
    /// Returns true if the later pages of a read can take their members from the first page's
    /// stamp.
    pub(super) fn can_pin_members(&self, place: &Place) -> bool {
        place.instant() == 0 && !place.spans_parts()
    }

    /// Opens a folder and reads its first page. Creates the user's home folder on first use.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`], [`ErrorCode::NotAFolder`], [`ErrorCode::Unavailable`].
    pub async fn open_folder(
        &self,
        proof: Authorized<ReadTree, Place>,
        request: ListRequest,
        context: &RequestContext,
    ) -> Result<FolderReader, Failure> {
        self.open_folder_after(proof, request, None, context).await
    }

    /// Like [`Self::open_folder`], but begins after a name, which need not exist. If there is one,
    /// the request's `skip` and `count_total` do not apply.
    pub(crate) async fn open_folder_after(
        &self,
        proof: Authorized<ReadTree, Place>,
        request: ListRequest,
        after: Option<String>,
        context: &RequestContext,
    ) -> Result<FolderReader, Failure> {
        let mut reader = FolderReader {
            service: self.clone(),
            proof: proof.browsing(),
            request,
            context: context.clone(),
            folder: Entry::default(),
            total: 0,
            page: None,
            charge: None,
            after: String::new(),
            left: request.limit,
            more: true,
            members_at: 0,
        };
        let first = match after {
            Some(name) => {
                reader.after = name;
                reader.query_page(0, false).await?
            }
            None => reader.first().await?,
        };
        reader.folder = required(first.folder, "folder")?;
        self.audit_read(&reader.proof, &reader.folder, AuditedRead::List, context);
        reader.page = Some(first.entries);
        Ok(reader)
    }
}

/// Public: a reader holds the proof with which its folder was opened.
impl FolderReader {
    /// The place of the folder.
    #[must_use]
    pub(crate) fn place(&self) -> &Place {
        self.proof.subject()
    }

    /// Counts each page against the user's memory budget until the next one is read. Use this if
    /// the client controls how fast pages are read.
    pub(crate) fn charged(mut self) -> Result<Self, Failure> {
        self.charge = Some(self.charge_for(self.page.as_deref().unwrap_or_default())?);
        Ok(self)
    }

    fn charge_for(&self, page: &[Entry]) -> Result<CollectedSize, Failure> {
        let mut size = self.service.collected_size().for_listing();
        size.add_entry(&self.folder, &[])?;
        page.iter().try_for_each(|entry| size.add_entry(entry, &[]))?;
        Ok(size)
    }

    /// Returns true if the members are read with their notes.
    pub(crate) fn has_notes(&self) -> bool {
        self.request.with_meta
    }

    /// Returns true if members follow those that have been read, also beyond the request's limit.
    pub(crate) fn has_more(&self) -> bool {
        self.more
    }

    /// Returns the next members in byte order of their names, or `None` at the end.
    pub(crate) async fn next_page(&mut self) -> Result<Option<Vec<Entry>>, Failure> {
        if let Some(page) = self.page.take() {
            return Ok(Some(page));
        }
        if !self.more || self.left == Some(0) {
            return Ok(None);
        }
        self.context = self.context.continued();
        self.service.renew_if_due(&mut self.proof, &self.context).await?;
        let page = self.query_page(0, false).await?;
        self.remember(&page);
        if self.charge.take().is_some() {
            self.charge = Some(self.charge_for(&page.entries)?);
        }
        Ok(Some(page.entries))
    }

    /// Reads the first page. Starts from the nearest valid hint (a cached page boundary) at or
    /// before the offset, or else skips members from the start of the folder.
    async fn first(&mut self) -> Result<EntryPage, Failure> {
        let request = self.request;
        if !self.sees_everything() {
            return self.first_without_hints().await;
        }
        let key = PageKey::of(self.place(), self.kind(), request.skip.into());
        let is_past = self.place().instant() != 0;
        let service = self.service.clone();
        let hints = service.page_hints();
        let hint = hints.nearest(&key);
        // The member count at a past instant cannot change, so a cached count can be reused.
        let total = hint
            .as_ref()
            .filter(|(_, hint)| is_past && hint.is_final())
            .map(|(_, hint)| hint.total);
        let total = total.or_else(|| {
            hints.get(&PageKey::of(self.place(), self.kind(), 0)).map(|hint| hint.total)
        });
        let mut page = None;
        if let Some((offset, hint)) = hint.filter(|(offset, _)| *offset > 0) {
            self.after.clone_from(&hint.after);
            let between = u64::from(request.skip).saturating_sub(offset);
            let found = self
                .query_page(
                    u32::try_from(between).unwrap_or(u32::MAX),
                    request.count_total && total.is_none(),
                )
                .await?;
            if hint.holds_for(&found) {
                page = Some((offset, found));
            } else {
                hints.forget(&key);
                (self.left, self.more) = (request.limit, true);
                self.after.clear();
            }
        }
        let (first, page) = match page {
            Some(found) => found,
            None => {
                (0, self.query_page(request.skip, request.count_total && total.is_none()).await?)
            }
        };
        if !self.sees_everything() {
            // The rights were narrowed during the query.
            return self.first_without_hints().await;
        }
        self.total = total.unwrap_or(page.total);
        if request.count_total && self.is_settled(&page) {
            let is_counted = is_past && page.as_now == 0;
            if is_counted {
                let counted = PageHint::counted(&page, self.total);
                hints.put(PageKey::of(self.place(), self.kind(), 0), counted);
            }
            for (offset, marked) in
                PageHint::marked(&page, if is_counted { 0 } else { first }, self.total)
            {
                hints.put(PageKey::of(self.place(), self.kind(), offset), marked);
            }
        }
        self.remember(&page);
        Ok(page)
    }

    async fn first_without_hints(&mut self) -> Result<EntryPage, Failure> {
        self.left = self.request.limit;
        self.after.clear();
        let page = self.query_page(self.request.skip, self.request.count_total).await?;
        self.total = page.total;
        Ok(page)
    }

    /// Returns true if no member is hidden from the caller, so that offsets and counts match the
    /// stored folder. Only then do hints apply.
    fn sees_everything(&self) -> bool {
        self.proof.reach().is_none() && !self.place().is_top_level() && !self.place().spans_parts()
    }

    /// Caches where this request ended, so that the next request can start there.
    fn remember(&self, page: &EntryPage) {
        let is_end =
            self.left == Some(0) && page.more && self.request.count_total && self.is_settled(page);
        let Some(limit) = self.request.limit.filter(|_| is_end && self.sees_everything()) else {
            return;
        };
        if let Some(next) = PageHint::after(page, self.total) {
            let offset = u64::from(self.request.skip) + u64::from(limit);
            self.service.page_hints().put(PageKey::of(self.place(), self.kind(), offset), next);
        }
    }

    /// Returns true if hints may be cached from this page. A page from a past instant qualifies
    /// only once no new command can be stamped at or before that instant. A page of the present is
    /// always safe, because its hints record the folder state they are valid for.
    fn is_settled(&self, page: &EntryPage) -> bool {
        let at = self.place().instant();
        at == 0
            || page.as_now != 0
            || page.settled
            || at.saturating_add(limits::SETTLED_MICROS) < self.service.now_micros()
    }

    fn kind(&self) -> i32 {
        self.request.kind.unwrap_or(EntryKind::Unspecified).into()
    }

    /// Reads all remaining members. Fails if there are more than `most`.
    pub(crate) async fn rest(
        &mut self,
        most: usize,
        size: &mut CollectedSize,
    ) -> Result<Vec<Entry>, Failure> {
        let mut all = Vec::new();
        while let Some(page) = self.next_page().await? {
            if all.len() + page.len() > most {
                let why = format!(
                    "{}: the folder has more than {most} members; request it in pages sorted by \
                     name",
                    self.place().path()
                );
                return Err(Failure::new(ErrorCode::TooLarge, why));
            }
            self.measure(&page, size)?;
            all.extend(page);
        }
        Ok(all)
    }

    /// Adds the folder and the page that this reader holds to `size`.
    pub(crate) fn measure_buffered(&self, size: &mut CollectedSize) -> Result<(), Failure> {
        size.add(size_of::<Self>() + self.place().workspace().memory_bytes())?;
        size.add_entry(&self.folder, self.place().path().names())?;
        self.measure(self.page.as_deref().unwrap_or_default(), size)
    }

    fn measure(&self, page: &[Entry], size: &mut CollectedSize) -> Result<(), Failure> {
        page.iter().try_for_each(|entry| size.add_entry(entry, self.place().path().names()))
    }

    async fn query_page(&mut self, skip: u32, count_total: bool) -> Result<EntryPage, Failure> {
        let limit = self.left.unwrap_or(limits::PAGE_ENTRIES).min(limits::PAGE_ENTRIES);
        let is_first = self.folder.entry.is_empty();
        let members_at = if is_first { 0 } else { self.members_at };
        let by_id = EntryPath::new(self.folder.entry.clone(), Vec::new());
        let question = ListQuery {
            path: Some(if members_at == 0 { self.place().entry() } else { by_id }),
            members_at,
            after: self.after.clone(),
            // Even with a limit of 0, the query must run to return the folder itself.
            limit: limit.max(1),
            with_meta: self.request.with_meta,
            kind: self.kind(),
            skip,
            count_total,
            at: self.proof.subject().instant(),
            user: if self.request.with_meta { self.proof.actor().user } else { Bytes::new() },
            with_author: false,
        };
        let answer = self
            .service
            .query_creating_home(&mut self.proof, query::What::List(question), &self.context)
            .await?;
        if is_first && self.service.can_pin_members(self.place()) {
            self.members_at = answer.stamp;
        }
        let mut page = match answer.what {
            Some(answer::What::List(page)) => page,
            Some(answer::What::Absence(absence)) if absence.not_a_folder => {
                let why = format!("{}: this is a file, not a folder", self.proof.subject().path());
                return Err(Failure::new(ErrorCode::NotAFolder, why));
            }
            Some(answer::What::Absence(absence)) if members_at != 0 && absence.horizon == 0 => {
                return Err(Failure::not_found(&self.place().shown()));
            }
            other => return Err(absent_or_fault(self.proof.subject(), other)),
        };
        if limit == 0 {
            page.entries.clear();
        }
        let got = u32::try_from(page.entries.len()).unwrap_or(u32::MAX);
        self.left = self.left.map(|left| left.saturating_sub(got));
        self.more = page.more && got > 0;
        if let Some(last) = page.entries.last() {
            self.after.clone_from(&last.name);
        }
        Ok(page)
    }
}
