//! Removes locks whose holders have lost the right to change the locked entry. Otherwise somebody
//! who was removed from a cell could keep everyone else out for days. All who may change a file
//! can also remove an editor's lock. If that editor still runs, it saves without the lock.

use bytes::Bytes;
use skep_metadata::state::rights::{self, Holder, Question, bits};
use skep_metadata::wire::meta::v1::{
    HeldLock, LockKind, LocksQuery, RemoveLock, answer, query, tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Authorized, WriteTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;

impl Service {
    /// Removes those locks on an entry that are abandoned, and returns their number.
    ///
    /// # Errors
    /// [`ErrorCode::Forbidden`] if all must stay; [`ErrorCode::NotFound`],
    /// [`ErrorCode::Unknown`].
    pub async fn break_abandoned_locks(
        &self,
        mut proof: Authorized<WriteTree, Place>,
        context: &RequestContext,
    ) -> Result<u64, Failure> {
        let path = Some(proof.subject().entry());
        let question = query::What::Locks(LocksQuery {
            path: path.clone(),
            below: false,
            members_only: false,
        });
        let mut locks = match self.ask(&mut proof, question, context).await? {
            answer::What::Locks(page) => page.locks,
            other => return Err(absent_or_fault(proof.subject(), Some(other))),
        };
        if locks.is_empty() {
            return Ok(0);
        }
        let found = self.target_at(proof.subject(), context).await?;
        let target = found.target(proof.subject().datasource());
        locks.retain(|held| {
            target.chain.last().is_some_and(|entry| held.entry == entry.0.as_slice())
        });
        let is_of_editor =
            |held: &HeldLock| held.lock.as_ref().is_some_and(|it| it.kind() == LockKind::Editor);
        let (of_editors, mut locks): (Vec<_>, Vec<_>) = locks.into_iter().partition(is_of_editor);
        if !locks.is_empty() {
            let view = self.metadata().system(context.deadline()).await?;
            let now = self.now_micros();
            let editors = crate::request::account::run_blocking(move || {
                let question = Question { target: &target, needs: bits::CHANGE, draft: None };
                rights::who_may(&view, now, &question, None).map_err(Failure::from)
            })
            .await?;
            locks.retain(|held| {
                let owner = held.lock.as_ref().and_then(|lock| lock.owner.as_ref());
                let owner =
                    Holder::User(owner.map(|owner| record_id(&owner.user)).unwrap_or_default());
                !editors.groups_only && editors.lines.iter().all(|line| line.holder != owner)
            });
        }
        locks.extend(of_editors);
        if locks.is_empty() {
            let why = "you can only break an office editor's lock, or one whose holder may no \
                       longer change the entry";
            return Err(Failure::new(ErrorCode::Forbidden, why));
        }
        let mut broken = 0;
        for lock in locks.into_iter().filter_map(|held| held.lock) {
            // A lock that is not named by its token needs the right to change the entry.
            let is_named = lock.kind() == LockKind::Editor;
            let remove = RemoveLock {
                path: path.clone(),
                token: if is_named { Bytes::new() } else { lock.token },
                kind: lock.kind,
                editor_name: lock.editor_name,
                anybodys: true,
            };
            let what = tree_command::What::RemoveLock(remove);
            broken += self.propose_tree(&proof, what, &context.once()).await?.done.count;
        }
        Ok(broken)
    }
}
