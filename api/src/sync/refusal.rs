//! Turns "not found" into a refusal with a reason, where the client shows a folder all the same.

use http::request::Parts;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::dav::path;
use crate::request::dav_address::{DavAddress, DavArea};
use crate::service::desktops::{CLOSED, closed_folders, is_desktop, workspaces};
use crate::service::paths::user_path::UserPath;

const ONLY_LISTS: &str = "nothing can be stored here; move it into one of the folders that the \
                          server provides";

/// The end of a sentence about something that fails if the top only lists the workspaces.
pub(super) const NEEDS_HOME: &str =
    "needs the home layout, which an administrator sets with `skep user sync-layout`";

/// The files that a request names.
pub(super) struct NamedPaths {
    path: Option<UserPath>,
    /// The path at which the request may create something.
    target: Option<UserPath>,
    is_listing: bool,
}

impl NamedPaths {
    pub(super) fn of(address: DavAddress<'_>, parts: &Parts) -> Self {
        let path = path::of_request(parts).ok().filter(|_| address.area == DavArea::Sync);
        let creates = matches!(parts.method.as_str(), "PUT" | "MKCOL" | "LOCK");
        let target = path.clone().filter(|_| creates).or_else(|| path::destination(parts).ok());
        Self { path, target, is_listing: parts.method == "PROPFIND" }
    }

    /// Returns the failure that the client is told.
    pub(super) async fn explain(&self, caller: &Caller, failure: Failure) -> Failure {
        match self.reason(&caller.continued(), failure.code).await {
            Ok(Some(why)) => Failure { code: ErrorCode::Forbidden, detail: why, ..failure },
            Ok(None) => failure,
            // A wrong 404 could make the client remove the folder.
            Err(other) => other,
        }
    }

    async fn reason(&self, caller: &Caller, code: ErrorCode) -> Result<Option<String>, Failure> {
        let is_missing = matches!(code, ErrorCode::NotFound | ErrorCode::ParentNotFound);
        if is_desktop(caller) && (is_missing || code == ErrorCode::Forbidden) {
            for path in [&self.path, &self.target].into_iter().flatten() {
                if workspaces::is_in_stub(caller, path).await? {
                    return Ok(Some(CLOSED.to_owned()));
                }
            }
            if let Some(path) = self.path.as_ref().filter(|_| is_missing && self.is_listing)
                && closed_folders::is_stub(caller, path).await?
            {
                return Ok(Some(CLOSED.to_owned()));
            }
        }
        let is_in_no_root = |target: &UserPath| {
            caller.at::<WriteTree>(target).is_err_and(|it| it.code == ErrorCode::NotFound)
        };
        let Some(target) = self.target.as_ref().filter(|it| is_missing && is_in_no_root(it)) else {
            return Ok(None);
        };
        let is_at_top = !caller.sync_folder().has_home() && is_in_no_root(&target.prefix(1));
        Ok(Some(if is_at_top {
            format!("{ONLY_LISTS}. Storing at the top {NEEDS_HOME}")
        } else {
            ONLY_LISTS.to_owned()
        }))
    }
}
