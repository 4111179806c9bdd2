//! The authenticated user of one request. A [`Caller`] turns paths into authorization proofs, using
//! the system view that was read for the request.
//!
//! Invariant: except for the first few small ones, each proof for a path is charged to the account
//! for as long as it lives. A short request can name thousands of paths.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use skep_admission::fair_queue::Turn;
use skep_metadata::state::rights::{self, Facts, Identity};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::App;
use crate::auth::authenticator::{SignInContext, SignedIn};
use crate::auth::rights::{
    Account, Action, Administer, Authorized, Cluster, Job, ReadTree, Subject, if_allowed,
    is_allowed,
};
use crate::limits::ROOTS_NAMED_MAX;
use crate::request::conditions::RequestConditions;
use crate::request::context::RequestContext;
use crate::request::facts::path_fact;
use crate::request::sync_request::SyncRequest;
use crate::service::Service;
use crate::service::collected_size::CollectedSize;
use crate::service::files::metadata::{Namespace, VisibleNotes};
use crate::service::paths::instant;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;
use crate::service::people::identity::record_id;
use crate::service::scan_turns::ScanKind;
use crate::service::sync_folder::SyncFolder;
use crate::service::workspaces::{SeenWorkspace, seen_by};

/// The estimated memory of a proof for one root.
const PROOF_BYTES: usize = 1_024;

/// The number of proofs that a request gets without a charge, if they are small.
const PROOFS_FREE: usize = 4;
const SMALL_PROOF_BYTES: usize = 8 * 1_024;

/// An authenticated user, with the system view and the context of their request.
#[derive(Clone, Debug)]
pub struct Caller {
    app: App,
    who: Arc<SignedIn>,
    view: SystemView,
    context: RequestContext,
    /// The memory for the largest list of workspaces that the request has read. It is `None` for a
    /// socket, which would hold it indefinitely.
    workspaces_size: Option<Arc<Mutex<Option<CollectedSize>>>>,
    /// The number of proofs for paths that the request has made.
    proof_count: Arc<AtomicUsize>,
    sync_folder: SyncFolder,
}

impl Caller {
    pub(super) fn new(
        app: App,
        who: Arc<SignedIn>,
        view: SystemView,
        context: RequestContext,
    ) -> Self {
        Self {
            app,
            who,
            view,
            context,
            workspaces_size: Some(Arc::default()),
            proof_count: Arc::default(),
            sync_folder: SyncFolder::default(),
        }
    }

    /// Fixes what the request's paths in the sync folder mean, for policies and handlers alike.
    pub(super) async fn enter_sync_folder(&mut self, request: &SyncRequest) -> Result<(), Failure> {
        self.sync_folder = SyncFolder::for_request(self, request).await?;
        self.context = self.context.continued();
        // If a name has no meaning, the handler refuses it.
        if let Some(subject) = &request.subject
            && self.sync_folder.has_home()
            && let Ok(first) = subject.first.parse::<UserPath>()
            && let Ok(real) = self.sync_folder.resolve(&first)
        {
            self.context.facts = subject.facts(&self.context.facts, &real.to_string());
            request.resolved.get_or_init(|| Arc::clone(&self.context.facts));
            let mut facts = self.facts().clone();
            facts.request = Arc::clone(&self.context.facts);
            self.who = Arc::new(SignedIn::clone(&self.who).with_facts(facts));
        }
        Ok(())
    }

    /// Returns the sync folder in which the request's WebDAV paths are. For any other request, use
    /// [`SyncFolder::of`].
    pub(crate) fn sync_folder(&self) -> &SyncFolder {
        &self.sync_folder
    }

    /// Sets the sync folder of a request that has named its file by an id.
    pub(crate) fn in_sync_folder(self, sync_folder: SyncFolder) -> Self {
        Self { sync_folder, ..self }
    }

    /// Returns the caller for a socket. It keeps few workspaces, and is not charged for them.
    pub(crate) fn for_socket(self) -> Self {
        Self { workspaces_size: None, ..self }
    }

    /// Returns a copy that is charged for its workspaces until it is dropped, even on a socket.
    pub(crate) fn charged(&self) -> Self {
        let workspaces_size = Some(self.workspaces_size.clone().unwrap_or_default());
        Self { workspaces_size, ..self.clone() }
    }

    /// Revalidates the caller against a fresh view that includes every acknowledged change.
    pub(crate) async fn refreshed(&self, context: &RequestContext) -> Result<Self, Failure> {
        let view = self.service().metadata().system(context.deadline()).await?;
        let who = self.who.still_valid(&view, self.app.authenticator().now_micros(&view)?)?;
        Ok(Self { who: Arc::new(who), view, context: context.clone(), ..self.clone() })
    }

    /// Ties the request's idempotency key to its body.
    pub(crate) fn with_body(&self, body: &[u8]) -> Self {
        let repeatable = self.context.repeatable.as_ref().map(|request| request.with(body));
        Self { context: self.context.clone().repeatable(repeatable), ..self.clone() }
    }

    /// Waits for the account's turn at an expensive read, and then revalidates the caller.
    pub(crate) async fn in_turn(&self, kind: ScanKind) -> Result<(Self, Turn), Failure> {
        let turn = self.service().scan_turns().wait(kind).await?;
        Ok((self.refreshed(&self.context.continued()).await?, turn))
    }

    /// Returns the caller with a new metadata deadline. Bulk requests get one per item.
    pub(crate) fn continued(&self) -> Self {
        Self { context: self.context.continued(), ..self.clone() }
    }

    /// Returns the caller for an item of a request, if the security policies would admit a request
    /// of its own for that item.
    pub(crate) fn as_if(&self, method: &str, path: &str) -> Result<Self, Failure> {
        let mut facts = self.facts().clone();
        let request = Arc::make_mut(&mut facts.request);
        (request.method, request.path) = (method.to_owned(), path_fact(path));
        let who = SignedIn::clone(&self.who).with_facts(facts);
        crate::auth::gate::admit(&self.view, &who)?;
        Ok(Self { who: Arc::new(who), ..self.continued() })
    }

    /// Lets a user go on as a visitor, if the security policies admit one. The user's account pays.
    pub(crate) fn as_visitor(&self, visitor: SignedIn) -> Result<Self, Failure> {
        let visitor = visitor.with_facts(self.facts().clone());
        crate::auth::gate::admit(&self.view, &visitor)?;
        Ok(Self { who: Arc::new(visitor), ..self.clone() })
    }

    /// Returns the person for whom an office editor acts, without the scope of its token.
    pub(crate) fn without_scopes(&self) -> Self {
        Self { who: Arc::new(self.who.without_scopes()), ..self.continued() }
    }

    /// Like [`Self::as_if`], for a whole request. The audit log then names this method and path.
    pub(crate) fn admitted_as(&self, method: &str, path: &str) -> Result<Self, Failure> {
        let mut caller = self.as_if(method, path)?;
        caller.context.facts = Arc::clone(&caller.facts().request);
        Ok(caller)
    }

    /// Attaches the request's lock tokens and state conditions.
    pub(crate) fn with_conditions(self, conditions: RequestConditions) -> Self {
        Self { context: self.context.with_conditions(conditions), ..self }
    }

    /// Marks the request of a client that knows files only by name, and may save in several steps.
    pub(crate) fn saving_in_steps(mut self) -> Self {
        self.context.save_step_at = Some(tokio::time::Instant::now());
        self
    }

    /// Marks a request whose copy stands in for a move, so that the files keep their ETags.
    pub(crate) fn keeping_version_ids(mut self) -> Self {
        self.context.keeps_version_ids = true;
        self
    }

    pub(crate) fn app(&self) -> &App {
        &self.app
    }

    pub(crate) fn service(&self) -> &Service {
        self.app.service()
    }

    pub(crate) fn view(&self) -> &SystemView {
        &self.view
    }

    pub(crate) fn context(&self) -> &RequestContext {
        &self.context
    }

    pub(crate) fn sign_in_context(&self) -> SignInContext<'_> {
        SignInContext { view: &self.view, remote: self.context.remote }
    }

    pub(crate) fn who(&self) -> &Arc<SignedIn> {
        &self.who
    }

    pub(crate) fn identity(&self) -> &Identity {
        self.who.identity()
    }

    pub(crate) fn facts(&self) -> &Facts {
        self.who.facts()
    }

    pub(crate) fn login(&self) -> &str {
        &self.who.identity().login
    }

    pub(crate) fn user(&self) -> RecordId {
        self.who.identity().user
    }

    pub(crate) fn is_admin(&self) -> bool {
        self.who.identity().admin
    }

    /// Returns the workspaces in which the caller has any right, sorted by slug.
    pub(crate) fn workspaces(&self) -> Result<Vec<WorkspaceRecord>, Failure> {
        let mut workspaces = rights::workspaces_of(&self.view, self.identity(), self.facts())?;
        workspaces.sort_by(|a, b| a.slug.cmp(&b.slug));
        self.charge_for(workspaces.iter())?;
        Ok(workspaces)
    }

    /// Charges the account for holding these workspaces and their proofs until the request ends.
    pub(crate) fn charge_for<'a>(
        &self,
        workspaces: impl Iterator<Item = &'a WorkspaceRecord>,
    ) -> Result<(), Failure> {
        let bytes = workspaces.map(|it| it.memory_bytes() + it.roots.len() * PROOF_BYTES);
        self.charge(bytes.sum())
    }

    fn charge(&self, bytes: usize) -> Result<(), Failure> {
        let Some(size) = &self.workspaces_size else { return Ok(()) };
        // Others can add the user to any number of cells, and that must not lock the user out.
        let bytes = bytes.min(crate::limits::COLLECTED_BYTES / 4);
        let mut size = size.lock().unwrap_or_else(PoisonError::into_inner);
        size.get_or_insert_with(|| self.service().collected_size()).grow_to(bytes)
    }

    /// Returns the workspaces to list for the caller. A token that is restricted to certain folders
    /// (a scoped token) cannot list them.
    pub(crate) fn seen_workspaces(&self) -> Result<Vec<SeenWorkspace>, Failure> {
        if self.identity().link {
            return seen_by(&self.view, &self.who);
        }
        let seen = self.service().workspaces_of(self.own()?, &self.view)?;
        self.charge_for(seen.iter().map(|seen| &seen.record))?;
        Ok(seen)
    }

    /// Authorizes an action at every workspace root that allows it, in the order of the slugs.
    pub(crate) fn roots<A: Action>(&self) -> Result<Vec<Authorized<A, Place>>, Failure> {
        let mut proofs: Vec<Authorized<A, Place>> = Vec::new();
        for workspace in self.workspaces()? {
            // Each decision reads the workspace again, and finds this shared copy.
            let workspace =
                self.view.shared_workspace(record_id(&workspace.id))?.unwrap_or_default();
            for root in Place::roots_of(&self.view, &self.who, workspace)? {
                // Other users decide how many roots there are, so their charge has a ceiling.
                let decided = Authorized::decide(&self.view, Arc::clone(&self.who), root);
                proofs.extend(if_allowed(decided)?);
            }
        }
        self.charge(proofs.iter().map(|proof| PROOF_BYTES + proof.reach_bytes()).sum())?;
        Ok(proofs)
    }

    /// Resolves a path that starts with a workspace slug.
    pub(crate) fn place(&self, path: UserPath) -> Result<Place, Failure> {
        let place = Place::find(&self.view, &self.who, path)?;
        if place.instant() != 0 {
            // Authorize first, so that an error about the instant cannot reveal a hidden workspace.
            let _may_see = self.authorize::<ReadTree, _>(place.clone())?;
            let shown = place.path().to_string();
            instant::check_past(place.instant(), self.service().now_micros())
                .map_err(|failure| failure.at(&shown))?;
        }
        Ok(place)
    }

    /// Authorizes an action on the notes in a namespace.
    pub(crate) fn namespace<A: Action>(
        &self,
        name: &str,
    ) -> Result<Authorized<A, Namespace>, Failure> {
        self.authorize(Namespace::find(&self.view, name)?)
    }

    /// Returns a filter that removes the notes that the caller may not read.
    pub(crate) fn visible_notes(&self) -> VisibleNotes {
        VisibleNotes::new(self.view.clone(), Arc::clone(&self.who))
    }

    /// Authorizes an action on any subject, using this request's view.
    pub(crate) fn authorize<A: Action, S: Subject>(
        &self,
        subject: S,
    ) -> Result<Authorized<A, S>, Failure> {
        let proof = Authorized::decide(&self.view, Arc::clone(&self.who), subject)?;
        let reach_bytes = proof.reach_bytes();
        self.hold(proof, reach_bytes)
    }

    /// Returns true if an action is allowed. It keeps no proof, so it never fails for lack of room.
    pub(crate) fn may<A: Action>(&self, place: &Place) -> bool {
        is_allowed::<A>(&self.view, &self.who, place)
    }

    /// Authorizes an action on a path.
    pub(crate) fn at<A: Action>(&self, path: &UserPath) -> Result<Authorized<A, Place>, Failure> {
        self.authorize(self.place(path.clone())?)
    }

    /// Charges for a proof. `reach_bytes` is 0 if another proof pays for the reach.
    fn hold<A: Action, S: Subject>(
        &self,
        proof: Authorized<A, S>,
        reach_bytes: usize,
    ) -> Result<Authorized<A, S>, Failure> {
        let Some(path_bytes) = proof.subject().path_bytes() else { return Ok(proof) };
        let bytes = PROOF_BYTES + path_bytes + reach_bytes;
        let is_early = self.proof_count.fetch_add(1, Ordering::Relaxed) < PROOFS_FREE;
        if is_early && bytes <= SMALL_PROOF_BYTES {
            return Ok(proof);
        }
        let memory = self
            .app
            .inner
            .memory
            .proofs
            .try_take(&crate::request::account::id(), bytes)
            .ok_or_else(|| {
            let why = "too many requests that name many paths are in progress; try again";
            Failure::new(ErrorCode::TooBusy, why)
        })?;
        Ok(proof.holding(memory))
    }

    /// Returns a cache for authorizing many paths.
    pub(crate) fn proofs<A: Action>(&self) -> Proofs<'_, A> {
        Proofs { caller: self, known: Vec::new() }
    }

    /// Authorizes an action on a path as of the instant `at`, or as it is now if `at` is empty.
    pub(crate) fn at_instant<A: Action>(
        &self,
        path: &UserPath,
        at: &str,
    ) -> Result<Authorized<A, Place>, Failure> {
        if at.is_empty() {
            return self.at(path);
        }
        // The instant is checked first, so that an error about it cannot reveal a hidden workspace.
        let at = instant::parse(at).map_err(|failure| failure.at("at"))?;
        let at = instant::check_past(at, self.service().now_micros())?;
        self.authorize(self.place(path.clone())?.at(at))
    }

    /// Authorizes an action on the caller's own account.
    pub(crate) fn own<A: Action>(&self) -> Result<Authorized<A, Account>, Failure> {
        self.authorize(Account(self.user()))
    }

    /// Authorizes cluster administration.
    pub(crate) fn administer(&self) -> Result<Authorized<Administer, Cluster>, Failure> {
        self.authorize(Cluster)
    }

    /// Authorizes an action on a job.
    pub(crate) fn job<A: Action>(&self, job: RecordId) -> Result<Authorized<A, Job>, Failure> {
        self.authorize(Job(job))
    }
}

/// Authorizes many paths, reusing one decision for all paths below the same root.
pub(crate) struct Proofs<'a, A> {
    caller: &'a Caller,
    known: Vec<Authorized<A, Place>>,
}

impl<A: Action> Proofs<'_, A> {
    /// Authorizes the action on a path.
    pub(crate) fn at(&mut self, path: &UserPath) -> Result<Authorized<A, Place>, Failure> {
        if !path.is_plain() {
            return self.caller.at(path);
        }
        if let Some(known) = self.known.iter().rev().find_map(|known| known.also_at(path)) {
            return self.caller.hold(known, 0);
        }
        if self.known.len() >= ROOTS_NAMED_MAX {
            let why = format!(
                "name paths in at most {ROOTS_NAMED_MAX} workspaces or shared items at a time"
            );
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        let proof = self.caller.at::<A>(path)?;
        // The paths below a top level have roots of their own, and spaces have their own parts.
        let is_reusable =
            !proof.subject().is_top_level() && !proof.subject().has_root_above_spaces();
        self.known.extend(proof.also_at(path).filter(|_| is_reusable));
        Ok(proof)
    }
}
