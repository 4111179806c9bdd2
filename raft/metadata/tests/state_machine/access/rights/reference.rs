//! A second implementation of the rights on files, which shares no code with the first. It keeps
//! plain lists, and answers one question at a time by walking up from the entry.
//!
//! People, roles, workspaces and entries are numbers. 0 is the root group and the root of the tree.

use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Right {
    Read,
    Download,
    Add,
    Change,
    Remove,
}

/// The folder that is a recycle bin.
pub(crate) const BIN: u64 = 4;

#[derive(Default)]
pub(crate) struct Person {
    pub(crate) group: u64,
    pub(crate) roles: Vec<u64>,
    pub(crate) teams: Vec<u64>,
    pub(crate) external: bool,
    pub(crate) disabled: bool,
}

/// The rights of a role at the roots of a workspace, or at one entry in it.
pub(crate) struct Statement {
    pub(crate) role: u64,
    pub(crate) workspace: u64,
    pub(crate) entry: Option<u64>,
    pub(crate) rights: Vec<Right>,
}

#[derive(Default)]
pub(crate) struct Space {
    pub(crate) roots: Vec<u64>,
    pub(crate) default: Vec<Right>,
    pub(crate) share: Option<Share>,
}

pub(crate) struct Share {
    pub(crate) owner: u64,
    /// The parent workspace and its root.
    pub(crate) from: Way,
    pub(crate) ended: bool,
    /// The rights of visitors, if it is a link.
    pub(crate) link: Option<Vec<Right>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Way {
    pub(crate) workspace: u64,
    pub(crate) root: u64,
}

/// A user or a link's visitor, possibly with a token that may only read below one entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Asker {
    pub(crate) number: u64,
    pub(crate) scope: Option<u64>,
}

#[derive(Default)]
pub(crate) struct Reference {
    /// The parent of each entry.
    pub(crate) entries: BTreeMap<u64, u64>,
    /// The parent of each user group.
    pub(crate) groups: BTreeMap<u64, u64>,
    pub(crate) people: BTreeMap<u64, Person>,
    /// The roles that every user has, except for external users.
    pub(crate) automatic: Vec<u64>,
    pub(crate) overriding: Vec<u64>,
    pub(crate) spaces: BTreeMap<u64, Space>,
    pub(crate) statements: Vec<Statement>,
    /// Pairs of a role and an entry.
    pub(crate) denials: Vec<(u64, u64)>,
}

fn upwards(parents: &BTreeMap<u64, u64>, from: u64) -> Vec<u64> {
    std::iter::successors(Some(from), |here| parents.get(here).copied()).collect()
}

impl Reference {
    /// Returns an entry and then the folders above it.
    pub(crate) fn upwards(&self, entry: u64) -> Vec<u64> {
        upwards(&self.entries, entry)
    }

    /// Returns an entry and everything below it.
    pub(crate) fn within(&self, folder: u64) -> Vec<u64> {
        self.entries
            .keys()
            .copied()
            .filter(|entry| self.upwards(*entry).contains(&folder))
            .collect()
    }

    pub(crate) fn allows(&self, asker: Asker, way: Way, entry: u64, right: Right) -> bool {
        let up = self.upwards(entry);
        if asker.scope.is_some_and(|scope| !up.contains(&scope) || right > Right::Download) {
            return false;
        }
        let person = self.people.get(&asker.number);
        if person.is_some_and(|person| person.disabled) {
            return false;
        }
        let Some(share) = &self.spaces[&way.workspace].share else {
            return person.is_some() && self.in_workspace(asker.number, way, &up, right);
        };
        let is_given = match &share.link {
            Some(rights) => {
                asker.number == way.workspace
                    && rights.contains(&right)
                    && !self.people[&share.owner].disabled
                    && !up.contains(&BIN)
            }
            None if person.is_none() => false,
            None => asker.number == share.owner || self.in_cell(asker.number, way.workspace, right),
        };
        is_given
            && !share.ended
            && up.contains(&way.root)
            // All entries are older than the shares, which hide what was in a bin before them.
            && !up[1..].contains(&BIN)
            && !self.is_denied(asker.number, &up)
            && self.in_workspace(share.owner, share.from, &up, right)
    }

    /// Returns the roles of a user or visitor, starting with the one that takes precedence.
    pub(crate) fn roles(&self, user: u64) -> Vec<u64> {
        let Some(person) = self.people.get(&user) else { return vec![0] };
        let automatic = self.automatic.iter().filter(|_| !person.external);
        let listed: Vec<u64> = automatic.chain(&person.roles).rev().copied().collect();
        let mut roles = listed.clone();
        roles.retain(|role| self.overriding.contains(role));
        [roles, vec![user], listed, upwards(&self.groups, person.group)].concat()
    }

    fn is_denied(&self, user: u64, up: &[u64]) -> bool {
        self.denials
            .iter()
            .any(|(role, entry)| up.contains(entry) && self.roles(user).contains(role))
    }

    fn said(&self, user: u64, role: u64, workspace: u64, entry: Option<u64>) -> Option<&[Right]> {
        let is_it = |said: &&Statement| {
            said.role == role && said.workspace == workspace && said.entry == entry
        };
        let counts = role != 0 || !self.people[&user].external;
        self.statements.iter().find(is_it).filter(|_| counts).map(|said| said.rights.as_slice())
    }

    fn in_workspace(&self, user: u64, way: Way, up: &[u64], right: Right) -> bool {
        let space = &self.spaces[&way.workspace];
        let Some(depth) = up.iter().position(|entry| *entry == way.root) else { return false };
        let roles = self.roles(user);
        let ranked = |entry| {
            let said = |(rank, role): (usize, &u64)| {
                Some((rank, self.said(user, *role, way.workspace, entry)?.to_vec()))
            };
            roles.iter().enumerate().find_map(said)
        };
        let word = |entry| {
            let (rank, mut rights) = ranked(entry)?;
            if let Some((_, whole)) = ranked(None).filter(|(of_whole, _)| *of_whole < rank)
                && entry == Some(way.root)
            {
                rights.retain(|right| whole.contains(right));
            }
            let is_shut_out = |role: &u64| self.said(user, *role, way.workspace, None) == Some(&[]);
            Some(if roles[..rank].iter().any(is_shut_out) { Vec::new() } else { rights })
        };
        let words: Vec<_> = up.iter().map(|entry| word(Some(*entry))).collect();
        let is_hidden = words.iter().flatten().any(|rights| rights.is_empty());
        if is_hidden || self.is_denied(user, up) || !space.roots.contains(&way.root) {
            return false;
        }
        if self.people[&user].external && !self.root_group_lets(user, way, up, right) {
            return false;
        }
        match words[..=depth].iter().find_map(Clone::clone).or_else(|| word(None)) {
            Some(rights) => rights.contains(&right),
            None => !self.people[&user].external && space.default.contains(&right),
        }
    }

    /// Returns false if a row of the root group withholds a right, and no other row overrides it.
    fn root_group_lets(&self, user: u64, way: Way, up: &[u64], right: Right) -> bool {
        let roles = self.roles(user);
        let mut is_decided = false;
        for entry in up {
            let is_here =
                |said: &&Statement| said.workspace == way.workspace && said.entry == Some(*entry);
            let here: Vec<_> = self.statements.iter().filter(is_here).collect();
            if here.iter().any(|said| said.role != 0 && roles.contains(&said.role)) {
                is_decided = true;
            } else if let Some(said) = here.iter().find(|said| said.role == 0) {
                if said.rights.is_empty() || !(is_decided || said.rights.contains(&right)) {
                    return false;
                }
                is_decided = true;
            }
            is_decided |= *entry == way.root;
        }
        true
    }

    fn in_cell(&self, user: u64, cell: u64, right: Right) -> bool {
        let gives = |role: &u64| self.said(user, *role, cell, None).map(|all| all.contains(&right));
        let others = [self.roles(user), self.people[&user].teams.clone()].concat();
        gives(&user).unwrap_or_else(|| others.iter().any(|role| gives(role) == Some(true)))
    }
}
