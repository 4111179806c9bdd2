//! Compares decisions, and their enforcement, with the reference evaluator in random worlds.
//!
//! A case is one caller asking for one right on one entry through one root above it. Visitors are
//! counted only on their own link. `SKEP_LONG=1` compares a million cases.

use std::cell::Cell;
use std::collections::BTreeSet;

use proptest::prelude::any;
use proptest::test_runner::{Config, TestRunner};
use skep_metadata::invariants;
use skep_metadata::level::Level;
use skep_metadata::state::rights::{
    self, Action, Decision, Holder, Identity, Question, Resource, bits,
};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    self as meta, Permission, Reach, RejectionCode, UserProfile, identity_command, tree_command,
    workspace_command,
};
use skep_placement::ids::{DatasourceId, EntryId};

use super::group::{id, path};
use super::indexes::check_lookups;
use super::rights_reference::Right::{self, Add, Change, Download, Read, Remove};
use super::rights_reference::{Asker, BIN, Person, Reference, Share, Space, Statement, Way};
use super::rights_world::{LINK, World, destroying, grant_of, moving, record_id, root_at, who};

const USERS: [u64; 5] = [101, 102, 103, 104, EXTERNAL];
const EXTERNAL: u64 = 105;
const GROUPS: [u64; 5] = [0, 201, 202, 203, 204];
const ROLES: [u64; 6] = [301, 302, 303, 304, 305, 306];
const TEAMS: [u64; 2] = [401, 402];
const WORKSPACES: [u64; 4] = [501, 502, 503, 504];
const SHARES: [u64; 5] = [601, 602, 603, LINK, LINK + 1];
const STEPS: usize = 40;

/// Each right with its bit, and the action with which a gateway asks for it.
const RIGHTS: [(Right, u32, Action); 5] = [
    (Read, bits::READ, Action::ReadTree),
    (Download, bits::DOWNLOAD, Action::ReadContent),
    (Add, bits::ADD, Action::WriteTree),
    (Change, bits::CHANGE, Action::WriteContent),
    (Remove, bits::REMOVE, Action::WriteTree),
];

type Allowed = BTreeSet<(Asker, Way, u64, Right)>;

#[test]
fn decisions_agree_with_the_reference_evaluator() {
    let wanted = if std::env::var_os("SKEP_LONG").is_some() { 1_000_000 } else { 200_000 };
    let (cases, allowed) = (Cell::new(0), Cell::new(0));
    while cases.get() < wanted {
        let config = Config {
            cases: 1,
            max_shrink_iters: 0,
            failure_persistence: None,
            ..Config::default()
        };
        let result = TestRunner::new(config).run(&any::<u64>(), |seed| {
            let mut pair = WorldPair::new(seed);
            let mut before = pair.compare(&cases);
            for step in 0..STEPS {
                if step == STEPS / 3 {
                    pair.world.system.rise_to(Level::FOUR);
                }
                before = pair.step(&before, &cases);
                allowed.set(allowed.get() + before.len());
            }
            pair.world.files.check();
            Ok(())
        });
        result.unwrap();
    }
    println!("{} cases, of which {} were allowed", cases.get(), allowed.get());
    assert!(allowed.get() > 0);
}

fn listed(rights: u32) -> Vec<Right> {
    RIGHTS.iter().filter(|(_, bit, _)| rights & bit != 0).map(|(right, ..)| *right).collect()
}

fn identity(asker: Asker) -> Identity {
    let scopes = asker.scope.iter().map(|entry| format!("node:{}:r", record_id(*entry))).collect();
    Identity { scopes, ..who(asker.number) }
}

/// The real groups and the reference, which receive the same changes.
struct WorldPair {
    world: World,
    model: Reference,
    /// The latest view. It passes its cache on, as the views of a node do.
    view: SystemView,
    random: Cell<u64>,
}

impl WorldPair {
    fn new(seed: u64) -> Self {
        let world = World::empty();
        let (view, random) = (world.system.view(), Cell::new(seed));
        let mut pair = Self { world, model: Reference::default(), view, random };
        for entry in 1..=30 {
            pair.model.entries.insert(entry, pair.pick(&Vec::from_iter(entry / 4..=entry / 2)));
            let at = pair.path(entry);
            pair.world.files.mkdir(&at).unwrap();
        }
        for (place, group) in GROUPS.into_iter().enumerate().skip(1) {
            let parent = pair.pick(&GROUPS[..place]);
            pair.model.groups.insert(group, parent);
            pair.world.user_group(group, parent);
        }
        (pair.model.automatic, pair.model.overriding) = (vec![301, 302], vec![302, 303, 304]);
        for number in ROLES.into_iter().chain(TEAMS) {
            pair.world.role(number, |role| {
                role.is_team = TEAMS.contains(&number);
                role.force_override = pair.model.overriding.contains(&number);
                if pair.model.automatic.contains(&number) {
                    role.push_auto_applies(UserProfile::Standard);
                }
            });
        }
        pair.world.external_user(EXTERNAL);
        for user in USERS {
            let person = Person { external: user == EXTERNAL, ..Person::default() };
            pair.model.people.insert(user, person);
            pair.change_user(user);
            pair.change_roles(user);
        }
        WORKSPACES.into_iter().for_each(|workspace| pair.change_workspace(workspace));
        SHARES.into_iter().for_each(|share| pair.share(share));
        (0..12).for_each(|_| pair.grant());
        pair
    }

    /// Picks by a linear congruential generator, so that the seed alone reproduces a failure.
    fn pick<T: Copy>(&self, from: &[T]) -> T {
        self.random.set(self.random.get().wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1));
        from[usize::try_from(self.random.get() >> 33).unwrap() % from.len()]
    }

    fn any_entry(&self, folder: u64) -> u64 {
        let inside = self.model.within(folder);
        self.pick(&if inside.is_empty() { self.model.within(0) } else { inside })
    }

    fn any_rights(&self) -> u32 {
        let any = self.pick(&Vec::from_iter(0..=bits::ALL));
        self.pick(&[0, bits::READING, bits::ALL, bits::ALL, any, any])
    }

    fn any_role(&self) -> u64 {
        self.pick(&[&USERS[..], &GROUPS, &ROLES].concat())
    }

    fn path(&self, entry: u64) -> String {
        let name =
            |entry: &u64| if *entry == BIN { "recycle_bin".to_owned() } else { entry.to_string() };
        self.model.upwards(entry).iter().rev().skip(1).map(name).collect::<Vec<_>>().join("/")
    }

    /// Makes one change, and compares everything again.
    fn step(&mut self, before: &Allowed, cases: &Cell<usize>) -> Allowed {
        let (user, share) = (self.pick(&USERS), self.pick(&SHARES));
        let kind = self.pick(&Vec::from_iter(0..18));
        match kind {
            0 => self.deny(),
            1 => self.expire(share),
            2 => self.leave(user),
            3 => self.show_card(share),
            4 => self.revoke(),
            5 => self.change_user(user),
            6 => self.change_roles(user),
            7 => self.change_workspace(self.pick(&WORKSPACES)),
            8 => self.hand_over(user),
            9 => self.add_member(self.pick(&SHARES[..3])),
            10..=12 => self.share(share),
            13..=15 => self.grant(),
            _ => self.move_entry(),
        }
        let after = self.compare(cases);
        assert!(kind > 2 || after.is_subset(before), "taking something away added a right");
        assert!(kind != 3 || after == *before, "the visibility of a card changed access");
        (0..10).for_each(|_| self.attempt());
        after
            .into_iter()
            .filter(|(_, _, entry, _)| self.model.entries.contains_key(entry))
            .collect()
    }

    fn change_user(&mut self, user: u64) {
        let (group, disabled) = (self.pick(&GROUPS), self.pick(&[1, 2, 3, 4, 5, 6]) == 1);
        let person = self.model.people.get_mut(&user).unwrap();
        (person.group, person.disabled) = (group, disabled);
        self.world.user(user, |user| (user.group, user.disabled) = (id(group), disabled));
    }

    fn change_roles(&mut self, user: u64) {
        let (mut roles, team) = (vec![self.pick(&ROLES), self.pick(&ROLES)], self.pick(&TEAMS));
        roles.dedup();
        self.world.set_roles(user, &roles);
        self.world.join(user, team);
        let person = self.model.people.get_mut(&user).unwrap();
        person.roles = roles;
        person.teams.push(team);
    }

    fn change_workspace(&mut self, number: u64) {
        let mut roots = vec![self.pick(&[1, 2, 3]), self.any_entry(0)];
        roots.dedup();
        let (permission, default) = self.pick(&[
            (Permission::Unspecified, &[][..]),
            (Permission::Read, &[Read, Download][..]),
            (Permission::ReadWrite, &[Read, Download, Add, Change, Remove][..]),
        ]);
        self.world.workspace(number, |workspace| {
            workspace.roots = roots.iter().copied().map(root_at).collect();
            workspace.set_default_permission(permission);
        });
        self.model.spaces.insert(number, Space { roots, default: default.to_vec(), share: None });
    }

    fn state(&mut self, role: u64, workspace: u64, rights: Option<u32>, rows: &[(u64, u32)]) {
        self.model.statements.retain(|said| (said.role, said.workspace) != (role, workspace));
        let rows = rows.iter().map(|(entry, rights)| (Some(*entry), *rights));
        for (entry, rights) in rows.chain(rights.map(|rights| (None, rights))) {
            self.model.statements.push(Statement {
                role,
                workspace,
                entry,
                rights: listed(rights),
            });
        }
    }

    fn grant(&mut self) {
        let (role, workspace) = (self.any_role(), self.pick(&WORKSPACES));
        let rights = self.pick(&[None, Some(bits::ALL), Some(self.any_rights())]);
        let entries = BTreeSet::from([self.pick(&[1, 2, 3, 5, 6, 7]), self.any_entry(0)]);
        let entries = entries.into_iter().take(self.pick(&[0, 1, 2]));
        let rows: Vec<_> = entries.map(|entry| (entry, self.any_rights())).collect();
        self.world.put_grant(grant_of(role, workspace, rights, &rows)).unwrap();
        self.state(role, workspace, rights, &rows);
    }

    fn revoke(&mut self) {
        let (role, workspace) = (self.any_role(), self.pick(&WORKSPACES));
        let name = |workspace| meta::GrantId {
            role: id(role),
            workspace: id(workspace),
            granted_at_was: 0,
        };
        let put = meta::PutGrants { delete: vec![name(workspace), name(0)], ..Default::default() };
        self.world.identity(identity_command::What::PutGrants(put)).unwrap();
        self.state(role, workspace, None, &[]);
        self.model.denials.retain(|(denied, _)| *denied != role);
    }

    fn deny(&mut self) {
        let role = self.pick(&[0, self.any_role(), self.any_role()]);
        self.model.denials.push((role, self.any_entry(0)));
        let own = self.model.denials.iter().filter(|(denied, _)| *denied == role);
        let rows: BTreeSet<_> = own.map(|(_, entry)| (*entry, 0)).collect();
        self.world.put_grant(grant_of(role, 0, None, &Vec::from_iter(rows))).unwrap();
    }

    fn share(&mut self, number: u64) {
        let is_link = number >= LINK;
        if self.model.spaces.contains_key(&number) {
            let delete = meta::DeleteShare { workspace: id(number), is_link };
            self.world.sharing(workspace_command::What::DeleteShare(delete));
            self.model.statements.retain(|said| said.workspace != number);
        }
        let (owner, workspace) = (self.pick(&USERS[..4]), self.pick(&WORKSPACES));
        let from = Way { workspace, root: self.model.spaces[&workspace].roots[0] };
        let entry = self.any_entry(from.root).min(self.any_entry(from.root));
        let rights = self.pick(&[bits::READ, bits::READING, bits::ADD, bits::READING | bits::ADD]);
        self.world.share(number, |share| {
            let (from_workspace, from_root) = (id(workspace), id(from.root));
            share.roots = vec![meta::WorkspaceRoot { from_workspace, from_root, ..root_at(entry) }];
            share.link = is_link.then(|| meta::LinkRecord { rights, ..Default::default() });
            share.owner = id(owner);
        });
        let share =
            Some(Share { owner, from, ended: false, link: is_link.then(|| listed(rights)) });
        self.model.spaces.insert(number, Space { roots: vec![entry], share, ..Space::default() });
        (0..if is_link { 0 } else { 4 }).for_each(|_| self.add_member(number));
    }

    fn shared(&mut self, number: u64) -> &mut Share {
        self.model.spaces.get_mut(&number).unwrap().share.as_mut().unwrap()
    }

    fn add_member(&mut self, cell: u64) {
        let role = self.pick(&[self.any_role(), self.any_role(), self.pick(&TEAMS)]);
        let rights = Some(self.any_rights());
        if role != self.shared(cell).owner {
            self.world.member(cell, role, rights);
            self.state(role, cell, rights, &[]);
        }
    }

    fn leave(&mut self, user: u64) {
        let cell = self.pick(&SHARES[..3]);
        if user == self.shared(cell).owner {
            return;
        }
        self.world.member(cell, user, None);
        self.state(user, cell, Some(0), &[]);
    }

    fn expire(&mut self, number: u64) {
        let now = self.world.system.clock;
        self.world.share(number, |share| share.access_end = now);
        self.shared(number).ended = true;
    }

    fn show_card(&mut self, number: u64) {
        let (subject, action) = ("*".to_owned(), "OWNER".to_owned());
        let row =
            meta::ResourcePolicy { subject, action, allow: true, conditions_json: String::new() };
        self.world.share(number, |share| share.policies = vec![row]);
    }

    fn hand_over(&mut self, user: u64) {
        let heir = self.pick(&USERS[..4]);
        if heir == user || self.model.people[&heir].disabled {
            return;
        }
        let command = meta::HandOver {
            user: id(user),
            heir: id(heir),
            keeps_links: true,
            kept_shares: SHARES.map(id).to_vec(),
            limit: 100,
            ..Default::default()
        };
        self.world.sharing(workspace_command::What::HandOver(command));
        for share in SHARES {
            if self.shared(share).owner == user {
                self.shared(share).owner = heir;
                self.state(heir, share, None, &[]);
            }
        }
    }

    fn move_entry(&mut self) {
        let (entry, folder) = (self.any_entry(0), self.any_entry(0));
        // A direct member of a recycle bin is also restricted by the folder that it was deleted
        // from. The reference does not model that, so skip this case.
        // The bin itself cannot be moved.
        if folder != BIN && entry != BIN && !self.model.upwards(folder).contains(&entry) {
            let from = self.path(entry);
            self.model.entries.insert(entry, folder);
            let command = moving(&from, &self.path(entry));
            self.world.files.tree(command).unwrap();
        }
    }

    fn reach(&self, asker: Asker, way: Way, action: Action) -> Option<Reach> {
        let (workspace, root) = (record_id(way.workspace), EntryId(record_id(way.root).0));
        let resource = Resource::Root { workspace, datasource: DatasourceId(1), root };
        let facts = self.world.facts();
        match rights::decide(&self.view, &identity(asker), &facts, action, &resource).unwrap() {
            Decision::Allowed { reach } => Some(reach.as_deref().cloned().unwrap_or_default()),
            Decision::Denied { .. } => None,
        }
    }

    /// Sends a command, which must succeed exactly if the reference allows it.
    fn attempt(&mut self) {
        let workspace = self.pick(&[&WORKSPACES[..], &SHARES].concat());
        let way = Way { workspace, root: self.pick(&self.model.spaces[&workspace].roots) };
        let number = if workspace >= LINK { workspace } else { self.pick(&USERS) };
        let (asker, entry) = (Asker { number, scope: None }, self.any_entry(way.root));
        let reach = self.reach(asker, way, Action::WriteTree);
        let Some(reach) = reach.filter(|_| self.model.entries.contains_key(&way.root)) else {
            return;
        };
        let (at, below) = (self.path(entry), self.model.within(entry));
        let may = |entry, right| self.model.allows(asker, way, entry, right);
        let right = self.pick(&[Add, Change, Remove]);
        let is_allowed = match right {
            Add => may(entry, Add),
            Change => may(entry, Read) && may(entry, Change),
            _ => {
                WORKSPACES.contains(&workspace)
                    && below.iter().all(|one| may(*one, Read) && may(*one, Remove))
            }
        };
        if right == Remove && is_allowed && self.model.entries.len() - below.len() < 24 {
            return;
        }
        let before = self.world.stat(&Reach::default(), "");
        let times = meta::SetTimes { path: path(&at), mtime: 5 };
        let result = match right {
            Add => self.world.put(&reach, &format!("{at}/file{}", self.world.files.index)),
            Change => self.world.run(&reach, tree_command::What::SetTimes(times)),
            _ => self.world.run(&reach, destroying(&at)),
        };
        assert_eq!(result.is_ok(), is_allowed, "{asker:?} {way:?} {right:?} {at}: {result:?}");
        if let Err(rejection) = result {
            assert_eq!(self.world.stat(&Reach::default(), ""), before);
            let sees = self.model.allows(asker, way, entry, Read);
            assert_eq!(rejection.code() == RejectionCode::Forbidden, sees, "{rejection:?}");
        } else if right == Remove {
            self.model.entries.retain(|entry, _| !below.contains(entry));
        }
    }

    /// Compares all cases, and returns those that are allowed.
    fn compare(&mut self, cases: &Cell<usize>) -> Allowed {
        self.view = self.world.system.view().succeeding(&self.view);
        let state = self.world.system.store.snapshot();
        assert_eq!(invariants::rights_violations(&*state).unwrap(), [""; 0]);
        check_lookups(&self.view, (0..=30).map(id));
        let askers =
            USERS.into_iter().chain([LINK, LINK + 1]).map(|number| Asker { number, scope: None });
        let mut allowed = Allowed::new();
        for asker in askers.chain([Asker { number: USERS[0], scope: Some(3) }]) {
            let open =
                rights::workspaces_of(&self.view, &identity(asker), &self.world.facts()).unwrap();
            let mut all = self.view.workspaces().unwrap();
            all.retain(|it| {
                rights::rights_in(&self.view, &identity(asker), &self.world.facts(), it).unwrap()
                    != 0
            });
            assert_eq!(open, all);
            for (&workspace, space) in &self.model.spaces {
                let before = allowed.len();
                for way in space.roots.iter().map(|&root| Way { workspace, root }) {
                    if asker.number.max(workspace) >= LINK && asker.number != workspace {
                        assert_eq!(self.reach(asker, way, Action::SeeWorkspace), None);
                    } else {
                        self.compare_way(asker, way, &mut allowed, cases);
                    }
                }
                assert!(allowed.len() == before || open.iter().any(|one| one.id == id(workspace)));
            }
        }
        self.compare_holders(&allowed);
        allowed
    }

    fn compare_way(&self, asker: Asker, way: Way, allowed: &mut Allowed, cases: &Cell<usize>) {
        let reaches = RIGHTS.map(|(.., action)| self.reach(asker, way, action));
        let is_share = SHARES.contains(&way.workspace);
        for entry in self.model.within(way.root) {
            let up = self.model.upwards(entry);
            let chain: Vec<_> = up.iter().rev().map(|entry| EntryId(record_id(*entry).0)).collect();
            let shown =
                reaches[0].as_ref().and_then(|reach| self.world.stat(reach, &self.path(entry)));
            for ((right, bit, _), reach) in RIGHTS.into_iter().zip(&reaches) {
                let case = (asker, way, entry, right);
                let expected = self.model.allows(asker, way, entry, right);
                allowed.extend(expected.then_some(case));
                assert!(right != Read || shown.is_some() == expected, "{case:?}");
                if let Some(reported) = shown.as_ref().and_then(|entry| entry.rights) {
                    assert_eq!(reported & bit != 0, expected, "{case:?}");
                }
                // Only the group knows that a folder is a recycle bin.
                if !is_share || !up.contains(&BIN) {
                    let decided =
                        reach.as_ref().map_or(0, |reach| rights::rights_at(reach, &chain));
                    assert_eq!(decided & bit != 0, expected, "{case:?}");
                    cases.set(cases.get() + 1);
                }
            }
        }
    }

    /// Compares the answers to "who?" and "why?" for one entry and right.
    fn compare_holders(&self, allowed: &Allowed) {
        let (entry, (right, needs, _)) = (self.any_entry(0), self.pick(&RIGHTS));
        // These answers do not consider when an entry came into a bin.
        if self.model.upwards(entry)[1..].contains(&BIN) {
            return;
        }
        let question = Question { target: &self.world.target(entry), needs, draft: None };
        let asked =
            allowed.iter().filter(|case| (case.0.scope, case.2, case.3) == (None, entry, right));
        let expected: BTreeSet<_> = asked
            .map(|(asker, way, ..)| (record_id(asker.number), record_id(way.workspace)))
            .collect();
        let (facts, mut found) = (self.world.facts(), BTreeSet::new());
        for line in rights::who_may(&self.view, facts.now_micros, &question, None).unwrap().lines {
            let (Holder::User(holder) | Holder::Link(holder) | Holder::Role(holder)) = line.holder;
            // The reference does not know the first administrator.
            if !self.view.user(holder).unwrap().is_some_and(|user| user.admin) {
                found.extend(line.through.into_iter().map(|workspace| (holder, workspace)));
            }
        }
        assert_eq!(found, expected, "{right:?} on {entry}");
        for &workspace in self.model.spaces.keys() {
            let (user, record) = (who(self.pick(&USERS)), self.world.record(workspace));
            let why = rights::explain(&self.view, &user, &facts, &record, &question).unwrap();
            let has_it = expected.contains(&(user.user, record_id(workspace)));
            assert_eq!(why.rights & needs != 0, has_it, "{why:?}");
            let decisive = Vec::from_iter(why.findings.iter().filter(|finding| finding.decisive));
            assert_eq!(decisive.is_empty(), why.denial.is_some(), "{why:?}");
            assert!(decisive.iter().all(|one| (one.rights & needs != 0) == has_it), "{why:?}");
        }
    }
}
