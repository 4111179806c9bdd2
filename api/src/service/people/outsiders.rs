//! Takes the names of people from whom a caller is kept apart off what they did to files.
//!
//! Invariant: nothing changes for a caller who is not kept apart.

use std::collections::BTreeMap;

use skep_metadata::state::people::RoleHolder;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{Actor, ChangesPage};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::Viewer;
use crate::auth::authenticator::SignedIn;
use crate::service::Service;

/// The name that replaces a hidden one. New logins are in lower case, so it is nobody's.
pub(crate) const SOMEBODY: &str = "Somebody";

/// The people from whom one caller is kept apart. Deleted accounts count, since their groups are
/// no longer known. The visitors of links do not.
pub(crate) struct Outsiders {
    /// `None` unless the caller is kept apart.
    viewer: Option<Viewer>,
    by_login: BTreeMap<String, bool>,
}

impl Outsiders {
    /// Accepts any caller, also one with a scoped token or without an account.
    pub(crate) fn of(view: &SystemView, who: &SignedIn) -> Result<Self, Failure> {
        let account = view.user(who.identity().user)?;
        let viewer = account.map(|_exists| Viewer::asking(view, who)).transpose()?;
        let viewer = viewer.filter(|viewer| !viewer.subjects.circles().is_empty());
        Ok(Self { viewer, by_login: BTreeMap::new() })
    }

    pub(crate) fn are_none(&self) -> bool {
        self.viewer.is_none()
    }

    pub(crate) fn include(&self, id: RecordId) -> Result<bool, Failure> {
        self.viewer.as_ref().map_or(Ok(false), |viewer| viewer.is_apart_from(id))
    }

    /// Replaces the login of an outsider. Returns true if it did.
    pub(crate) fn conceal(&mut self, login: &mut String) -> Result<bool, Failure> {
        let Some(viewer) = self.viewer.as_ref().filter(|_| !login.is_empty()) else {
            return Ok(false);
        };
        let is_outsider = match self.by_login.get(login.as_str()) {
            Some(known) => *known,
            None => match viewer.view.user_by_login(login)? {
                Some(user) => viewer.is_outsider(&RoleHolder::User(user)),
                // A visitor acts under the id of the link.
                None => login.parse::<RecordId>().is_err(),
            },
        };
        self.by_login.insert(login.clone(), is_outsider);
        if is_outsider {
            SOMEBODY.clone_into(login);
        }
        Ok(is_outsider)
    }
}

/// Replaces the logins of outsiders among the authors of an answer. The local view is at least as
/// recent as the one that authorized the question.
///
/// Public: this only removes something from an answer.
pub(crate) fn conceal_authors<'a>(
    service: &Service,
    who: &SignedIn,
    authors: impl IntoIterator<Item = &'a mut Option<Actor>>,
) -> Result<(), Failure> {
    let others = authors.into_iter().flatten().filter(|it| it.login != who.identity().login);
    let mut others = others.peekable();
    if others.peek().is_none() {
        return Ok(());
    }
    let mut outsiders = Outsiders::of(&service.metadata().system_stale(), who)?;
    others.try_for_each(|author| outsiders.conceal(&mut author.login).map(drop))
}

/// Like [`conceal_authors`], for a page of the change feed.
///
/// Public: this only removes something from an answer.
pub(crate) fn conceal_changes(
    service: &Service,
    who: &SignedIn,
    mut page: ChangesPage,
) -> Result<ChangesPage, Failure> {
    let changes = page.changes.iter_mut().filter_map(|shown| shown.change.as_mut());
    conceal_authors(service, who, changes.map(|change| &mut change.actor))?;
    Ok(page)
}
