//! A system group and one datasource, used the way a gateway uses them. All ids are numbers.

use skep_metadata::state::rights::{
    Action, Decision, Facts, Identity, Resource, Target, bits, decide,
};
use skep_metadata::wire::meta::v1::{
    self as meta, Command, Done, Reach, Rejection, UserProfile, UserRecord, WorkspaceRecord,
    WorkspaceRoot, WorkspaceScope, answer, command, identity_command, outcome, query, tree_command,
    workspace_command,
};
use skep_placement::ids::{DatasourceId, RecordId};

use super::group::{Group, delete_of, id, path, put_of, tree};
use super::system::made;

pub(crate) const EVERYBODY: u64 = 0;
pub(crate) const ANA: u64 = 101;
pub(crate) const BOB: u64 = 102;
pub(crate) const SALES: u64 = 201;
pub(crate) const OFFICE: u64 = 501;
pub(crate) const CELL: u64 = 601;
pub(crate) const LINK: u64 = 701;

pub(crate) struct World {
    pub(crate) system: Group,
    pub(crate) files: Group,
}

pub(crate) fn record_id(number: u64) -> RecordId {
    RecordId::try_from(id(number).as_ref()).unwrap()
}

/// Returns the identity of a user, or of a link's visitors.
pub(crate) fn who(number: u64) -> Identity {
    Identity { link: number >= LINK, ..Identity::of_link(record_id(number), 0) }
}

pub(crate) fn grant_of(
    role: u64,
    workspace: u64,
    rights: Option<u32>,
    rows: &[(u64, u32)],
) -> meta::GrantRecord {
    let row = |&(entry, rights): &(u64, u32)| meta::EntryRights {
        datasource: 1,
        entry: id(entry),
        rights,
        restricts_since: 0,
    };
    let (user, workspace, at) = (id(role), id(workspace), rows.iter().map(row).collect());
    meta::GrantRecord { user, workspace, rights, at, ..Default::default() }
}

pub(crate) fn root_at(entry: u64) -> WorkspaceRoot {
    WorkspaceRoot { datasource: 1, entry: id(entry), name: entry.to_string(), ..Default::default() }
}

pub(crate) fn submit(group: &mut Group, command: Command) -> Result<Done, Rejection> {
    let proposal = meta::Proposal { command: Some(command), ..Default::default() };
    match group.batch(vec![proposal]).remove(0).what.unwrap() {
        outcome::What::Done(done) => Ok(done),
        outcome::What::Rejection(rejection) => Err(rejection),
        other => panic!("an outcome of another kind: {other:?}"),
    }
}

pub(crate) fn moving(from: &str, to: &str) -> tree_command::What {
    let (from, to) = (path(from), path(to));
    tree_command::What::MoveEntry(meta::MoveEntry {
        from,
        to,
        overwrite: true,
        ..Default::default()
    })
}

pub(crate) fn destroying(at: &str) -> tree_command::What {
    let delete = delete_of(at);
    tree_command::What::DeleteEntry(delete)
}

impl World {
    pub(crate) fn empty() -> Self {
        Self { system: made(), files: Group::datasource() }
    }

    /// Builds the workspace `OFFICE` on the folder `w`, which Ana and Bob of `SALES` may write.
    pub(crate) fn office() -> Self {
        let mut world = Self::empty();
        for folder in ["w", "w/hr", "w/plans", "w/plans/old", "outside"] {
            world.files.mkdir(folder).unwrap();
        }
        for file in ["w/a", "w/hr/pay", "w/plans/plan", "w/z"] {
            world.files.put(file, b"text").unwrap();
        }
        world.user_group(SALES, EVERYBODY);
        for user in [ANA, BOB] {
            world.user(user, |user| user.group = id(SALES));
        }
        let root = root_at(world.entry("w"));
        world.workspace(OFFICE, |office| office.roots = vec![root]);
        world.grant(SALES, OFFICE, Some(bits::ALL), &[]);
        world
    }

    /// Advances both clocks by a second. Returns an instant between the changes before and after.
    pub(crate) fn tick(&mut self) -> u64 {
        self.system.clock += 1_000_000;
        self.files.clock = self.system.clock;
        self.system.clock - 1
    }

    pub(crate) fn facts(&self) -> Facts {
        Facts { now_micros: self.system.clock, ..Facts::default() }
    }

    pub(crate) fn identity(&mut self, what: identity_command::What) -> Result<Done, Rejection> {
        self.system.run(command::What::Identity(meta::IdentityCommand { what: Some(what) }))
    }

    pub(crate) fn sharing(&mut self, what: workspace_command::What) {
        let command = meta::WorkspaceCommand { what: Some(what) };
        self.system.run(command::What::Workspace(command)).unwrap();
    }

    /// Creates or changes a user.
    pub(crate) fn user(&mut self, number: u64, change: impl FnOnce(&mut UserRecord)) {
        let known = self.system.view().user(record_id(number)).unwrap().unwrap_or_default();
        let mut user = UserRecord { id: id(number), login: format!("u{number}"), ..known };
        change(&mut user);
        let put = meta::PutUser { changed_at_was: user.changed_at, user: Some(user) };
        self.identity(identity_command::What::PutUser(put)).unwrap();
    }

    pub(crate) fn external_user(&mut self, number: u64) {
        self.user(number, |user| user.set_profile(UserProfile::Shared));
    }

    pub(crate) fn user_group(&mut self, number: u64, parent: u64) {
        let (name, above) = (format!("g{number}"), vec![id(parent)]);
        let group = meta::UserGroupRecord { id: id(number), name, above, ..Default::default() };
        let put = meta::PutUserGroup { group: Some(group), changed_at_was: 0 };
        self.identity(identity_command::What::PutUserGroup(put)).unwrap();
    }

    pub(crate) fn role(&mut self, number: u64, change: impl FnOnce(&mut meta::RoleRecord)) {
        let mut role =
            meta::RoleRecord { id: id(number), label: "role".to_owned(), ..Default::default() };
        change(&mut role);
        let put = meta::PutRole { role: Some(role), changed_at_was: 0 };
        self.identity(identity_command::What::PutRole(put)).unwrap();
    }

    pub(crate) fn set_roles(&mut self, user: u64, roles: &[u64]) {
        let roles = roles.iter().copied().map(id).collect();
        let set = meta::SetRoles { user: id(user), roles, ..Default::default() };
        self.identity(identity_command::What::SetRoles(set)).unwrap();
    }

    pub(crate) fn join(&mut self, user: u64, team: u64) {
        let set = meta::SetMembers { team: id(team), add: vec![id(user)], remove: Vec::new() };
        self.identity(identity_command::What::SetMembers(set)).unwrap();
    }

    pub(crate) fn record(&self, workspace: u64) -> WorkspaceRecord {
        let known = self.system.view().workspace(record_id(workspace)).unwrap().unwrap_or_default();
        WorkspaceRecord { id: id(workspace), slug: format!("w{workspace}"), ..known }
    }

    /// Creates or changes an admin workspace.
    pub(crate) fn workspace(&mut self, number: u64, change: impl FnOnce(&mut WorkspaceRecord)) {
        let mut record = self.record(number);
        record.set_scope(WorkspaceScope::Admin);
        change(&mut record);
        let (changed_at_was, workspace) = (record.changed_at, Some(record));
        let put = meta::PutWorkspace { workspace, changed_at_was, may_overlap: true };
        self.sharing(workspace_command::What::PutWorkspace(put));
    }

    /// Creates or changes a share. Its members stay.
    pub(crate) fn share(&mut self, number: u64, change: impl FnOnce(&mut WorkspaceRecord)) {
        let mut record = self.record(number);
        // The address of a deleted link stays reserved, so each new link needs another one.
        let fresh = || format!("link-address-{number}-{}", self.system.clock);
        let hash = record.link.as_ref().map_or_else(fresh, |link| link.hash.clone());
        change(&mut record);
        record.set_scope(if number >= LINK { WorkspaceScope::Link } else { WorkspaceScope::Room });
        if let Some(link) = &mut record.link {
            link.hash = hash;
        }
        let grants = self.system.view().grants_on(record_id(number)).unwrap();
        let put = meta::PutShare {
            changed_at_was: record.changed_at,
            workspace: Some(record),
            grants,
            ..Default::default()
        };
        self.tick();
        self.sharing(workspace_command::What::PutShare(put));
        self.tick();
    }

    /// Lets Ana share an entry of `OFFICE`, either with Bob in `CELL` or as `LINK`.
    pub(crate) fn share_from_office(&mut self, number: u64, at: &str, rights: u32) {
        let root = self.shared_root(at);
        let link = (number >= LINK).then(|| meta::LinkRecord { rights, ..Default::default() });
        self.share(number, |share| {
            (share.owner, share.roots, share.link) = (id(ANA), vec![root], link);
        });
        if number < LINK {
            self.member(number, BOB, Some(rights));
        }
    }

    pub(crate) fn shared_root(&self, at: &str) -> WorkspaceRoot {
        let (from_workspace, from_root) = (id(OFFICE), id(self.entry("w")));
        WorkspaceRoot { from_workspace, from_root, ..root_at(self.entry(at)) }
    }

    /// Sets a member's rights in a cell, or removes the member.
    pub(crate) fn member(&mut self, cell: u64, role: u64, rights: Option<u32>) {
        let mut change = meta::ChangeMembers { workspace: id(cell), ..Default::default() };
        match rights {
            Some(_) => change.put.push(grant_of(role, cell, rights, &[])),
            None => change.remove.push(id(role)),
        }
        self.sharing(workspace_command::What::ChangeMembers(change));
    }

    pub(crate) fn put_grant(&mut self, grant: meta::GrantRecord) -> Result<Done, Rejection> {
        let put = meta::PutGrants { put: vec![grant], ..Default::default() };
        self.identity(identity_command::What::PutGrants(put))
    }

    pub(crate) fn grant(
        &mut self,
        role: u64,
        workspace: u64,
        rights: Option<u32>,
        rows: &[(&str, u32)],
    ) {
        let rows: Vec<_> = rows.iter().map(|(at, rights)| (self.entry(at), *rights)).collect();
        self.put_grant(grant_of(role, workspace, rights, &rows)).unwrap();
    }

    pub(crate) fn deny(&mut self, role: u64, at: &str) {
        self.grant(role, 0, None, &[(at, 0)]);
    }

    /// Returns the number of the entry at a path.
    pub(crate) fn entry(&self, at: &str) -> u64 {
        let entry = self.stat(&Reach::default(), at).unwrap().entry;
        u64::from_be_bytes(entry[8..].try_into().unwrap())
    }

    pub(crate) fn target(&self, entry: u64) -> Target {
        let found = self.files.query(query::What::Locate(meta::LocateQuery { entry: id(entry) }));
        let answer::What::Locate(located) = found else { panic!("{found:?}") };
        Target::of(DatasourceId(1), &located).unwrap()
    }

    pub(crate) fn decide(&self, who: &Identity, workspace: u64, action: Action) -> Decision {
        let resource = Resource::Workspace(record_id(workspace));
        decide(&self.system.view(), who, &self.facts(), action, &resource).unwrap()
    }

    pub(crate) fn reach_for(&self, who: &Identity, workspace: u64, action: Action) -> Reach {
        match self.decide(who, workspace, action) {
            Decision::Allowed { reach } => reach.as_deref().cloned().unwrap_or_default(),
            Decision::Denied { reason } => panic!("{reason}"),
        }
    }

    pub(crate) fn reach(&self, user: u64, workspace: u64) -> Reach {
        self.reach_for(&who(user), workspace, Action::SeeWorkspace)
    }

    pub(crate) fn run(
        &mut self,
        reach: &Reach,
        what: tree_command::What,
    ) -> Result<Done, Rejection> {
        let actor = Some(meta::Actor { user: id(BOB), login: "bob".to_owned() });
        let (reach, what) = (Some(reach.clone()), Some(tree(what)));
        submit(&mut self.files, Command { actor, reach, what, ..Command::default() })
    }

    pub(crate) fn new_file(&mut self, at: &str) -> meta::PutFile {
        let content = meta::new_content::From::Inlined("new".into());
        put_of(at, self.files.id(), self.files.id(), 3, content)
    }

    pub(crate) fn put(&mut self, reach: &Reach, at: &str) -> Result<Done, Rejection> {
        let put = self.new_file(at);
        self.run(reach, tree_command::What::PutFile(put))
    }

    pub(crate) fn recycle(
        &mut self,
        reach: &Reach,
        at: &str,
        root: &str,
    ) -> Result<Done, Rejection> {
        let (recycle_root, bin) = (path(root), self.files.id());
        let delete = meta::DeleteEntry { path: path(at), recycle_root, bin, ..Default::default() };
        self.run(reach, tree_command::What::DeleteEntry(delete))
    }

    pub(crate) fn ask(&self, reach: &Reach, what: query::What) -> answer::What {
        let query = meta::Query { what: Some(what), reach: Some(reach.clone()) };
        let state = self.files.store.snapshot();
        skep_metadata::query::answer(&*state, self.files.kind, &query).unwrap().what.unwrap()
    }

    pub(crate) fn stat(&self, reach: &Reach, at: &str) -> Option<meta::Entry> {
        let stat = meta::StatQuery { path: path(at), ..Default::default() };
        match self.ask(reach, query::What::Stat(stat)) {
            answer::What::Entry(entry) => Some(entry),
            _ => None,
        }
    }

    /// Lists the names in a folder at an instant, and checks the total.
    pub(crate) fn names(&self, reach: &Reach, folder: &str, at: u64) -> Vec<String> {
        let list =
            meta::ListQuery { path: path(folder), at, count_total: true, ..Default::default() };
        let found = self.ask(reach, query::What::List(list));
        let answer::What::List(page) = found else { panic!("{found:?}") };
        assert_eq!(page.total, page.entries.len() as u64);
        page.entries.into_iter().map(|entry| entry.name).collect()
    }
}
