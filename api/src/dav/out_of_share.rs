//! A MOVE out of a share, which is served as a copy and a deletion.
//!
//! The entry itself must stay, or a member could read its older versions. But a refusal does harm
//! too: a desktop retries indefinitely, and rclone has already deleted the target.
//!
//! Invariant: the original goes to the share's recycle bin, and only in the state that was copied.

use axum::response::Response;
use http::request::Parts;
use skep_metadata::wire::meta::v1::{Entry, Precondition};
use skep_ports::error_code::{ErrorCode, Failure};

use super::path::Mount;
use super::transfer::{TransferHeaders, copy_parsed};
use super::transfer_job::{earlier_answer, with_lists};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::request::dav_address::DavArea;
use crate::service::desktops::is_desktop;
use crate::service::files::locks::{ConditionCheck, LockAccess};
use crate::service::files::subtree::has_restrictions;
use crate::service::files::tree::{DeleteRequest, StatRequest};
use crate::service::paths::user_path::UserPath;

/// Returns true if a move takes an entry out of a share, and neither end is in a recycle bin.
pub(super) fn leaves_share(caller: &Caller, from: &UserPath, to: &UserPath) -> bool {
    let is_leaving = caller.place(from.clone()).is_ok_and(|place| {
        place.is_share()
            && !place.is_workspace_root()
            && !place.is_in_recycle_bin()
            && !place.has_same_root(to)
    });
    is_leaving && caller.place(to.clone()).is_ok_and(|place| !place.is_in_recycle_bin())
}

/// Copies an entry, and recycles the original. The files keep their ETags, on which the client's
/// next uploads depend.
pub(super) async fn move_out_of_share(
    caller: &Caller,
    from: &UserPath,
    mut transfer: TransferHeaders,
    parts: &Parts,
) -> Result<Response, Failure> {
    let caller = &caller.clone().keeping_version_ids();
    let service = caller.service();
    let source = caller.at::<WriteTree>(from)?;
    let earlier = earlier_answer(caller, &transfer).await?;
    // The copy evaluates the `If` header, which may be about the target alone.
    let context = with_lists(caller.context(), Vec::new()).continued();
    let original = match service.stat(caller.at(from)?, StatRequest::default(), &context).await {
        Err(failure) if failure.code == ErrorCode::NotFound => return earlier.ok_or(failure),
        found => found?,
    };
    if earlier.is_some() {
        let why = "an earlier attempt has made the copy; compare the two, then delete this one";
        return Err(Failure::new(ErrorCode::Conflict, format!("{from}: {why}")));
    }
    let unchanged = Precondition {
        entry: original.entry.clone(),
        etags_any: vec![original.etag.clone()],
        ..Precondition::default()
    };
    // On a desktop, the person has already moved the local file.
    if !(is_desktop(caller) && Mount::of(parts.uri.path()).area == DavArea::Sync) {
        // A move that is going to fail must not replace its target first.
        let condition = transfer.request.condition.replace(unchanged.clone());
        let check = ConditionCheck { condition, access: LockAccess::Removal };
        service.check_conditions(source, check, &context).await?;
        refuse_restricted(caller, from, &original).await?;
    }
    let copied = copy_parsed(&caller.continued(), from, transfer, parts).await?;
    let request = DeleteRequest { permanently: false, condition: Some(unchanged) };
    service.delete(caller.at(from)?, request, &context.continued()).await?;
    Ok(copied)
}

async fn refuse_restricted(caller: &Caller, from: &UserPath, entry: &Entry) -> Result<(), Failure> {
    let datasource = caller.place(from.clone())?.datasource();
    if has_restrictions(caller, datasource, entry).await? {
        let why = "it is or holds something with restricted access, which would be lifted outside \
                   the share; ask its owner to move it";
        return Err(Failure::new(ErrorCode::Forbidden, format!("{from}: {why}")));
    }
    Ok(())
}
