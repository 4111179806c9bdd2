//! Proposes commands on behalf of a caller. All such commands go through this module.
//!
//! Invariant: each attempt is authorized against a view that was confirmed after the request's last
//! byte and after its previous command. The command carries the caller's *reach* (the rights in
//! each folder) and the *revision of rights* at which it was computed, a number that grows with
//! each change of rights. A group that has seen a later revision rejects the command without
//! effect. The command is then reauthorized and retried, so the caller sees an error only if the
//! right was really lost.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::OptionFuture;
use skep_admission::{Limit, out_of_line};
use skep_metadata::apply::rehearse;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Command, PutFile, Reach, RejectionCode, TreeCommand, command, tree_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};
use skep_ports::{Proposal, Written};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Proposed;
use tokio::time::Instant;

use super::people::outsiders::Outsiders;
use super::system_turns::{CommandLane, SystemTurn};
use super::{Service, command_of};
use crate::auth::gate;
use crate::auth::rights::{Action, Authorized, Subject, is_write};
use crate::limits;
use crate::request::account;
use crate::request::context::RequestContext;
use crate::request::read_ids;
use crate::service::content::upload_pin;
use crate::service::files::restrictions::confine_notes;
use crate::service::paths::place::Place;

impl Service {
    /// Proposes a command under a proof.
    pub(crate) async fn propose<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        what: command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        self.propose_with(proof, group, what, context, |_command| ()).await
    }

    /// Like [`Service::propose`], but lets `adjust` complete the command before it is authorized.
    pub(crate) async fn propose_with<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        what: command::What,
        context: &RequestContext,
        adjust: impl FnOnce(&mut Command),
    ) -> Result<Proposed, Failure> {
        let mut command = self.command_for(proof, what, context);
        adjust(&mut command);
        self.submit(proof, group, command, context, &|_view, _command| Ok(())).await
    }

    /// Like [`Service::propose`], with further decisions against the same view.
    pub(super) async fn propose_deciding<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        what: command::What,
        context: &RequestContext,
        further: &FurtherDecisions<'_>,
    ) -> Result<Proposed, Failure> {
        self.submit(proof, group, self.command_for(proof, what, context), context, further).await
    }

    /// Proposes a tree command to the datasource of the proof's place.
    pub(crate) async fn propose_tree<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        what: tree_command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        let proposed = self.propose_jointly(proof, what, context, &|_view, _command| Ok(())).await;
        proposed.map_err(|failure| failure.at(&proof.subject().shown()))
    }

    /// Proposes a tree command that moves or copies from one place to another in its datasource.
    pub(crate) async fn propose_transfer<F: Action, T: Action>(
        &self,
        from: &Authorized<F, Place>,
        to: &Authorized<T, Place>,
        what: tree_command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        let source = |view: &SystemView, command: &mut Command| {
            command.source_reach =
                source_reach(from.reach_in(view, self.now_micros())?, command.reach.as_ref());
            if from.subject().instant() != 0 {
                confine_notes(view, from.subject(), command)?;
            }
            Ok(())
        };
        let proposed = self.propose_jointly(to, what, context, &source).await;
        proposed.map_err(|failure| failure.at(&to.subject().shown()))
    }

    /// Proposes a tree command that needs further decisions against the same view.
    pub(super) async fn propose_jointly<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        what: tree_command::What,
        context: &RequestContext,
        further: &FurtherDecisions<'_>,
    ) -> Result<Proposed, Failure> {
        let work = pin!(async {
            let place = proof.subject();
            place.refuse_top_level()?;
            let restrictions = self.restrictions_for(proof, &what, context).await?;
            let what = command::What::Tree(TreeCommand { what: Some(what) });
            let mut command = Command { restrictions, ..self.command_for(proof, what, context) };
            Box::pin(self.prepare_save(proof, &mut command, context)).await?;
            let proposed = self.submit(proof, place.group(), command, context, further).await;
            if let (Err(failure), Some(home)) = (&proposed, place.home())
                && matches!(failure.code, ErrorCode::NotFound | ErrorCode::ParentNotFound)
            {
                self.forget_home(home);
            }
            proposed
        });
        out_of_line::pinned(work).await
    }

    /// Proposes the commit of a content that the group already owns, as [`Self::commit_content`]
    /// does for a new one.
    pub(super) async fn propose_stored<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        what: command::What,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        let place = proof.subject();
        let mut stored = self.command_for(proof, what, context);
        self.add_device_room(&mut stored, place);
        self.prepare_save(proof, &mut stored, context).await?;
        self.submit(proof, place.group(), stored, context, &|_view, _command| Ok(())).await
    }

    /// Commits written content. A change of rights that does not concern the caller never makes the
    /// upload fail.
    pub(crate) fn commit_content<A: Action>(
        &self,
        proof: Arc<Authorized<A, Place>>,
        put: PutFile,
        written: Written,
        context: &RequestContext,
    ) -> impl Future<Output = Result<Proposed, Failure>> {
        let what = TreeCommand { what: Some(tree_command::What::PutFile(put)) };
        self.commit_written(proof, command::What::Tree(what), written, context)
    }

    /// Like [`Service::commit_content`], for any command that takes a content.
    pub(super) fn commit_written<A: Action>(
        &self,
        proof: Arc<Authorized<A, Place>>,
        what: command::What,
        written: Written,
        context: &RequestContext,
    ) -> impl Future<Output = Result<Proposed, Failure>> {
        // A command is large, so it is boxed before any future holds it.
        let command = Box::new(self.command_for(&proof, what, context));
        self.commit_command(proof, command, written, context)
    }

    async fn commit_command<A: Action>(
        &self,
        proof: Arc<Authorized<A, Place>>,
        mut command: Box<Command>,
        written: Written,
        context: &RequestContext,
    ) -> Result<Proposed, Failure> {
        self.add_device_room(&mut command, proof.subject());
        self.prepare_save(&proof, &mut command, context).await?;
        let deadline = context.deadline();
        Box::pin(self.authorize(&proof, &mut command, deadline)).await?;
        let owned = (self.clone(), Arc::clone(&proof));
        let proposal = Proposal::renewable(command, move |mut command| {
            let (service, proof) = owned.clone();
            Box::pin(async move {
                let group = proof.subject().group();
                upload_pin::review(&service, group, &mut command, deadline).await.ok()?;
                service.authorize(&proof, &mut command, deadline).await.ok()?;
                (Instant::now() < deadline).then_some(command)
            })
        });
        let error = match read_ids::commit(written, proposal, deadline).await {
            Ok(proposed) => return Ok(proposed),
            Err(error) => error,
        };
        if rejection_code(&error) == Some(RejectionCode::RightsStale) {
            // Authorize again to get the error that explains why the command was not retried.
            let mut empty = Box::<Command>::default();
            Box::pin(self.authorize(&proof, &mut empty, deadline)).await?;
        }
        Err(failure_for(self, &proof, error))
    }

    /// Tells the group how much room the old versions under a command's quotas may compete for.
    fn add_device_room(&self, command: &mut Command, place: &Place) {
        if !command.quotas.is_empty() {
            command.device_room_bytes = self.chunks().room_bytes(place.datasource());
        }
    }

    /// Builds a caller's command, which has yet to be authorized.
    fn command_for<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        what: command::What,
        context: &RequestContext,
    ) -> Command {
        Command {
            credential: proof.who().credential(),
            is_arrival: context.keeps_version_ids,
            quotas: proof.quotas(),
            even_if_frozen: context.even_if_frozen,
            origin: Some(self.origin(proof, context)),
            ..command_of(proof.actor(), proof.index(), what, context)
        }
    }

    /// Authorizes a command against a fresh view, which it returns.
    async fn authorize<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        command: &mut Command,
        deadline: Instant,
    ) -> Result<SystemView, Failure> {
        // An operator's rights cannot change.
        let view = if proof.who().is_operator() {
            self.metadata().system_stale()
        } else {
            self.metadata().system(deadline).await?
        };
        proof.authorize_command(&view, self.now_micros(), command)?;
        gate::refuse_lock_out(&view, proof.who(), command)?;
        if let Some(session) = proof.who().link_session().filter(|_| is_write(A::ACTION))
            && let Some(link) = view.workspace(session.link)?
        {
            Box::pin(self.check_not_used_up(&link, deadline)).await?;
        }
        Ok(view)
    }

    async fn submit<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        mut command: Command,
        context: &RequestContext,
        further: &FurtherDecisions<'_>,
    ) -> Result<Proposed, Failure> {
        let work = pin!(self.submit_with_retries(proof, group, &mut command, context, further));
        out_of_line::pinned(work).await
    }

    async fn submit_with_retries<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        group: GroupId,
        command: &mut Command,
        context: &RequestContext,
        further: &FurtherDecisions<'_>,
    ) -> Result<Proposed, Failure> {
        let (mut deadline, who) = (context.deadline(), proof.who().identity());
        let is_paced = group == GroupId::SYSTEM && !who.admin;
        loop {
            let lane = CommandLane::of(command);
            let turn = is_paced.then(|| self.system_turns.wait(account::id(), lane, deadline));
            let turn = OptionFuture::from(turn).await.transpose()?;
            let view = self.authorize(proof, command, deadline).await?;
            further(&view, command)?;
            if context.is_rehearsal() {
                let checked = Box::pin(self.refuse_before_log(proof, view, command.clone())).await;
                let passed = Failure::new(ErrorCode::MethodNotAllowed, "it was only rehearsed");
                return Err(checked.err().unwrap_or(passed).audit(AuditRule::Already));
            }
            if is_paced
                && skep_metadata::wire::encoded_bytes(command) > limits::REHEARSED_COMMAND_BYTES
            {
                self.refuse_before_log(proof, view, command.clone()).await?;
            } else {
                drop(view);
            }
            let result = match turn {
                Some(turn) => Box::pin(self.propose_in_turn(turn, command.clone(), deadline)).await,
                None => self.metadata().propose(group, command.clone(), deadline).await,
            };
            match result {
                Ok(proposed) => return Ok(proposed),
                // A pause must not use up the time that the command needs. Otherwise it would be
                // applied after its client has been told that the outcome is unknown.
                Err(error) if self.prepare_retry(group, &error, context).await => {
                    deadline += pause_after(&error);
                    Box::pin(upload_pin::review(self, group, command, deadline)).await?;
                }
                Err(error) => return Err(failure_for(self, proof, error)),
            }
        }
    }

    /// Proposes a command to the system group, and charges the account whose turn it is.
    pub(super) async fn propose_in_turn(
        &self,
        mut turn: SystemTurn<'_>,
        command: Command,
        deadline: Instant,
    ) -> Result<Proposed, ProposeError> {
        turn.note_sent();
        let is_about_job = matches!(command.what, Some(command::What::Job(_)));
        let result = self.metadata().propose(GroupId::SYSTEM, command, deadline).await;
        let may_have_changed_rights = match &result {
            Ok(_) if is_about_job => false,
            Ok(proposed) => self.may_have_changed_rights(proposed, deadline).await,
            Err(error) => matches!(error, ProposeError::Unknown { .. }),
        };
        if !may_have_changed_rights {
            turn.end_without_change_of_rights();
        }
        result
    }

    /// Fails early if a large command is certain to be rejected by the system group, for example
    /// because a text is too long. Otherwise every node would store it in its log, only to reject
    /// it.
    async fn refuse_before_log<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        view: SystemView,
        command: Command,
    ) -> Result<(), Failure> {
        let now = self.now_micros();
        let rejection = account::run_blocking(move || Ok(rehearse(&view, command, now)?)).await?;
        let passing = [RejectionCode::RightsStale, RejectionCode::TooFrequent];
        let Some(rejection) = rejection.filter(|it| !passing.contains(&it.code())) else {
            return Ok(());
        };
        Err(failure_for(self, proof, ProposeError::Rejected(rejection)).audit(AuditRule::ByCode))
    }

    /// Returns true if rights have changed with `proposed` or just after it.
    async fn may_have_changed_rights(&self, proposed: &Proposed, deadline: Instant) -> bool {
        let Ok(view) = self.metadata().system(deadline).await else { return false };
        view.rights_revision().is_ok_and(|revision| revision >= proposed.index)
    }

    /// Removes the cause of a rejection if it can. Returns true if the command should be retried.
    async fn prepare_retry(
        &self,
        group: GroupId,
        error: &ProposeError,
        context: &RequestContext,
    ) -> bool {
        let pause = pause_after(error);
        if Instant::now() + pause + 2 * limits::RIGHTS_CHANGE_INTERVAL >= context.deadline() {
            return false;
        }
        match rejection_code(error) {
            Some(RejectionCode::RightsStale) => true,
            Some(RejectionCode::TooFrequent) => {
                Limit::CommandPace.count_wait();
                tokio::time::sleep(pause + limits::RIGHTS_CHANGE_INTERVAL).await;
                true
            }
            _ => self.release_orphaned_root(group, error, context).await,
        }
    }
}

/// A callback that authorizes a command's other proofs and adds the resulting rights to the
/// command.
pub(super) type FurtherDecisions<'a> =
    dyn Fn(&SystemView, &mut Command) -> Result<(), Failure> + Sync + 'a;

/// Returns the reach to send for the source of a transfer. `None` means that the target's reach
/// applies to the source too.
pub(super) fn source_reach(source: Option<Reach>, target: Option<&Reach>) -> Option<Reach> {
    (source.as_ref() != target).then(|| source.unwrap_or_default())
}

/// Returns the time for which the account must pause before its command can succeed.
fn pause_after(error: &ProposeError) -> Duration {
    match error {
        ProposeError::Rejected(rejection) if rejection.code() == RejectionCode::TooFrequent => {
            Duration::from_secs(rejection.value)
        }
        _ => Duration::ZERO,
    }
}

fn rejection_code(error: &ProposeError) -> Option<RejectionCode> {
    let ProposeError::Rejected(rejection) = error else { return None };
    Some(rejection.code())
}

/// Converts an error, and leaves out details about folders and people that the caller may not be
/// allowed to see.
fn failure_for<A: Action, S: Subject>(
    service: &Service,
    proof: &Authorized<A, S>,
    mut error: ProposeError,
) -> Failure {
    if let ProposeError::Rejected(rejection) = &mut error
        && proof.reach().is_some()
        && matches!(rejection.code(), RejectionCode::QuotaExceeded | RejectionCode::HoldsWorkspace)
    {
        rejection.detail.clear();
    }
    // The detail names the holder of the lock.
    if let ProposeError::Rejected(rejection) = &mut error
        && rejection.code() == RejectionCode::Locked
        && !Outsiders::of(&service.metadata().system_stale(), proof.who())
            .is_ok_and(|outsiders| outsiders.are_none())
    {
        rejection.detail.clear();
    }
    let failure = Failure::from(error);
    if failure.code != ErrorCode::Forbidden {
        return failure;
    }
    let view = service.metadata().system_stale();
    gate::blame_proxy(&view, proof.who(), A::ACTION, &proof.subject().resource(), failure)
}
