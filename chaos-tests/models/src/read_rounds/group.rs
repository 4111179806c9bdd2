//! The Raft group that a round asks: openraft's elections, replication and changes of members.

pub(super) const REPLICAS: usize = 4;

/// A set of replicas, with one bit for each.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
pub(super) struct Set(u8);

impl Set {
    pub(super) fn of(replicas: impl IntoIterator<Item = usize>) -> Self {
        Self(replicas.into_iter().fold(0, |bits, replica| bits | 1 << replica))
    }

    pub(super) fn has(self, replica: usize) -> bool {
        self.0 & 1 << replica != 0
    }

    pub(super) fn count(self) -> usize {
        self.0.count_ones() as usize
    }

    fn is_majority_of(self, voters: Self) -> bool {
        Self(self.0 & voters.0).count() > voters.count() / 2
    }
}

/// The voters. The two halves differ only during a change.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
pub(super) struct Members {
    pub(super) old: Set,
    pub(super) new: Set,
}

impl Members {
    fn has_quorum(self, agrees: impl Fn(usize) -> bool) -> bool {
        let agreed = Set::of((0..REPLICAS).filter(|replica| agrees(*replica)));
        agreed.is_majority_of(self.old) && agreed.is_majority_of(self.new)
    }
}

/// The change of members that a leader carries out.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    pub(super) goal: Set,
    /// The number of voters that may come or go without a joint configuration.
    pub(super) direct_max: usize,
}

/// A vote. As in openraft, a higher candidate of the same term can replace it.
#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Vote {
    pub(super) term: u8,
    pub(super) candidate: u8,
}

/// A log entry, with the members that are in effect from it on.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
struct Entry {
    leader: Vote,
    members: Members,
}

/// The last metrics that a replica has published, if it led then. Indexes count from 0.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
pub(super) struct Metrics {
    pub(super) committed: u8,
    pub(super) committed_by: Vote,
    pub(super) members: Members,
    pub(super) are_members_committed: bool,
}

#[derive(Clone, Copy, Debug, Default, Hash, PartialEq, Eq)]
enum Role {
    #[default]
    Follower,
    Candidate {
        granted: [bool; REPLICAS],
    },
    Leader {
        matched: [u8; REPLICAS],
    },
}

#[derive(Clone, Debug, Default, Hash, PartialEq, Eq)]
pub(super) struct Replica {
    pub(super) vote: Vote,
    role: Role,
    log: Vec<Entry>,
    /// The commit index that only Raft's task knows.
    committed: u8,
    /// The commit index that was stored for the state machine.
    pub(super) stored: u8,
    /// The highest commit index that was sent to another replica.
    pub(super) announced: u8,
    pub(super) metrics: Option<Metrics>,
}

impl Replica {
    fn last_index(&self) -> u8 {
        self.log.len() as u8 - 1
    }

    fn entry(&self, index: u8) -> Entry {
        self.log[usize::from(index)]
    }

    fn members(&self) -> Members {
        self.entry(self.last_index()).members
    }

    fn log_end(&self) -> (Vote, u8) {
        (self.entry(self.last_index()).leader, self.last_index())
    }

    fn leads(&self) -> bool {
        matches!(self.role, Role::Leader { .. })
    }

    fn append(&mut self, members: Members) -> Option<()> {
        self.leads().then(|| self.log.push(Entry { leader: self.vote, members }))
    }

    fn follow(&mut self, vote: Vote) -> Option<()> {
        require(vote >= self.vote)?;
        self.vote = vote;
        self.role = Role::Follower;
        // Metrics count only under the vote that they were published with.
        self.metrics = None;
        Some(())
    }

    fn publish(&mut self) {
        let entry = self.entry(self.committed);
        self.metrics = self.leads().then_some(Metrics {
            committed: self.committed,
            committed_by: entry.leader,
            members: self.members(),
            are_members_committed: entry.members == self.members(),
        });
    }

    /// Appends the next step of a change, once the previous one has been applied.
    fn change_members(&mut self, Change { goal, direct_max }: Change) -> Option<()> {
        let members = self.members();
        require(members.old != goal && self.entry(self.stored).members == members)?;
        if Set(members.old.0 ^ goal.0).count() <= direct_max {
            require(self.entry(self.committed).leader == self.vote)?;
            return self.append(Members { old: goal, new: goal });
        }
        self.append(Members { old: members.new, new: goal })
    }
}

/// The things that can still happen to a group.
#[derive(Clone, Copy, Debug, Hash, PartialEq, Eq)]
pub(super) struct Budget {
    pub(super) campaigns: u8,
    pub(super) writes: u8,
    pub(super) restarts: u8,
}

/// One step of a replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Campaign,
    GetVoteOf(usize),
    Write,
    ChangeMembers,
    SendEntriesTo(usize),
    Commit,
    AnnounceCommitTo(usize),
    Apply,
    PublishMetrics,
    Restart,
}

#[derive(Clone, Debug, Hash, PartialEq, Eq)]
pub(super) struct Group {
    pub(super) replicas: Vec<Replica>,
    left: Budget,
    /// The entries that any leader has committed.
    committed: Vec<Entry>,
    pub(super) has_replaced_commit: bool,
    /// The highest index that any replica has applied, and so any client can have seen.
    pub(super) visible: u8,
}

impl Group {
    /// Returns a group in which replica 0 leads, and all have applied its first entry.
    pub(super) fn new(size: usize, voters: Set, left: Budget) -> Self {
        let members = Members { old: voters, new: voters };
        let committed = vec![Entry { leader: Vote::default(), members }];
        let mut replicas = vec![Replica { log: committed.clone(), ..Replica::default() }; size];
        replicas[0].role = Role::Leader { matched: [0; REPLICAS] };
        replicas[0].publish();
        Self { replicas, left, committed, has_replaced_commit: false, visible: 0 }
    }

    pub(super) fn has_committed(&self, index: u8) -> bool {
        usize::from(index) < self.committed.len()
    }

    /// Returns false for most impossible steps, which saves the checker a copy of the state.
    pub(super) fn suits(&self, id: usize, step: Step) -> bool {
        let replica = &self.replicas[id];
        match step {
            Step::Campaign => self.left.campaigns > 0,
            Step::Restart => self.left.restarts > 0,
            Step::GetVoteOf(_) => matches!(replica.role, Role::Candidate { .. }),
            Step::Apply => replica.stored < replica.committed,
            _ => replica.leads(),
        }
    }

    /// Takes a step, or returns `None` if it is impossible.
    pub(super) fn take(&mut self, id: usize, step: Step, change: Change) -> Option<()> {
        let replica = &mut self.replicas[id];
        match step {
            Step::Campaign => {
                self.left.campaigns = self.left.campaigns.checked_sub(1)?;
                require(!replica.leads() && replica.log.iter().any(|it| it.members.new.has(id)))?;
                replica.vote = Vote { term: replica.vote.term + 1, candidate: id as u8 };
                replica.role = Role::Candidate { granted: [false; REPLICAS] };
                self.count_vote(id, id)?;
            }
            Step::GetVoteOf(voter) => {
                let vote = replica.vote;
                require(replica.log_end() >= self.replicas[voter].log_end())?;
                self.replicas[voter].follow(vote)?;
                self.count_vote(id, voter)?;
            }
            Step::Write => {
                self.left.writes = self.left.writes.checked_sub(1)?;
                replica.append(replica.members())?;
            }
            Step::ChangeMembers => replica.change_members(change)?,
            Step::SendEntriesTo(follower) => self.replicate(id, follower)?,
            Step::Commit => self.commit(id)?,
            Step::AnnounceCommitTo(follower) => self.announce(id, follower)?,
            Step::Apply => self.apply(id),
            Step::PublishMetrics => replica.publish(),
            Step::Restart => {
                self.left.restarts = self.left.restarts.checked_sub(1)?;
                // The commit index is not synced, so the restart may forget all of it.
                let log = std::mem::take(&mut replica.log);
                *replica = Replica { vote: replica.vote, log, ..Replica::default() };
            }
        }
        Some(())
    }

    fn count_vote(&mut self, id: usize, voter: usize) -> Option<()> {
        let candidate = &mut self.replicas[id];
        let members = candidate.members();
        let Role::Candidate { granted } = &mut candidate.role else { return None };
        granted[voter] = true;
        if members.has_quorum(|it| granted[it]) {
            candidate.role = Role::Leader { matched: [0; REPLICAS] };
            candidate.append(members)?;
        }
        Some(())
    }

    fn replicate(&mut self, id: usize, to: usize) -> Option<()> {
        let [leader, follower] = self.replicas.get_disjoint_mut([id, to]).ok()?;
        let Role::Leader { matched } = &mut leader.role else { return None };
        follower.follow(leader.vote)?;
        follower.log.clone_from(&leader.log);
        matched[to] = follower.last_index();
        Some(())
    }

    /// Commits the next entry of the leader's own, if a quorum has ever acknowledged it.
    fn commit(&mut self, id: usize) -> Option<()> {
        let leader = &mut self.replicas[id];
        let Role::Leader { matched } = leader.role else { return None };
        let mut open = leader.committed + 1..=leader.last_index();
        let index = open.find(|index| leader.entry(*index).leader == leader.vote)?;
        require(leader.members().has_quorum(|it| it == id || matched[it] >= index))?;
        leader.committed = index;
        let entries = &leader.log[..=usize::from(index)];
        if !self.committed.starts_with(entries) {
            self.has_replaced_commit |= !entries.starts_with(&self.committed);
            self.committed = entries.to_vec();
        }
        Some(())
    }

    fn announce(&mut self, id: usize, to: usize) -> Option<()> {
        let [leader, follower] = self.replicas.get_disjoint_mut([id, to]).ok()?;
        let Role::Leader { matched } = leader.role else { return None };
        let index = leader.committed.min(matched[to]);
        require(follower.vote == leader.vote && index > follower.committed)?;
        leader.announced = leader.committed;
        follower.committed = index;
        self.apply(to);
        Some(())
    }

    fn apply(&mut self, id: usize) {
        let replica = &mut self.replicas[id];
        replica.stored = replica.committed;
        self.visible = self.visible.max(replica.stored);
    }
}

pub(super) fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}
