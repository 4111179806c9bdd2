//! Grows clusters with spread homes, and checks where the busy replicas and leaders end up.
//!
//! A seed decides the unequal zones, the node that is down, and the order of the groups' steps.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::DatasourceRecord;

use super::balancing::{Groups, Nodes, add_voter, on_three_nodes, recount};
use super::*;
use crate::consensus::leadership::spread::{LeaderMove, Leading, best};
use crate::consensus::placement::balance::moves;
use crate::consensus::placement::load::BusyParts;

/// The first part of the homes. Group 1 holds the common files, and all later ones are parts.
const HOMES: u64 = 2;

struct Cluster {
    seed: u64,
    level: Level,
    groups: Groups,
    nodes: Nodes,
    datasources: Vec<DatasourceRecord>,
    /// The memory of the system group's leader.
    busy: BusyParts,
}

impl Cluster {
    /// Returns three nodes with eight parts in use, and four empty ones as growth adds them.
    fn new(seed: u64, zones: [&str; 3]) -> Self {
        let record = |id| DatasourceRecord {
            id,
            parent: if id > HOMES { HOMES } else { 0 },
            spaces: if id < HOMES + 8 { 100 } else { 0 },
            ..DatasourceRecord::default()
        };
        Self {
            seed,
            level: Level::FIVE,
            groups: on_three_nodes(13, 3),
            nodes: nodes(&zones),
            datasources: (1..=13).map(record).collect(),
            busy: BusyParts::default(),
        }
    }

    fn draw(&mut self) -> u64 {
        self.seed = BuildHasherDefault::<DefaultHasher>::default().hash_one(self.seed);
        self.seed
    }

    fn join(&mut self, zone: &str) {
        let node = nodes(&[zone]).remove(&NodeId(1)).unwrap();
        self.nodes.insert(NodeId(self.nodes.len() as u64 + 1), node);
    }

    /// Works as the reconciler does until no move is left. Returns the number of moves.
    fn level_out(&mut self) -> usize {
        let spare = self.busy.spare_groups(self.level, &self.datasources);
        self.groups.iter_mut().for_each(|(group, entry)| entry.is_busy = !spare.contains(group));
        let mut changed: Vec<GroupId> = self.groups.keys().copied().collect();
        let mut moved = 0;
        for _ in 0..200 {
            changed.sort_by_cached_key(|_| self.draw());
            for group in changed {
                recount(&self.groups, &mut self.nodes);
                let entry = self.groups.get_mut(&group).unwrap();
                let dead = entry.members.iter().filter(|it| !self.nodes[&it.node].alive);
                let silent = dead.map(|member| member.raft).collect();
                settle(group, entry, &self.nodes, &silent);
            }
            recount(&self.groups, &mut self.nodes);
            let wave = moves(&self.groups, self.nodes.clone(), |_, _| true);
            if wave.is_empty() {
                return moved;
            }
            moved += wave.len();
            changed = wave.keys().copied().collect();
            for (group, node) in wave {
                add_voter(self.groups.get_mut(&group).unwrap(), node);
            }
        }
        panic!("the moves never end: {:?}", self.groups);
    }

    /// Moves the leaders away from each group's oldest voter until no move is left.
    fn spread_leaders(&self) -> Leading {
        let mut leaders: BTreeMap<GroupId, NodeId> =
            self.groups.iter().map(|(group, entry)| (*group, entry.members[0].node)).collect();
        for _ in 0..200 {
            let mut leading = Leading::new();
            let mut possible = Vec::new();
            for (&group, &from) in &leaders {
                let is_busy = self.groups[&group].is_busy;
                leading.entry(from).or_default().add(is_busy, 1);
                let voters = self.groups[&group].members.iter();
                possible.extend(voters.map(|it| LeaderMove { group, from, to: it.node, is_busy }));
            }
            let Some(chosen) = best(possible.into_iter(), &leading) else { return leading };
            leaders.insert(chosen.group, chosen.to);
        }
        panic!("the leaders never rest: {leaders:?}");
    }

    /// Returns the greatest difference in `count` among the living nodes of a zone, or of all.
    fn difference(&self, zone: Option<&str>, count: fn(Load) -> usize) -> usize {
        let living = self.nodes.values().filter(|node| node.alive);
        let nodes = living.filter(|node| zone.is_none_or(|zone| node.zone == zone));
        let counts: BTreeSet<usize> = nodes.map(|node| count(node.replicas)).collect();
        counts.last().unwrap() - counts.first().unwrap()
    }

    fn check_zones(&self, case: &str) {
        let living = || self.nodes.iter().filter(|(_, node)| node.alive);
        for entry in self.groups.values() {
            assert_eq!(entry.members.len(), 7, "{case}");
            let voters = |zone: &str| {
                entry.members.iter().filter(|it| self.nodes[&it.node].zone == zone).count()
            };
            let most = living().map(|(_, node)| voters(&node.zone)).max().unwrap();
            let mut unused = living().filter(|(id, _)| entry.on(**id).is_none());
            assert!(unused.all(|(_, node)| voters(&node.zone) + 1 >= most), "{case}");
        }
    }
}

fn grown_to(size: usize, level: Level) -> Cluster {
    let mut cluster = Cluster { level, ..Cluster::new(1, ["a"; 3]) };
    (3..size).for_each(|_| cluster.join("a"));
    cluster.level_out();
    cluster
}

#[test]
fn busy_replicas_and_leaders_follow_any_growth() {
    // The short run takes one case in five, which include each size, zoning and way of growing.
    let step = if std::env::var_os("SKEP_LONG").is_some() { 1 } else { 5 };
    for seed in (0..36_usize).step_by(step) {
        let size = [12, 24, 48][seed % 3];
        let zones = [["a"; 3], ["a", "b", "c"], ["a", "b", "c"]][seed / 3 % 3];
        let is_unequal = seed / 3 % 3 == 2;
        let joins_one_by_one = seed / 9 % 2 == 1;
        let has_node_down = seed >= 18;
        let case = format!("seed {seed}");
        let mut cluster = Cluster::new(seed as u64, zones);
        let down = NodeId(1 + cluster.draw() % 6);
        for number in 3..size {
            let drawn = usize::try_from(cluster.draw() % 6).unwrap();
            cluster.join(zones[if is_unequal { [0, 0, 0, 1, 1, 2][drawn] } else { number % 3 }]);
            if has_node_down && number == 8 {
                cluster.nodes.get_mut(&down).unwrap().alive = false;
            }
            if joins_one_by_one || number + 1 == size {
                cluster.level_out();
            }
        }
        cluster.check_zones(&case);
        for zone in cluster.nodes.values().filter(|node| node.alive).map(|node| &*node.zone) {
            assert!(cluster.difference(Some(zone), |load| load.busy) <= 1, "{case}");
            assert!(cluster.difference(Some(zone), |load| load.all) <= 1, "{case}");
        }
        // Each zone needs two of the seven voters, however few nodes it has.
        assert!(is_unequal || cluster.difference(None, |load| load.busy) <= 2, "{case}");
        assert!(cluster.spread_leaders().values().all(|load| load.busy <= 1), "{case}");
        cluster.busy = BusyParts::default();
        assert_eq!(cluster.level_out(), 0, "another planner agrees: {case}");
    }
}

#[test]
fn users_who_come_and_go_do_not_keep_replicas_moving() {
    let mut cluster = grown_to(24, Level::FIVE);
    for round in 0..20 {
        // The last part crosses the threshold in both directions.
        cluster.datasources[12].spaces = 25 - round % 2;
        let part = usize::try_from(2 + cluster.draw() % 7).unwrap();
        cluster.datasources[part].spaces = 100 - round % 3;
        let moved = cluster.level_out();
        assert!(cluster.groups[&GroupId(13)].is_busy && (round == 0 || moved == 0), "{round}");
        assert!(cluster.difference(None, |load| load.busy) <= 1, "{round}");
    }
}

#[test]
fn all_groups_count_alike_until_every_node_is_upgraded() {
    let mut cluster = grown_to(48, Level::FOUR);
    assert!(cluster.groups.values().all(|entry| entry.is_busy));
    assert!(cluster.difference(None, |load| load.all) <= 1);
    cluster.level = Level::FIVE;
    cluster.level_out();
    let busy = cluster.groups.iter().filter(|(_, entry)| entry.is_busy);
    assert!(busy.map(|(group, _)| group.0).eq(1..=9));
    assert_eq!(cluster.difference(None, |load| load.busy), 1);
}
