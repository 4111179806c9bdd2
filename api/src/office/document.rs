//! The file behind an editor's call, and the person for whom the editor acts.
//!
//! Invariant: security policies and the audit log see the address and the browser from which the
//! person opened the file. Reads count as the web page's downloads, and changes as its uploads.

use std::sync::Arc;

use ipnet::IpNet;
use skep_metadata::state::limits::EDITOR_LOCK_SECONDS;
use skep_metadata::state::rights::{bits, scoped_ids};
use skep_metadata::wire::meta::v1::{
    Entry, LockKind, LockRecord, Precondition, RemoveLock, SetLock, StatQuery, VersionRecord,
    answer, query, tree_command,
};
use skep_placement::ids::EntryId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::health;
use super::read_only::ReadOnlyReason;
use crate::app::{App, Caller};
use crate::auth::authenticator::by_token_hash;
use crate::auth::rights::{ReadContent, ReadTree, WriteContent, WriteTree, if_allowed};
use crate::auth::token;
use crate::request::client_address::is_among;
use crate::request::context::RequestContext;
use crate::service::content::{OpenFile, OpenRequest};
use crate::service::files::locks::LocksBelow;
use crate::service::files::tree::{StatRequest, entry_id, entry_of};
use crate::service::id_bytes;
use crate::service::paths::by_id::{place_of_lineage, place_of_uuid};
use crate::service::paths::place::{Place, RECYCLE_BIN};
use crate::service::paths::user_path::UserPath;

/// A file as one person reaches it.
pub(crate) struct Document {
    pub(crate) caller: Caller,
    pub(crate) place: Place,
    id: EntryId,
}

/// A change of the editor's lock.
#[derive(Clone, Copy)]
pub(crate) enum LockChange<'a> {
    /// Takes the lock, or renews it if it has this name.
    Take(&'a str),
    /// Renews the lock, which must exist, or have been broken with the file unchanged since.
    Replace {
        old: &'a str,
        new: &'a str,
    },
    Release(&'a str),
}

impl Document {
    /// Authenticates a call of the editor, and returns the person for whom it acts.
    pub(crate) async fn authenticate(
        app: &App,
        id: EntryId,
        secret: &Secret,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        context.asked_as("");
        let view = app.service().metadata().system(context.deadline()).await?;
        let settings = view.office()?.ok_or_else(|| Failure::not_found(&id.to_string()))?;
        let hash = token::editor_hash(secret);
        let who = by_token_hash(&view, hash, app.authenticator().now_micros(&view)?)?;
        let remote = context.remote.to_canonical();
        if let Some(why) = outside(&settings.networks, context) {
            health::set_refusal(app, Some(why.clone()));
            return Err(Failure::new(ErrorCode::Unauthorized, why));
        }
        if !scoped_ids(&who.identity().scopes).any(|scoped| scoped == id) {
            return Err(Failure::new(ErrorCode::Unauthorized, "the token is for another file"));
        }
        let record = who.token(&view)?.unwrap_or_default();
        let mut context = context.aside();
        context.remote = record.address.parse().unwrap_or(remote);
        let facts = Arc::make_mut(&mut context.facts);
        facts.address = context.remote.to_canonical().to_string();
        facts.forwarded_for = record.forwarded_for;
        facts.user_agent = record.user_agent;
        app.caller_for(who, view, &context).await
    }

    pub(crate) async fn find(caller: Caller, id: EntryId) -> Result<Self, Failure> {
        let place = place_of_uuid(&caller, id).await?;
        if place.is_in_recycle_bin() || is_in_inner_bin(&caller, &place).await? {
            return Err(Failure::not_found(&id.to_string()));
        }
        Ok(Self { caller, place, id })
    }

    /// Like [`Document::find`], but follows the file into a recycle bin or to another datasource.
    pub(super) async fn trace(caller: Caller, id: EntryId) -> Result<Self, Failure> {
        let place = place_of_lineage(&caller, &id.to_string()).await?;
        let proof = caller.authorize(place.clone())?;
        let entry = caller.service().stat(proof, StatRequest::default(), caller.context()).await?;
        Ok(Self { caller, place, id: entry_id(&entry) })
    }

    /// Opens the current version, if the policies allow the person a download.
    pub(crate) async fn download(&self) -> Result<OpenFile, Failure> {
        self.caller.as_if("POST", "/a/skep/content")?;
        self.open(&self.caller.admitted_as("GET", "/a/skep/content")?).await
    }

    /// Opens the current version, to describe it.
    pub(crate) async fn current(&self) -> Result<OpenFile, Failure> {
        self.open(&self.caller.continued()).await
    }

    async fn open(&self, caller: &Caller) -> Result<OpenFile, Failure> {
        let proof = caller.authorize::<ReadContent, _>(self.place.clone())?;
        let file = caller.service().open_file(proof, OpenRequest::default(), caller.context());
        let file = Some(file.await?).filter(|file| file.entry.entry == self.id.0.as_slice());
        file.ok_or_else(|| Failure::not_found(&self.id.to_string()))
    }

    /// Returns the caller for a change, if the policies allow the person an upload.
    pub(crate) fn uploader(&self) -> Result<Caller, Failure> {
        uploader(&self.caller, self.place.path())
    }

    /// Returns the condition that keeps a change from reaching another file of the same name.
    pub(crate) fn same_file(&self) -> Precondition {
        Precondition { entry: id_bytes(self.id.0), ..Precondition::default() }
    }

    /// Returns the reason why rights, policies or locks allow no save. Quotas are none, because
    /// they are checked only at the opening.
    pub(crate) async fn obstacle(&self) -> Result<Option<ReadOnlyReason>, Failure> {
        if !self.may_change().await? {
            let datasource = self.caller.view().whole_datasource(self.place.datasource())?;
            let is_frozen = datasource.is_some_and(|record| record.frozen);
            return Ok(Some(if is_frozen {
                ReadOnlyReason::Frozen
            } else {
                ReadOnlyReason::Rights
            }));
        }
        if self.current().await?.object_id().is_some() {
            return Ok(Some(ReadOnlyReason::Bucket));
        }
        let is_locked = self.locks().await?.iter().any(|lock| lock.kind() != LockKind::Editor);
        Ok(is_locked.then_some(ReadOnlyReason::Locked))
    }

    async fn may_change(&self) -> Result<bool, Failure> {
        let Some(caller) = if_allowed(self.uploader())? else { return Ok(false) };
        if !caller.may::<WriteContent>(&self.place) {
            return Ok(false);
        }
        let mut proof = caller.authorize::<ReadTree, _>(self.place.clone())?;
        Ok(caller.service().rights_on(&mut proof, caller.context()).await? & bits::CHANGE != 0)
    }

    /// Changes the editor's lock, and returns the file.
    pub(crate) async fn change_lock(&self, change: LockChange<'_>) -> Result<Entry, Failure> {
        let caller = self.uploader()?;
        let set = |old: &str, new: &str| {
            tree_command::What::SetLock(SetLock {
                path: Some(self.place.entry()),
                token: id_bytes(caller.service().draw_id()),
                lifetime_seconds: EDITOR_LOCK_SECONDS,
                kind: LockKind::Editor.into(),
                condition: Some(self.same_file()),
                editor_name: new.to_owned(),
                replaced_name: old.to_owned(),
                ..SetLock::default()
            })
        };
        let what = match change {
            LockChange::Take(name) => set("", name),
            LockChange::Replace { old, new } => set(old, new),
            LockChange::Release(name) => tree_command::What::RemoveLock(RemoveLock {
                path: Some(self.place.entry()),
                kind: LockKind::Editor.into(),
                editor_name: name.to_owned(),
                ..RemoveLock::default()
            }),
        };
        let proof = caller.authorize::<WriteTree, _>(self.place.clone())?;
        entry_of(caller.service().propose_tree(&proof, what, caller.context()).await?, &self.place)
    }

    /// Returns the editor's lock or, if there is none, another one that keeps the editor out.
    pub(crate) async fn lock(&self) -> Result<Option<LockRecord>, Failure> {
        Ok(self.locks().await?.into_iter().max_by_key(|lock| lock.kind() == LockKind::Editor))
    }

    /// Returns true if a version is the work of the editor that still holds the lock `name`. The
    /// versions of a conflict have descriptions, and the newest is somebody else's work.
    pub(crate) async fn is_saved_under(
        &self,
        name: &str,
        version: &VersionRecord,
    ) -> Result<bool, Failure> {
        let held = self.lock().await?.filter(|lock| !name.is_empty() && lock.editor_name == name);
        let is_later = held.is_some_and(|lock| lock.taken_at < version.created_at);
        Ok(is_later && version.description.is_empty())
    }

    /// Returns the locks on the file, except the person's own content lock.
    async fn locks(&self) -> Result<Vec<LockRecord>, Failure> {
        let caller = self.caller.continued();
        let proof = caller.authorize(self.place.clone())?;
        let seen = caller.service().locks_of(proof, LocksBelow::None, caller.context()).await?;
        let locks =
            seen.locks.into_iter().filter(|it| !it.own || it.lock.kind() != LockKind::Content);
        Ok(locks.map(|it| it.lock).collect())
    }
}

/// Returns the caller as the policies see an upload of the web page.
pub(super) fn uploader(caller: &Caller, path: &UserPath) -> Result<Caller, Failure> {
    caller.admitted_as("PUT", &format!("/a/skep/files/{path}"))
}

/// Returns true if a folder above a file is a bin, such as that of a cell in its owner's home.
async fn is_in_inner_bin(caller: &Caller, file: &Place) -> Result<bool, Failure> {
    let names = file.path().names();
    for length in (2..names.len()).filter(|length| names[length - 1].starts_with(RECYCLE_BIN)) {
        // The editor's token may only be used for its file, so the cluster itself asks.
        let mut path = file.entry();
        path.names.truncate(path.names.len().saturating_sub(names.len() - length));
        let stat = query::What::Stat(StatQuery { path: Some(path), ..StatQuery::default() });
        let found = caller.service().query_as_cluster(file.datasource(), stat).await?;
        if matches!(found.what, Some(answer::What::Entry(folder)) if folder.is_bin()) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the reason for a refusal, unless all addresses of a call are in the editor's networks.
fn outside(networks: &[String], context: &RequestContext) -> Option<String> {
    let networks: Vec<IpNet> = networks.iter().filter_map(|it| it.parse().ok()).collect();
    let remote = context.remote.to_canonical();
    if !is_among(remote, &networks) {
        let why = format!("a call from {remote} was refused: it is outside the editor's networks");
        return Some(why);
    }
    let is_inside = |text: &str| text.parse().is_ok_and(|address| is_among(address, &networks));
    let further = context.facts.forwarded_for.iter().find(|text| !is_inside(text))?;
    Some(format!(
        "a call that {remote} forwarded for {further} was refused; add the editor's own address to \
         its networks, and the proxy to api.trusted_proxies"
    ))
}
