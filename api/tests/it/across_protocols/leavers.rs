//! The accounts of those who have left, and the ways to their homes.
//!
//! An inherited home stays an area of its own, on which the administrator has a workspace.

use std::collections::BTreeMap;

use skep_api::service::history::restore::RestorePoint;

use super::places::{INHERITED, View};
use super::steps::User;
use super::world::World;
use crate::sharing::leavers_past;

struct Inheritance {
    leaver: User,
    heir: User,
    folder: String,
    instant: u64,
}

#[derive(Default)]
pub(super) struct Leavers {
    /// In the order of the hand-overs.
    inheritances: Vec<Inheritance>,
    /// The id that the answer to each deletion gave.
    deleted: BTreeMap<User, String>,
}

impl Leavers {
    pub(super) fn hand_over(&mut self, leaver: User, heir: User, instant: u64) {
        let folder = format!("{INHERITED}{}", self.name(leaver));
        self.inheritances.push(Inheritance { leaver, heir, folder, instant });
    }

    pub(super) fn delete(&mut self, user: User, id: String) {
        self.deleted.insert(user, id);
    }

    pub(super) fn had_home_at(&self, user: User, instant: u64) -> bool {
        self.inheritances.iter().all(|it| it.leaver != user || instant < it.instant)
    }

    /// Returns the login of a user, or the id of a deleted one.
    pub(super) fn name(&self, user: User) -> String {
        self.deleted.get(&user).cloned().unwrap_or_else(|| user.login())
    }

    /// Returns the folders from the top of the last heir's home down to an inherited one.
    pub(super) fn way_to(&self, leaver: User) -> Option<String> {
        let Inheritance { heir, folder, .. } =
            self.inheritances.iter().find(|it| it.leaver == leaver)?;
        Some(self.way_to(*heir).map_or_else(|| folder.clone(), |way| format!("{way}/{folder}")))
    }
}

/// The way in which the operator names the home of a user who is disabled or has left.
pub(super) struct OperatorPath {
    login: String,
    path: String,
}

impl OperatorPath {
    /// `through` is the owner or the last heir.
    pub(super) fn new(world: &World, owner: User, through: User, below: &[String]) -> Self {
        let top = world.top(if through == owner { View::Home } else { View::Inherited(owner) });
        let path = [&[top][..], below].concat().join("/");
        Self { login: world.leavers.borrow().name(through), path }
    }

    /// Runs `skep restore`, and returns its notes on what it skipped, or its refusal.
    pub(super) async fn restore(&self, world: &World, at: u64) -> Result<String, String> {
        let Self { login, path } = self;
        let point = RestorePoint { at, into_shares: true };
        let outcome = Box::pin(leavers_past::restore(&world.node, path, login, point)).await;
        let said = outcome.map(|it| it.skipped_notes.join("; ")).map_err(|it| it.to_string());
        world.trace(format_args!("  operator restores {path} as {login} -> {said:?}"));
        said
    }
}
