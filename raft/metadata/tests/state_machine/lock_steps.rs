//! Builders and random steps for lock commands. The RocksDB tests in `skep-raft` use them too.

use proptest::prelude::*;
use skep_metadata::wire::meta::v1::tree_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, Command, CreateFolder, Done, ExpireLocks, LockKind, MoveEntry, Proposal, RefreshLock,
    Rejection, RemoveLock, SetLock, StateList, new_content, outcome,
};

use super::group::{Group, delete_of, id, path, put_of, rename_of, tree};

/// The sender of a command (user 1 or 2) and the tokens it presents.
#[derive(Clone, Default)]
pub(crate) struct By {
    pub(crate) user: u64,
    pub(crate) tokens: Vec<u64>,
    pub(crate) fence: u64,
    pub(crate) lists: Vec<StateList>,
}

pub(crate) const ANA: u64 = 1;

pub(crate) const BEN: u64 = 2;

pub(crate) fn by(user: u64) -> By {
    By { user, ..By::default() }
}

impl By {
    pub(crate) fn with(mut self, token: u64) -> Self {
        self.tokens.push(token);
        self
    }

    pub(crate) fn fenced(self, fence: u64) -> Self {
        Self { fence, ..self }
    }

    pub(crate) fn run(self, group: &mut Group, what: What) -> Result<Done, Rejection> {
        let login = if self.user == ANA { "ana" } else { "ben" }.to_owned();
        let command = Command {
            actor: Some(Actor { user: id(self.user), login }),
            lock_tokens: self.tokens.into_iter().map(id).collect(),
            fence: self.fence,
            state_lists: self.lists,
            what: Some(tree(what)),
            ..Command::default()
        };
        let proposal = Proposal { command: Some(command), ..Proposal::default() };
        let outcome = group.batch(vec![proposal]).remove(0);
        match outcome.what.unwrap() {
            outcome::What::Done(done) => Ok(done),
            outcome::What::Rejection(rejection) => Err(rejection),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn put(self, group: &mut Group, at: &str) -> Result<Done, Rejection> {
        let put =
            put_of(at, group.id(), group.id(), 1, new_content::From::Inlined(b"x".to_vec().into()));
        self.run(group, What::PutFile(put))
    }

    pub(crate) fn mkdir(self, group: &mut Group, at: &str) -> Result<Done, Rejection> {
        let create = CreateFolder { path: path(at), entry: group.id(), ..CreateFolder::default() };
        self.run(group, What::CreateFolder(create))
    }

    pub(crate) fn delete(self, group: &mut Group, at: &str) -> Result<Done, Rejection> {
        self.run(group, What::DeleteEntry(delete_of(at)))
    }

    pub(crate) fn rename(self, group: &mut Group, from: &str, to: &str) -> Result<Done, Rejection> {
        self.run(group, What::MoveEntry(MoveEntry { overwrite: true, ..rename_of(from, to) }))
    }

    pub(crate) fn lock(
        self,
        group: &mut Group,
        at: &str,
        token: u64,
        how: How,
    ) -> Result<Done, Rejection> {
        let set = SetLock {
            path: path(at),
            token: id(token),
            lifetime_seconds: how.seconds,
            shared: how.shared,
            deep: how.deep,
            kind: if how.content { LockKind::Content } else { LockKind::Webdav }.into(),
            entry: group.id(),
            version: group.id(),
            ..SetLock::default()
        };
        self.run(group, What::SetLock(set))
    }

    pub(crate) fn refresh(
        self,
        group: &mut Group,
        at: &str,
        token: u64,
        seconds: u64,
    ) -> Result<Done, Rejection> {
        self.run(
            group,
            What::RefreshLock(RefreshLock {
                path: path(at),
                token: id(token),
                lifetime_seconds: seconds,
            }),
        )
    }

    pub(crate) fn unlock(self, group: &mut Group, at: &str, token: u64) -> Result<Done, Rejection> {
        self.run(
            group,
            What::RemoveLock(RemoveLock {
                path: path(at),
                token: id(token),
                ..RemoveLock::default()
            }),
        )
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct How {
    pub(crate) seconds: u64,
    pub(crate) shared: bool,
    pub(crate) deep: bool,
    pub(crate) content: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Step {
    Put(usize),
    Make(usize),
    Delete(usize),
    Move(usize, usize),
    Lock(usize, u64, How),
    Refresh(usize, u64),
    Unlock(usize, u64),
    Expire,
}

pub(crate) const EXCLUSIVE: How = How { seconds: 60, shared: false, deep: false, content: false };
pub(crate) const DEEP: How = How { deep: true, ..EXCLUSIVE };
pub(crate) const SHARED: How = How { shared: true, ..EXCLUSIVE };
pub(crate) const CONTENT: How = How { content: true, ..EXCLUSIVE };

pub(crate) const PLACES: [&str; 7] = ["/a", "/a/b", "/a/b/c", "/a/d", "/e", "/e/b", "/e/b/c"];

fn how() -> impl Strategy<Value = How> {
    (1..20_u64, any::<bool>(), any::<bool>(), 0..4_u8).prop_map(
        |(seconds, shared, deep, content)| match content {
            0 => How { seconds, ..CONTENT },
            _ => How { seconds, shared, deep, content: false },
        },
    )
}

pub(crate) fn step() -> impl Strategy<Value = Step> {
    let place = || 0..PLACES.len();
    prop_oneof![
        3 => place().prop_map(Step::Put),
        3 => place().prop_map(Step::Make),
        1 => place().prop_map(Step::Delete),
        2 => (place(), place()).prop_map(|(from, to)| Step::Move(from, to)),
        5 => (place(), 20..26_u64, how()).prop_map(|(at, token, how)| Step::Lock(at, token, how)),
        1 => (place(), 20..26_u64).prop_map(|(at, token)| Step::Refresh(at, token)),
        1 => (place(), 20..26_u64).prop_map(|(at, token)| Step::Unlock(at, token)),
        1 => Just(Step::Expire),
    ]
}

pub(crate) fn take(
    group: &mut Group,
    user: u64,
    token: u64,
    seconds: u64,
    step: &Step,
) -> Result<Done, Rejection> {
    group.clock += seconds * 1_000_000;
    let caller = by(user).with(token);
    let at = |place: &usize| PLACES[*place];
    match step {
        Step::Put(place) => caller.put(group, at(place)),
        Step::Make(place) => caller.mkdir(group, at(place)),
        Step::Delete(place) => caller.delete(group, at(place)),
        Step::Move(from, to) => caller.rename(group, at(from), at(to)),
        Step::Lock(place, token, how) => caller.lock(group, at(place), *token, *how),
        Step::Refresh(place, token) => caller.refresh(group, at(place), *token, 9),
        Step::Unlock(place, token) => caller.unlock(group, at(place), *token),
        Step::Expire => caller.run(group, What::ExpireLocks(ExpireLocks { limit: 2 })),
    }
}
