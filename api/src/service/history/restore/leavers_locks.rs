//! Breaks the locks of a leaver, who cannot release them, before the operator restores that home.

use skep_metadata::wire::meta::v1::{
    EntryPath, HeldLock, LockKind, LocksQuery, RemoveLock, TreeCommand, answer, command, query,
    tree_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;

/// Breaks the locks that the user of a place's home holds in that home.
pub(super) async fn release(
    service: &Service,
    proof: &Authorized<Administer, Cluster>,
    place: &Place,
    context: &RequestContext,
) -> Result<(), Failure> {
    let wanted = LocksQuery { path: Some(place.root()), below: true, members_only: false };
    let answer = service.query_as_cluster(place.datasource(), query::What::Locks(wanted)).await?;
    let Some(answer::What::Locks(page)) = answer.what else { return Ok(()) };
    for HeldLock { lock, entry, .. } in page.locks {
        let lock = lock.unwrap_or_default();
        // Others may still be working in a document that the leaver has opened.
        if lock.kind() == LockKind::Editor
            || record_id(&lock.owner.unwrap_or_default().user) != place.home_user()
        {
            continue;
        }
        let what = Some(tree_command::What::RemoveLock(RemoveLock {
            path: Some(EntryPath::new(entry, Vec::new())),
            token: lock.token,
            anybodys: true,
            ..RemoveLock::default()
        }));
        let what = command::What::Tree(TreeCommand { what });
        let context = context.once().continued();
        if let Err(failure) = service.propose(proof, place.group(), what, &context).await
            && !matches!(failure.code, ErrorCode::LockLost | ErrorCode::NotFound)
        {
            return Err(failure);
        }
    }
    Ok(())
}
