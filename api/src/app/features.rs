//! The services that [`App`](super::App) needs from connectors and thumbnails. Both are in a higher
//! layer, so they implement these traits for it, and nothing in this layer imports them.

use futures_util::future::BoxFuture;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::UserRecord;
use skep_ports::Random;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;

use crate::request::context::RequestContext;
use crate::service::Service;

/// The purpose for which a password was sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum PasswordUse {
    /// It comes with every request, so a recent check suffices.
    Basic,
    /// It opens a session.
    SignIn,
    /// It confirms a change. The login is that of the caller's account, and nobody has typed it.
    Confirmation,
}

/// Yields the account that a password belongs to, and a view that contains it. Without the box,
/// this large future would enlarge that of every request.
pub(crate) type DirectoryCheck<'a> = BoxFuture<'a, Result<(UserRecord, SystemView), Failure>>;

pub(crate) trait WithConnectors {
    /// The caches and queues that all sign-ins through connectors share on a node.
    type Connectors;

    fn new_connectors(random: &dyn Random) -> Self::Connectors;

    /// Returns `None` if no directory is responsible for the login.
    fn ask_directory<'a>(
        &'a self,
        view: &'a SystemView,
        login: &str,
        password: &'a Secret,
        purpose: PasswordUse,
        context: &'a RequestContext,
    ) -> Result<Option<DirectoryCheck<'a>>, Failure>;

    fn is_in_directory(view: &SystemView, user: &UserRecord) -> Result<bool, Failure>;

    fn sync_due_connectors(&self) -> BoxFuture<'_, Result<(), Failure>>;
}

pub(crate) trait WithThumbnails {
    /// The node's cache of thumbnails, and its turns to make one.
    type Thumbnails;

    fn new_thumbnails(service: Service) -> Self::Thumbnails;
}
