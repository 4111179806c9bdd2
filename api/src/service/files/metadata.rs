//! Notes, which are user-defined metadata on entries: namespaces, values, bookmarks, tags and
//! search.
//!
//! Invariants: reading, finding or changing a note requires both permission from its namespace's
//! policies and the corresponding access to its entry. Bookmarks are private to their user.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_metadata::state::namespace::CONTENT_LOCK;
use skep_metadata::state::rights::{self, Action as ActionValue};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Entry, EntryMeta, FoundMeta, MetaQuery, NamespaceRecord, PutNamespace, WorkspaceCommand,
    answer, command, query, workspace_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::tree::absent_or_fault;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{
    Account, Administer, Authorized, Cluster, ReadAccount, ReadNamespace, ReadTree, Subject,
    WriteNamespace,
};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::collected_size::CollectedSize;
use crate::service::paths::place::Place;
use crate::service::people::outsiders::Outsiders;
use crate::service::{Service, required};

mod definitions;
mod value;

use value::Definition;

/// A namespace for notes. It either has a definition, or is a free-form name used by applications.
#[derive(Clone, Debug)]
pub struct Namespace {
    name: String,
    defined: Option<NamespaceRecord>,
}

impl Subject for Namespace {
    fn resource(&self) -> rights::Resource {
        rights::Resource::Namespace(self.name.clone())
    }

    fn shown(&self) -> String {
        format!("the namespace {:?}", self.name)
    }
}

impl Namespace {
    pub(crate) fn find(view: &SystemView, name: &str) -> Result<Self, Failure> {
        if name.is_empty() || name.len() > limits::NAME_BYTES {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("Namespace: a name has 1 to {} bytes", limits::NAME_BYTES),
            ));
        }
        Ok(Self { name: name.to_owned(), defined: view.namespace_definition(name)? })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Returns true if each user has their own values.
    pub(crate) fn is_private(&self) -> bool {
        self.defined.as_ref().is_some_and(|record| record.private_to_user)
    }

    /// Returns true if the values are searchable.
    pub(crate) fn is_indexable(&self) -> bool {
        self.defined.as_ref().is_some_and(|record| record.indexable && !record.private_to_user)
    }

    /// Returns true for the namespace that shows who holds a content lock.
    pub(crate) fn is_lock(&self) -> bool {
        self.name == CONTENT_LOCK
    }

    /// Validates a private (`own`) or shared value. An empty value removes the note.
    pub(crate) fn check(&self, json: &str, own: bool) -> Result<(), Failure> {
        let bad =
            |why: String| Failure::new(ErrorCode::BadRequest, format!("{}: {why}", self.name));
        if self.is_lock() {
            return Err(bad(
                "a lock must be acquired or released separately, not set as a note".to_owned()
            ));
        }
        if own != self.is_private() {
            return Err(bad(if own {
                "its values are shared by all users"
            } else {
                "its values are private to each user"
            }
            .to_owned()));
        }
        if json.is_empty() {
            return Ok(());
        }
        if json.len() > limits::NOTE_BYTES {
            return Err(bad(format!("a value has at most {} bytes", limits::NOTE_BYTES)));
        }
        let definition = self.defined.as_ref().map_or("", |record| record.json_definition.as_str());
        Definition::parse(definition).and_then(|definition| definition.check(json)).map_err(bad)
    }

    /// Returns the value that a client means. Some send a boolean as a string.
    pub(crate) fn meant(&self, json: String) -> String {
        let definition = self.defined.as_ref().map_or("", |record| record.json_definition.as_str());
        let is_quoted = matches!(json.as_str(), "\"true\"" | "\"false\"")
            && Definition::parse(definition).is_ok_and(|it| it.check(&json).is_err());
        if is_quoted { json.replace('"', "") } else { json }
    }

    /// Fails unless the namespace has the type `tags`.
    fn require_tags(&self) -> Result<(), Failure> {
        let is_tags = self.defined.as_ref().is_some_and(|record| {
            Definition::parse(&record.json_definition).is_ok_and(|it| it.is_tags())
        });
        if is_tags {
            Ok(())
        } else {
            Err(Failure::new(
                ErrorCode::BadRequest,
                format!("{} is not a tag namespace", self.name),
            ))
        }
    }
}

/// A namespace as one user sees it.
#[derive(Clone, Debug)]
pub struct SeenNamespace {
    /// The namespace's definition.
    pub record: NamespaceRecord,
    /// True if the user may change the definition.
    pub editable: bool,
}

/// A note found by a search.
#[derive(Clone, Debug)]
pub struct FoundNote {
    /// The location of the entry.
    pub place: Place,
    /// The entry that has the note.
    pub entry: Entry,
    /// The note's namespace.
    pub namespace: String,
    /// The value, as JSON.
    pub json: String,
}

/// Filters out the notes that a user may not read. Caches one decision per namespace.
#[derive(Clone, Debug)]
pub(crate) struct VisibleNotes {
    view: SystemView,
    who: Arc<SignedIn>,
    decided: BTreeMap<String, bool>,
}

impl VisibleNotes {
    pub(crate) fn new(view: SystemView, who: Arc<SignedIn>) -> Self {
        Self { view, who, decided: BTreeMap::new() }
    }

    /// Removes the entry's notes that the user may not read.
    pub(crate) fn only(&mut self, entry: &mut Entry) -> Result<(), Failure> {
        let mut seen = Vec::with_capacity(entry.meta.len());
        for mut note in std::mem::take(&mut entry.meta) {
            if note.namespace == CONTENT_LOCK
                && let Ok(mut holder) = serde_json::from_str::<String>(&note.json)
                && Outsiders::of(&self.view, &self.who)?.conceal(&mut holder)?
            {
                note.json = serde_json::Value::from(holder).to_string();
            }
            if self.may_read(&note.namespace)? {
                seen.push(note);
            }
        }
        entry.meta = seen;
        Ok(())
    }

    /// Like [`VisibleNotes::only`] for a member of a listing, which also gets its share icon.
    pub(crate) fn of_member(
        &mut self,
        folder: &super::listing::FolderReader,
        entry: &mut Entry,
    ) -> Result<(), Failure> {
        self.only(entry)?;
        if folder.has_notes() {
            crate::service::sharing::icons::mark(&self.view, &self.who, folder.place(), entry)?;
        }
        Ok(())
    }

    /// Returns true if the user may read notes in this namespace.
    pub(crate) fn may_read(&mut self, namespace: &str) -> Result<bool, Failure> {
        if let Some(decided) = self.decided.get(namespace) {
            return Ok(*decided);
        }
        let resource = rights::Resource::Namespace(namespace.to_owned());
        let may = rights::decide(
            &self.view,
            self.who.identity(),
            self.who.facts(),
            ActionValue::ReadNamespace,
            &resource,
        )?
        .is_allowed();
        self.decided.insert(namespace.to_owned(), may);
        Ok(may)
    }
}

impl Service {
    /// Lists the namespaces that the owner of an account may read, in their order.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn namespaces(
        &self,
        proof: Authorized<ReadAccount, Account>,
        view: &SystemView,
    ) -> Result<Vec<SeenNamespace>, Failure> {
        let who = proof.who().identity();
        let mut seen = Vec::new();
        for record in view.namespaces()? {
            let resource = rights::Resource::Namespace(record.name.clone());
            if rights::decide(
                view,
                who,
                proof.who().facts(),
                ActionValue::ReadNamespace,
                &resource,
            )?
            .is_allowed()
            {
                seen.push(SeenNamespace { editable: who.admin && !record.built_in, record });
            }
        }
        seen.sort_by(|a, b| {
            (a.record.order, &a.record.name).cmp(&(b.record.order, &b.record.name))
        });
        Ok(seen)
    }

    /// Returns a namespace's list of known tags.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if it is not a tag namespace.
    pub fn tags(
        &self,
        proof: Authorized<ReadNamespace, Namespace>,
        view: &SystemView,
    ) -> Result<Vec<String>, Failure> {
        proof.subject().require_tags()?;
        Ok(view.namespace(proof.subject().name())?.map(|record| record.tags).unwrap_or_default())
    }

    /// Adds a tag to a namespace's list.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] for an invalid tag, [`ErrorCode::LimitReached`];
    /// [`ErrorCode::Unknown`].
    pub async fn add_tag(
        &self,
        proof: Authorized<WriteNamespace, Namespace>,
        tag: String,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        proof.subject().require_tags()?;
        if tag.trim().is_empty() || tag.contains(',') {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                "Tag: it must not be empty or contain a comma, which separates tags",
            ));
        }
        // A command rewrites the whole list, so send one only if it would change that.
        let _turn = self.scan_turns().wait(crate::service::scan_turns::ScanKind::Tags).await?;
        let context = &context.continued();
        let stored =
            self.metadata().system(context.deadline()).await?.namespace(proof.subject().name())?;
        let known = stored.map(|record| record.tags).unwrap_or_default();
        if known.contains(&tag) {
            return Ok(());
        }
        if known.len() >= skep_metadata::state::limits::TAGS_MAX {
            let (name, most) = (proof.subject().name(), known.len());
            let why =
                format!("{name}: a namespace can have at most {most} tags; delete some first");
            return Err(Failure::new(ErrorCode::LimitReached, why));
        }
        let namespace = NamespaceRecord {
            name: proof.subject().name.clone(),
            tags: vec![tag],
            ..NamespaceRecord::default()
        };
        let put =
            PutNamespace { namespace: Some(namespace), add_tags: true, ..PutNamespace::default() };
        self.change_namespaces(&proof, workspace_command::What::PutNamespace(put), context).await
    }

    /// Removes tags from a namespace's list, or all of them if `tags` is empty. Entries keep their
    /// notes.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if it is not a tag namespace; [`ErrorCode::Unknown`].
    pub async fn remove_tags(
        &self,
        proof: Authorized<Administer, Cluster>,
        namespace: &Namespace,
        tags: Vec<String>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        namespace.require_tags()?;
        let record =
            NamespaceRecord { name: namespace.name.clone(), tags, ..NamespaceRecord::default() };
        let put =
            PutNamespace { namespace: Some(record), remove_tags: true, ..PutNamespace::default() };
        self.change_namespaces(&proof, workspace_command::What::PutNamespace(put), context).await
    }

    /// Searches a workspace, excluding its recycle bin, for notes in a namespace. A non-empty
    /// `json` must match exactly. In a private namespace, only the caller's notes are found.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the namespace is not searchable, [`ErrorCode::TooLarge`] for
    /// too many results; [`ErrorCode::Unavailable`].
    pub(crate) async fn find_meta(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        namespace: &Authorized<ReadNamespace, Namespace>,
        json: &str,
        size: &mut CollectedSize,
        context: &RequestContext,
    ) -> Result<Vec<FoundNote>, Failure> {
        let what = namespace.subject();
        if !what.is_private() && !what.is_indexable() {
            let why = format!(
                "{}: it is not searchable; specify NodeUuids, or ask an administrator to make \
                 it Indexable",
                what.name
            );
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let user = if what.is_private() { proof.actor().user } else { bytes::Bytes::new() };
        let within = Some(proof.subject().root());
        let mut question = MetaQuery {
            namespace: what.name.clone(),
            json: json.to_owned(),
            user,
            within,
            limit: limits::PAGE_ENTRIES,
            ..MetaQuery::default()
        };
        let mut all = Vec::new();
        loop {
            let answer = self
                .query(&mut proof, query::What::Meta(question.clone()), &context.continued())
                .await?;
            let page = match answer.what {
                Some(answer::What::Meta(page)) => page,
                // A missing root, such as a home folder that does not exist yet, has no notes.
                Some(answer::What::Absence(_)) => return Ok(all),
                other => return Err(absent_or_fault(proof.subject(), other)),
            };
            for found in page.found {
                let Some(note) = noted(proof.subject(), found)? else { continue };
                size.add_entry(&note.entry, note.place.path().names())?;
                size.add(limits::CARD_ROW_BYTES)?;
                all.push(note);
            }
            if all.len() > limits::NOTES_FOUND {
                let why = format!(
                    "{}: more than {} entries match; search for a specific value",
                    what.name,
                    limits::NOTES_FOUND
                );
                return Err(Failure::new(ErrorCode::TooLarge, why));
            }
            if page.cursor.is_empty() {
                return Ok(all);
            }
            question.after = page.cursor;
        }
    }

    async fn change_namespaces<A: crate::auth::rights::Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        what: workspace_command::What,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = command::What::Workspace(WorkspaceCommand { what: Some(what) });
        self.propose(proof, GroupId::SYSTEM, what, context).await.map(|_done| ())
    }
}

/// Resolves a search result relative to the workspace root. Returns `None` if it is in the recycle
/// bin.
fn noted(root: &Place, found: FoundMeta) -> Result<Option<FoundNote>, Failure> {
    let path = root.root_path().descendant(&found.names)?;
    let place = root.with_path(path);
    if place.is_in_recycle_bin() {
        return Ok(None);
    }
    let json = found.record.map(|record| record.json).unwrap_or_default();
    let mut entry = required(found.shown, "entry")?;
    entry.meta.push(EntryMeta { namespace: found.namespace.clone(), json: json.clone() });
    Ok(Some(FoundNote { place, entry, namespace: found.namespace, json }))
}

/// Removes duplicate entries, keeping the result from the first workspace.
pub(crate) fn dedup_by_entry(mut all: Vec<FoundNote>) -> Vec<FoundNote> {
    let mut seen = BTreeSet::new();
    all.retain(|noted| seen.insert((noted.place.datasource(), noted.entry.entry.clone())));
    all
}
