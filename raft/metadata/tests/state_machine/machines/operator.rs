//! Tests an operator's changes to the cluster, especially those that are each safe but unsafe in
//! combination.

use skep_metadata::command::dry_run;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::operator_command::What;
use skep_metadata::wire::meta::v1::{
    self as meta, DeviceState, DomainKind, Done, NodeState, Rejection, RejectionCode, Removal,
    RemovalStep, cluster_command,
};
use skep_placement::ids::{DatasourceId, DeviceId, NodeId};

use super::group::{Group, code};
use super::system::{add_device, add_node, cluster, init, made};

/// Returns a cluster in which node 1 has the devices 1 and 2, and node n the device n + 1.
fn with_nodes(count: u8) -> Group {
    let mut group = made();
    for number in 2..=count {
        let node = add_node(&mut group, number);
        add_device(&mut group, node, 10 + number).unwrap();
    }
    group
}

fn run(group: &mut Group, what: What) -> Result<Done, Rejection> {
    let predicted = dry_run(&group.view(), what.clone().into()).unwrap();
    let result = cluster(group, what.into());
    assert_eq!(predicted.as_ref(), result.as_ref().err(), "a dry run gives the same answer");
    result
}

fn state(node: u64, state: NodeState) -> What {
    What::SetNodeState(meta::SetNodeState { node, state: state.into() })
}

fn profile(data: u32, parity: u32, domain: DomainKind) -> What {
    let code = Some(meta::Code { data, parity });
    let profile = Some(meta::Profile { automatic: false, code, domain: domain.into() });
    What::SetProfile(meta::SetProfile { datasource: 1, profile })
}

fn removal(id: u64, step: RemovalStep) -> Removal {
    Removal { id, step: step.into(), ..Removal::default() }
}

fn node(group: &Group, id: u64) -> meta::NodeRecord {
    group.view().node(NodeId(id)).unwrap().unwrap()
}

#[test]
fn the_second_of_two_changes_that_are_each_safe_is_refused() {
    let mut group = with_nodes(4);
    run(&mut group, profile(2, 1, DomainKind::Node)).unwrap();
    assert_eq!(group.view().datasource(DatasourceId(1)).unwrap().unwrap().pool, 2);
    let rivals = [
        state(3, NodeState::Draining),
        What::RemoveNode(Removal { force: true, ..removal(3, RemovalStep::Begin) }),
        What::RemoveNode(removal(3, RemovalStep::Abandon)),
        What::RemoveDevice(removal(4, RemovalStep::Begin)),
        profile(2, 2, DomainKind::Node),
    ];
    for rival in &rivals {
        assert_eq!(dry_run(&group.view(), rival.clone().into()).unwrap(), None, "{rival:?}");
    }
    run(&mut group, state(4, NodeState::Draining)).unwrap();
    let before = (group.view().nodes(), group.view().devices(), group.view().pools());
    for rival in rivals {
        assert_eq!(code(run(&mut group, rival)), RejectionCode::Unsafe);
    }
    let drain = meta::SetDeviceState { device: 4, state: DeviceState::Draining.into() };
    let drain = cluster_command::What::SetDeviceState(drain);
    assert_eq!(code(cluster(&mut group, drain)), RejectionCode::Unsafe);
    assert_eq!((group.view().nodes(), group.view().devices(), group.view().pools()), before);
    run(&mut group, state(4, NodeState::Draining)).expect("a repetition is harmless");
}

#[test]
fn a_silent_node_is_neither_relied_on_nor_given_up() {
    for (nodes, drained) in [(4, 2), (3, 3)] {
        let mut group = with_nodes(nodes);
        run(&mut group, profile(2, 1, DomainKind::Node)).unwrap();
        let out = meta::SetDeviceOut { device: 4, out: true };
        cluster(&mut group, cluster_command::What::SetDeviceOut(out)).unwrap();
        let drain = state(drained, NodeState::Draining);
        assert_eq!(code(run(&mut group, drain)), RejectionCode::Unsafe);
    }
}

#[test]
fn zones_that_are_needed_stay_in_service() {
    let refusal = run(&mut with_nodes(1), state(1, NodeState::Draining)).unwrap_err();
    assert!(refusal.detail.contains("last zone"), "{refusal:?}");

    let mut group = with_nodes(3);
    let zone = |node, zone: &str| What::SetZone(meta::SetZone { node, zone: zone.to_owned() });
    assert_eq!(code(run(&mut group, profile(1, 1, DomainKind::Zone))), RejectionCode::Unsafe);
    for (node, name) in [(1, "east"), (2, "east"), (3, "west")] {
        run(&mut group, zone(node, name)).unwrap();
    }
    run(&mut group, profile(1, 1, DomainKind::Zone)).unwrap();
    assert_eq!(code(run(&mut group, state(3, NodeState::Draining))), RejectionCode::Unsafe);
    assert_eq!(code(run(&mut group, zone(3, "east"))), RejectionCode::Unsafe);
    assert_eq!(code(run(&mut group, zone(3, "a\nb"))), RejectionCode::Invalid);
    run(&mut group, state(2, NodeState::Draining)).unwrap();
}

#[test]
fn a_cancelled_removal_is_not_finished() {
    let mut group = with_nodes(3);
    let begin = || What::RemoveNode(removal(3, RemovalStep::Begin));
    let finish = |leaving_since_was| {
        What::RemoveNode(Removal { leaving_since_was, ..removal(3, RemovalStep::Finish) })
    };
    assert_eq!(code(run(&mut group, finish(0))), RejectionCode::Stale);
    run(&mut group, begin()).unwrap();
    let first = node(&group, 3).leaving_since;
    run(&mut group, state(3, NodeState::Active)).unwrap();
    assert_eq!(code(run(&mut group, finish(first))), RejectionCode::Stale);
    run(&mut group, begin()).unwrap();
    assert_eq!(code(run(&mut group, finish(first))), RejectionCode::Stale);
    let second = node(&group, 3).leaving_since;
    run(&mut group, finish(second)).unwrap();
    assert_eq!(node(&group, 3).state(), NodeState::Removed);
    assert_eq!(code(run(&mut group, state(3, NodeState::Active))), RejectionCode::Forbidden);
}

/// Adds a node that supports level 4, without a device.
fn join_named(group: &mut Group, name: &str, token: u8) -> u64 {
    let put = meta::PutJoinToken { hash: vec![token; 32].into(), lifetime_seconds: 60 };
    let join_token_hash = put.hash.clone();
    cluster(group, cluster_command::What::PutJoinToken(put)).unwrap();
    let node = Some(meta::NodeRecord { name: name.to_owned(), ..node(group, 1) });
    let add = cluster_command::What::AddNode(meta::AddNode { node, join_token_hash });
    cluster(group, add).unwrap().number
}

#[test]
fn a_replaced_node_counts_until_its_successor_has_a_device_or_it_is_forgotten() {
    let mut group = Group::system();
    let mut first = init();
    first.node.as_mut().unwrap().version = Level::FOUR.announce("test");
    cluster(&mut group, cluster_command::What::Init(first)).unwrap();
    for number in 2..=6 {
        let node = join_named(&mut group, &format!("n{number}"), number);
        add_device(&mut group, node, 10 + number).unwrap();
    }
    run(&mut group, profile(4, 2, DomainKind::Node)).unwrap();
    let auto = |group: &Group| group.view().cluster_view().unwrap().auto_profile().to_string();
    let replace = |id, lost_devices_was| {
        let removal = Removal { lost_devices_was, ..removal(id, RemovalStep::Abandon) };
        What::RemoveNode(Removal { awaits_successor: true, ..removal })
    };
    run(&mut group, replace(5, 0)).expect("a fixed profile is no obstacle");
    assert_eq!(run(&mut group, replace(6, 0)).unwrap_err().code(), RejectionCode::Stale);
    run(&mut group, replace(6, 1)).unwrap();
    add_device(&mut group, 2, 20).unwrap();
    let successor = join_named(&mut group, "n6", 7);
    assert_eq!(auto(&group), "4+2/node");
    assert_eq!(run(&mut group, replace(successor, 2)).unwrap_err().code(), RejectionCode::Unsafe);

    for nonce in [21, 22] {
        add_device(&mut group, successor, nonce).unwrap();
        assert_eq!([5, 6].map(|id| node(&group, id).successor), [0, successor]);
        assert_eq!(auto(&group), "4+2/node");
    }
    let topology = |group: &Group| group.view().cluster().unwrap().unwrap().topology;
    let before = topology(&group);
    run(&mut group, What::ForgetNode(meta::ForgetNode { node: 5 })).unwrap();
    assert_eq!(auto(&group), "2+1/node");
    assert!(topology(&group) > before, "the pools follow");
}

#[test]
fn only_a_removed_node_is_forgotten_and_it_stays_removed() {
    let mut group = with_nodes(4);
    let forget = || What::ForgetNode(meta::ForgetNode { node: 4 });
    assert_eq!(code(run(&mut group, forget())), RejectionCode::Invalid);
    run(&mut group, What::RemoveNode(removal(4, RemovalStep::Abandon))).unwrap();
    run(&mut group, forget()).unwrap();
    assert!(node(&group, 4).forgotten);
    assert_eq!(code(run(&mut group, state(4, NodeState::Active))), RejectionCode::Forbidden);
}

#[test]
fn a_removal_is_finished_only_under_the_topology_that_was_checked() {
    let mut group = with_nodes(3);
    run(&mut group, What::RemoveNode(removal(3, RemovalStep::Begin))).unwrap();
    let finish = |group: &Group| {
        What::RemoveNode(Removal {
            leaving_since_was: node(group, 3).leaving_since,
            topology_was: Some(group.view().cluster().unwrap().unwrap().topology),
            ..removal(3, RemovalStep::Finish)
        })
    };
    let checked = finish(&group);
    run(&mut group, What::SetWeight(meta::SetWeight { device: 1, weight: 77 })).unwrap();
    assert_eq!(code(run(&mut group, checked)), RejectionCode::Stale);
    let checked = finish(&group);
    run(&mut group, checked).unwrap();
}

#[test]
fn a_check_of_the_data_is_void_once_another_device_is_lost() {
    let mut group = with_nodes(4);
    run(&mut group, What::RemoveNode(removal(4, RemovalStep::Abandon))).unwrap();
    let second = removal(3, RemovalStep::Abandon);
    assert_eq!(code(run(&mut group, What::RemoveNode(second))), RejectionCode::Stale);
    run(&mut group, What::RemoveNode(Removal { lost_devices_was: 1, ..second })).unwrap();
}

#[test]
fn a_device_is_replaced_once_and_atomically() {
    let mut group = with_nodes(3);
    run(&mut group, profile(2, 1, DomainKind::Node)).unwrap();
    let replace = |nonce: u8, lost_devices_was| {
        What::ReplaceDevice(meta::ReplaceDevice {
            old: Some(Removal { lost_devices_was, ..removal(4, RemovalStep::Abandon) }),
            device: Some(meta::DeviceRecord { weight: 5, ..Default::default() }),
            nonce: vec![nonce; 16].into(),
        })
    };
    assert_eq!(code(run(&mut group, replace(50, 7))), RejectionCode::Stale);
    assert_eq!(group.view().device_by_nonce([50; 16]).unwrap(), None);
    for _attempt in 0..2 {
        assert_eq!(run(&mut group, replace(50, 0)).unwrap().number, 5);
    }
    assert_eq!(code(run(&mut group, replace(51, 1))), RejectionCode::AlreadyExists);
    let [old, new] = [4, 5].map(|id| group.view().device(DeviceId(id)).unwrap().unwrap());
    assert_eq!((old.state(), new.node, new.replaces), (DeviceState::Lost, 3, 4));
}

/// Returns a cluster of one node that has been upgraded to `level` from release 0.3.0.
fn upgraded(level: Level) -> Group {
    let mut group = Group::system();
    let mut first = init();
    first.node.as_mut().unwrap().version = Level::FOUR.announce("test");
    cluster(&mut group, cluster_command::What::Init(first)).unwrap();
    super::levels::boot(&mut group, 1, &level.announce("test")).unwrap();
    let raise = meta::RaiseLevel { level: level.0, prepared_nodes: vec![1] };
    cluster(&mut group, cluster_command::What::RaiseLevel(raise)).unwrap();
    group
}

fn is_balanced(group: &Group) -> bool {
    group.view().pools().unwrap()[0].balanced
}

#[test]
fn an_old_pool_is_balanced_by_growth_or_on_request_but_never_during_an_outage() {
    let set_out = |group: &mut Group, out| {
        let mark = meta::SetDeviceOut { device: 2, out };
        cluster(group, cluster_command::What::SetDeviceOut(mark)).unwrap();
    };
    let causes: [fn(&mut Group) -> bool; 3] = [
        |group| add_device(group, 1, 77).is_ok(),
        |group| run(group, What::SetZone(meta::SetZone { node: 1, zone: "b".into() })).is_ok(),
        |group| run(group, What::Rebalance(meta::Rebalance::default())).is_ok(),
    ];
    for cause in causes {
        let mut group = upgraded(Level::FIVE);
        set_out(&mut group, true);
        set_out(&mut group, false);
        assert!(!is_balanced(&group), "an upgrade or an outage starts a move");
        assert!(cause(&mut group) && is_balanced(&group));
        let mut group = upgraded(Level::FIVE);
        set_out(&mut group, true);
        cause(&mut group);
        assert!(!is_balanced(&group), "a device is out");
    }
    let mut group = upgraded(Level::FOUR);
    add_device(&mut group, 1, 77).unwrap();
    assert!(!is_balanced(&group), "a node of 0.3.0 would store another row");
}

#[test]
fn a_new_pool_is_balanced_and_waits_for_its_layout() {
    let mut group = upgraded(Level::FIVE);
    run(&mut group, profile(1, 1, DomainKind::Device)).unwrap();
    let pool = group.view().pools().unwrap()[1];
    assert!(pool.balanced && pool.topology < group.view().cluster().unwrap().unwrap().topology);
    let mut group = Group::system();
    let mut first = init();
    first.node.as_mut().unwrap().version = Level::FIVE.announce("test");
    cluster(&mut group, cluster_command::What::Init(first)).unwrap();
    assert!(is_balanced(&group));
}
