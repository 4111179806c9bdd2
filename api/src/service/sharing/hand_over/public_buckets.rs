//! Presents the bucket policies of a user as links, so that a hand-over judges them alike.

use bytes::Bytes;
use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{LinkRecord, WorkspaceRecord, WorkspaceScope};
use skep_ports::error_code::Failure;

/// Returns a link to the root of each bucket that the user has published. It is never stored.
pub(super) fn as_links(view: &SystemView, user: &[u8]) -> Result<Vec<WorkspaceRecord>, Failure> {
    let mut buckets = view.workspaces_in(WorkspaceClass::PublicBuckets)?;
    buckets.retain(|it| it.public_reading.as_ref().is_some_and(|policy| policy.author == user));
    for bucket in &mut buckets {
        bucket.set_scope(WorkspaceScope::Link);
        bucket.link = Some(LinkRecord::default());
        bucket.owner = Bytes::copy_from_slice(user);
        bucket.label = format!("s3://{}", bucket.slug);
        for root in &mut bucket.roots {
            root.from_workspace.clone_from(&bucket.id);
            root.from_root.clone_from(&root.entry);
        }
    }
    Ok(buckets)
}

pub(super) fn ids(view: &SystemView, user: &[u8]) -> Result<Vec<Bytes>, Failure> {
    Ok(as_links(view, user)?.into_iter().map(|bucket| bucket.id).collect())
}
