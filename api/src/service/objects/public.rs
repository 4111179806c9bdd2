//! Opens buckets to strangers, closes them again, and lists them.
//!
//! Invariant: only somebody who could create a lasting link without a password opens a bucket.

use std::sync::Arc;

use skep_metadata::state::people::is_internal;
use skep_metadata::state::rights::{self, Facts, Identity};
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    LinkRecord, PublicReading, PutWorkspace, WorkspaceCommand, WorkspaceRecord, command,
    workspace_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::buckets;
use crate::app::Caller;
use crate::auth::rights::{Action, Authorized, ChangeAccount, ReadContent, ReadTree, Subject};
use crate::service::people::identity::record_id;
use crate::service::sharing::links::broken_rules;
use crate::service::{id_bytes, is_outdated};

/// Replaces a bucket's policy, and makes the caller its author.
pub(crate) async fn open(
    caller: &Caller,
    name: &str,
    mut public: PublicReading,
) -> Result<(), Failure> {
    let bucket = buckets::configurable(caller, name)?;
    check_may_publish(caller).map_err(|failure| failure.at("a public bucket counts as a link"))?;
    let proof = caller.at::<ReadContent>(&name.parse()?)?;
    public.author = id_bytes(caller.user().0);
    let last = caller.service().last_stamp(proof.subject().datasource()).await?;
    public.changed_at = caller.service().now_micros().max(last + 1);
    store(caller, &proof, &bucket, Some(Box::new(public))).await
}

fn check_may_publish(caller: &Caller) -> Result<(), Failure> {
    caller.as_if("PUT", "/a/share/link")?;
    if !caller.view().user(caller.user())?.is_some_and(|user| is_internal(&user)) {
        return Err(Failure::new(ErrorCode::Forbidden, "external users cannot share"));
    }
    let link = WorkspaceRecord { link: Some(LinkRecord::default()), ..WorkspaceRecord::default() };
    let broken = broken_rules(&link, &caller.view().sharing_rules()?, caller.facts().now_micros);
    broken.into_iter().next().map_or(Ok(()), |rule| Err(Failure::new(ErrorCode::Forbidden, rule)))
}

/// Deletes a bucket's policy. Its author and administrators need no right in the bucket for that.
pub(crate) async fn close(caller: &Caller, bucket: &WorkspaceRecord) -> Result<(), Failure> {
    if let Ok(proof) = caller.administer() {
        return store(caller, &proof, bucket, None).await;
    }
    if is_by(bucket, caller.user())
        && let Ok(proof) = caller.own::<ChangeAccount>()
    {
        return store(caller, &proof, bucket, None).await;
    }
    buckets::configurable(caller, &bucket.slug)?;
    store(caller, &caller.at::<ReadTree>(&bucket.slug.parse()?)?, bucket, None).await
}

async fn store<A: Action, S: Subject>(
    caller: &Caller,
    proof: &Authorized<A, S>,
    bucket: &WorkspaceRecord,
    public_reading: Option<Box<PublicReading>>,
) -> Result<(), Failure> {
    let context = caller.context().continued();
    loop {
        let view = caller.service().metadata().system(context.deadline()).await?;
        let was = view
            .workspace(record_id(&bucket.id))?
            .filter(|was| was.slug == bucket.slug && was.roots == bucket.roots)
            .ok_or_else(|| Failure::not_found(&bucket.slug))?;
        // Programs set their policy at each start, and a change of rights slows everybody.
        if was.public_reading.as_deref().map(undated) == public_reading.as_deref().map(undated) {
            return Ok(());
        }
        let put = workspace_command::What::PutWorkspace(PutWorkspace {
            changed_at_was: was.changed_at,
            workspace: Some(WorkspaceRecord { public_reading: public_reading.clone(), ..was }),
            may_overlap: false,
        });
        let what = command::What::Workspace(WorkspaceCommand { what: Some(put) });
        let done = caller.service().propose(proof, GroupId::SYSTEM, what, &context).await.map(drop);
        if !is_outdated(&done, &context) {
            return done;
        }
    }
}

fn undated(policy: &PublicReading) -> PublicReading {
    PublicReading { changed_at: 0, ..policy.clone() }
}

/// Returns true if a bucket has a policy that its author's rights and the sharing rules uphold.
pub(crate) fn is_open(caller: &Caller, bucket: &WorkspaceRecord) -> Result<bool, Failure> {
    is_upheld(caller.view(), caller.facts(), bucket)
}

pub(super) fn is_upheld(
    view: &SystemView,
    facts: &Facts,
    bucket: &WorkspaceRecord,
) -> Result<bool, Failure> {
    if bucket.public_reading.is_none() {
        return Ok(false);
    }
    let id = record_id(&bucket.id);
    let decision = rights::decide_at_best(
        view,
        &Identity::of_link(id, 0),
        facts,
        rights::Action::ReadTree,
        &rights::Resource::Workspace(id),
    )?;
    Ok(decision.is_allowed())
}

/// Returns the buckets whose policy the caller manages, of one author or of all, by name.
pub(crate) fn list(
    caller: &Caller,
    author: Option<RecordId>,
) -> Result<Vec<WorkspaceRecord>, Failure> {
    let mut found = caller.view().workspaces_in(WorkspaceClass::PublicBuckets)?;
    found.retain(|it| is_managed(caller, it) && author.is_none_or(|author| is_by(it, author)));
    found.sort_by(|one, other| one.slug.cmp(&other.slug));
    Ok(found)
}

/// Returns the bucket with this id, if it has a policy that the caller manages.
pub(crate) fn managed(
    caller: &Caller,
    id: RecordId,
) -> Result<Option<Arc<WorkspaceRecord>>, Failure> {
    Ok(caller.view().shared_workspace(id)?.filter(|bucket| is_managed(caller, bucket)))
}

fn is_managed(caller: &Caller, bucket: &WorkspaceRecord) -> bool {
    bucket.public_reading.is_some() && (caller.is_admin() || is_by(bucket, caller.user()))
}

fn is_by(bucket: &WorkspaceRecord, user: RecordId) -> bool {
    bucket.public_reading.as_ref().is_some_and(|public| public.author == user.0.as_slice())
}
