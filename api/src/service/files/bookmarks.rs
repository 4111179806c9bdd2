//! A user's bookmarks, for protocols that show them as a property of each entry.
//!
//! Invariant: only the caller's own are read or changed, and reading costs one lookup per entry,
//! however many bookmarks there are.

use std::collections::BTreeSet;
use std::sync::Arc;

use bytes::Bytes;
use skep_metadata::state::namespace::BOOKMARK;
use skep_metadata::wire::meta::v1::{Entry, EntryMeta, MetaQuery, Query, answer, query};
use skep_placement::ids::GroupId;
use skep_ports::error_code::Failure;

use super::batch::Step;
use crate::app::Caller;
use crate::auth::rights::{ReadNamespace, ReadTree, WriteNamespace, if_allowed};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::user_path::UserPath;
use crate::service::{Service, id_bytes};

/// The bookmarks of one user in one group. It keeps no snapshot, so a slow listing may hold it.
pub(crate) struct Bookmarks {
    service: Service,
    context: RequestContext,
    user: Bytes,
    group: GroupId,
}

/// Public: only [`Bookmarks::of`] creates the value, and the caller has already read the entries.
impl Bookmarks {
    /// Returns the caller's bookmarks at and below a path, or `None` if a policy hides them.
    pub(crate) fn of(caller: &Caller, path: &UserPath) -> Result<Option<Self>, Failure> {
        let group = caller.place(path.clone())?.group();
        Ok(if_allowed(caller.namespace::<ReadNamespace>(BOOKMARK))?.map(|_proof| Self {
            service: caller.service().clone(),
            context: caller.context().clone(),
            user: id_bytes(caller.user().0),
            group,
        }))
    }

    /// Adds a note to each of these entries that has a bookmark.
    pub(crate) async fn mark(&self, entries: &mut [Entry]) -> Result<(), Failure> {
        for some in entries.chunks_mut(limits::PAGE_ENTRIES as usize) {
            let asked = MetaQuery {
                namespace: BOOKMARK.to_owned(),
                json: true.to_string(),
                user: self.user.clone(),
                entries: some.iter().map(|entry| entry.entry.clone()).collect(),
                limit: limits::PAGE_ENTRIES,
                ..MetaQuery::default()
            };
            let question = Query { what: Some(query::What::Meta(asked)), reach: None };
            let deadline = self.context.continued().deadline();
            let answered = self.service.metadata().query(self.group, question, deadline).await?;
            let Some(answer::What::Meta(page)) = answered.what else { continue };
            let marked: BTreeSet<Bytes> = page.found.into_iter().map(|it| it.entry).collect();
            let note = EntryMeta { namespace: BOOKMARK.to_owned(), json: true.to_string() };
            for entry in some.iter_mut().filter(|entry| marked.contains(&entry.entry)) {
                entry.meta.push(note.clone());
            }
        }
        Ok(())
    }
}

/// Returns true if [`Bookmarks::mark`] has marked an entry.
pub(crate) fn is_marked(entry: &Entry) -> bool {
    entry.meta.iter().any(|note| note.namespace == BOOKMARK)
}

/// Authorizes the step that sets or clears the caller's bookmark. Reading the entry is enough.
pub(crate) fn change(caller: &Caller, path: &UserPath, is_set: bool) -> Result<Step, Failure> {
    Ok(Step::SetOwnMeta {
        at: caller.at::<ReadTree>(path)?,
        namespace: Arc::new(caller.namespace::<WriteNamespace>(BOOKMARK)?),
        json: if is_set { true.to_string() } else { String::new() },
    })
}
