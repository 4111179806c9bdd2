//! Locks buckets, and changes the holds of their versions.
//!
//! Invariant: a workspace is marked as locked before its root is, and until that root is gone. So
//! it cannot be deleted or get another root while it has a hold, even if a node dies in between.

use skep_metadata::state::limits::DEFAULT_RETENTION_DAYS_MAX;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::set_root_rules::Part;
use skep_metadata::wire::meta::v1::{
    KeysQuery, LockRule, ObjectQuery, PutWorkspace, SetHold, WorkspaceCommand, WorkspaceRecord,
    command, key_command, workspace_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{KeyRoot, ObjectPath, buckets, on_keys, rules};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::service::is_outdated;
use crate::service::people::identity::record_id;

/// The attribute of a workspace that limits new retentions to a number of days.
pub(super) const DAYS_MAX: &str = "S3_RETENTION_DAYS_MAX";

/// Sets the default retention of a versioned bucket. Only an administrator locks it at first.
pub(crate) async fn set_rule(caller: &Caller, name: &str, rule: LockRule) -> Result<(), Failure> {
    let bucket = buckets::configurable(caller, name)?;
    check_length(caller.view(), &bucket, rule.total_days())?;
    if !bucket.is_locked {
        mark(caller, &bucket, true).await?;
    }
    rules::set(caller, name, Part::Lock(rule)).await
}

/// Versions and locks a bucket that has just been created, or whose creation was interrupted.
pub(crate) async fn lock_new(caller: &Caller, name: &str) -> Result<(), Failure> {
    let caller = &caller.refreshed(&caller.context().continued()).await?;
    if rules::get(caller, name).await?.lock.is_some() {
        return Ok(());
    }
    let root = vec![KeyRoot::new(caller.at(&name.parse()?)?, 1)];
    let first = KeysQuery { limit: 1, with_versions: true, ..KeysQuery::default() };
    if !super::list(caller, root, first).await?.keys.is_empty() {
        let why = format!("{name} already exists, without object lock");
        return Err(Failure::new(ErrorCode::AlreadyExists, why));
    }
    let _proof = caller.administer().map_err(|failure| failure.at("enabling object lock"))?;
    rules::set(caller, name, Part::Versioned(true)).await?;
    set_rule(caller, name, LockRule::default()).await
}

/// Sets or clears the mark of a workspace, if it still has the roots of `bucket`.
pub(super) async fn mark(
    caller: &Caller,
    bucket: &WorkspaceRecord,
    is_locked: bool,
) -> Result<(), Failure> {
    let proof = caller.administer().map_err(|failure| failure.at("enabling object lock"))?;
    let service = caller.service();
    let context = caller.context().continued();
    loop {
        let view = service.metadata().system(context.deadline()).await?;
        let was = view.workspace(record_id(&bucket.id))?.filter(|was| was.roots == bucket.roots);
        let was = was.ok_or_else(|| Failure::not_found(&bucket.slug))?;
        let put = workspace_command::What::PutWorkspace(PutWorkspace {
            changed_at_was: was.changed_at,
            workspace: Some(WorkspaceRecord { is_locked, ..was }),
            may_overlap: false,
        });
        let what = command::What::Workspace(WorkspaceCommand { what: Some(put) });
        let done = service.propose(&proof, GroupId::SYSTEM, what, &context).await.map(drop);
        if !is_outdated(&done, &context) {
            return done;
        }
    }
}

/// Refuses a longer retention than an administrator allows. A malformed limit allows none.
pub(crate) fn check_length(
    view: &SystemView,
    bucket: &WorkspaceRecord,
    days: u64,
) -> Result<(), Failure> {
    match bucket.attributes.get(DAYS_MAX) {
        Some(most) if days > most.trim_matches('"').parse::<u64>().unwrap_or(0) => {
            let why = format!("{DAYS_MAX} limits retentions in {} to {most} days", bucket.slug);
            Err(Failure::new(ErrorCode::Forbidden, why))
        }
        None if days > DEFAULT_RETENTION_DAYS_MAX
            && bucket.created_at >= buckets::level_four_at(view)? =>
        {
            let why = format!("a retention lasts at most 100 years, unless {DAYS_MAX} allows more");
            Err(Failure::new(ErrorCode::Forbidden, why))
        }
        Some(_) | None => Ok(()),
    }
}

/// Applies the change in `wanted` to the version `id` of a key.
pub(crate) async fn set(
    caller: &Caller,
    object: &ObjectPath,
    id: u64,
    wanted: SetHold,
) -> Result<(), Failure> {
    let proof = caller.at::<WriteContent>(&object.path)?;
    let path = Some(proof.subject().entry());
    let set = key_command::What::SetHold(SetHold {
        version: Some(ObjectQuery { path, is_folder: object.is_folder, id: Some(id) }),
        may_lift_legal_hold: caller.administer().is_ok(),
        ..wanted
    });
    caller.service().propose_tree(&proof, on_keys(set), caller.context()).await.map(drop)
}
