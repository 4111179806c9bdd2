//! The rules by which a group's level rises, and by which newer entries are refused.

use prost::Message;
use skep_metadata::level::{EntryError, Level, decode_entry, encode_entry};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::cluster_command::What;
use skep_metadata::wire::meta::v1::{
    AddNode, Batch, Command, CopyClosing, CreateDatasource, DeclareNodeLost, Done, Proposal,
    PutJoinToken, RaiseLevel, RegisterBoot, Rejection, RejectionCode,
};

use super::group::{Group, code};
use super::system::{add_node, automatic, cluster, init, made};

const OLD: &str = "0.1.0";
const NEW: &str = "0.1.0+level.2";

fn level(group: &Group) -> Level {
    Level::of(&*group.store.snapshot()).unwrap()
}

pub(crate) fn boot(group: &mut Group, node: u64, version: &str) -> Result<Done, Rejection> {
    let boot = RegisterBoot {
        node,
        boot: group.index + 1,
        version: version.to_owned(),
        rpc_address: "127.0.0.1:1".to_owned(),
        process: vec![1; 16].into(),
        ..RegisterBoot::default()
    };
    cluster(group, What::RegisterBoot(boot))
}

fn raise(group: &mut Group, prepared: &[u64]) -> Result<Done, Rejection> {
    cluster(group, What::RaiseLevel(RaiseLevel { level: 2, prepared_nodes: prepared.to_vec() }))
}

fn batch_at(level: Level) -> Batch {
    let command = Some(Command { level: level.to_wire(), ..Command::default() });
    Batch { proposals: vec![Proposal { command, ..Proposal::default() }], ..Batch::default() }
}

#[test]
fn the_level_rises_only_if_every_member_is_new_and_prepared() {
    let mut group = made();
    let (second, removed) = (add_node(&mut group, 1), add_node(&mut group, 2));
    cluster(&mut group, What::DeclareNodeLost(DeclareNodeLost { node: removed })).unwrap();
    boot(&mut group, 1, NEW).unwrap();
    boot(&mut group, second, NEW).unwrap();
    assert_eq!(code(raise(&mut group, &[1])), RejectionCode::Unsafe, "a node has just joined");
    boot(&mut group, second, OLD).unwrap();
    assert_eq!(code(raise(&mut group, &[1, second])), RejectionCode::Unsafe, "one has gone back");
    assert_eq!(level(&group), Level::ONE);
    boot(&mut group, second, NEW).unwrap();
    for _repeat in 0..2 {
        raise(&mut group, &[1, second]).unwrap();
        assert_eq!(level(&group), Level::TWO);
    }
}

#[test]
fn the_newest_level_is_reached_from_every_earlier_one_in_one_step() {
    let newest = Level::NEWEST.announce("test");
    let raise = What::RaiseLevel(RaiseLevel { level: Level::NEWEST.0, prepared_nodes: vec![1] });
    for earlier in (Level::ONE.0..Level::NEWEST.0).map(Level) {
        let old = earlier.announce("test");
        let mut group = Group::system();
        let mut first = init();
        old.clone_into(&mut first.node.as_mut().unwrap().version);
        cluster(&mut group, What::Init(first)).unwrap();
        assert_eq!(code(cluster(&mut group, raise.clone())), RejectionCode::Unsafe);
        boot(&mut group, 1, &newest).unwrap();
        assert_eq!(level(&group), earlier);
        cluster(&mut group, raise.clone()).unwrap();
        assert_eq!(level(&group), Level::NEWEST);
        let record = SystemView::new(group.store.snapshot()).cluster().unwrap().unwrap();
        let is_dated = record.level_four_at > record.created_at;
        assert_eq!(is_dated, earlier < Level::FOUR, "the rise to level 4 is dated");
        assert_eq!(code(boot(&mut group, 1, &old)), RejectionCode::Unsafe);
    }
}

#[test]
fn the_rise_to_level_six_makes_the_closing_of_copies_due_once() {
    let mut group = made();
    let advance = |group: &mut Group, after: u8, is_done: bool| {
        let after = vec![after; 16].into();
        let progress = CopyClosing { after, is_done, left_open: Vec::new() };
        cluster(group, What::AdvanceCopyClosing(progress)).is_ok()
    };
    let raise = What::RaiseLevel(RaiseLevel { level: Level::SIX.0, prepared_nodes: vec![1] });
    boot(&mut group, 1, &Level::NEWEST.announce("test")).unwrap();
    cluster(&mut group, raise.clone()).unwrap();
    assert!(advance(&mut group, 2, false));
    assert!(!advance(&mut group, 1, false), "a former leader cannot turn it back");
    assert!(advance(&mut group, 2, true));
    cluster(&mut group, raise).unwrap();
    assert!(!advance(&mut group, 3, false));
}

#[test]
fn a_new_cluster_has_the_level_of_its_founder_and_refuses_older_nodes() {
    let (mut group, mut first) = (Group::system(), init());
    NEW.clone_into(&mut first.node.as_mut().unwrap().version);
    cluster(&mut group, What::Init(first.clone())).unwrap();
    assert_eq!(level(&group), Level::TWO);
    assert!(boot(&mut group, 1, OLD).unwrap_err().detail.contains("install the release"));
    let token = PutJoinToken { hash: vec![1; 32].into(), lifetime_seconds: 60 };
    cluster(&mut group, What::PutJoinToken(token.clone())).unwrap();
    let add = |node| What::AddNode(AddNode { node, join_token_hash: token.hash.clone() });
    assert_eq!(code(cluster(&mut group, add(init().node))), RejectionCode::Unsafe);
    assert_eq!(cluster(&mut group, add(first.node)).unwrap().number, 2, "the token is unused");
}

#[test]
fn a_spread_datasource_gets_one_part_for_four_nodes_from_level_five_on() {
    use skep_metadata::wire::meta::v1::{AddParts, SpreadDatasource, part_command};
    for (level, nodes, parts) in [(4, 12, 12), (5, 12, 8), (5, 33, 9), (5, 48, 12)] {
        let mut group = made();
        for token in 1..nodes {
            add_node(&mut group, token);
        }
        group.batch(batch_at(Level(level)).proposals);
        let spread = part_command::What::Spread(SpreadDatasource { datasource: 2, spaces: 1 });
        let add = part_command::What::Add(AddParts { datasource: 2, bootstrap_node: 1 });
        for what in [spread, add] {
            cluster(&mut group, what.into()).unwrap();
        }
        let records = group.view().datasources().unwrap();
        assert_eq!(records.iter().filter(|part| part.is_spread).count(), parts, "{nodes} nodes");
        assert!(records.iter().all(|part| group.view().missing_parts(part.whole()).unwrap() == 0));
    }
}

#[test]
fn a_datasource_rises_with_any_command_and_never_falls() {
    let mut group = Group::datasource();
    let levels = [Level::ONE, Level::TWO, Level::ONE].map(|known| {
        group.entry(batch_at(known));
        level(&group)
    });
    assert_eq!(levels, [Level::ONE, Level::TWO, Level::TWO]);
}

#[test]
fn an_entry_is_decoded_whole_or_not_at_all() {
    let (old, new) = (batch_at(Level::ONE), batch_at(Level::TWO));
    assert_eq!(encode_entry(&old), old.encode_to_vec());
    let bytes = encode_entry(&new);
    assert_eq!(bytes[..], [0, 2, 0, 0, 0, 0x12, 5, 0x22, 3, 0xb8, 4, 2], "the format is frozen");
    assert!(Batch::decode(bytes.clone()).is_err(), "release 0.1.0 halts");
    assert_eq!(decode_entry(bytes.clone()), Ok(new));
    let unknown_field = [&bytes[..], &[0xf8, 0x7f, 1]].concat();
    assert_eq!(decode_entry(unknown_field.into()), Err(EntryError::Newer(Level::TWO)));
    let next = Level(Level::NEWEST.0 + 1);
    assert_eq!(decode_entry(encode_entry(&batch_at(next))), Err(EntryError::Newer(next)));
    assert!(matches!(decode_entry(bytes.slice(..3)), Err(EntryError::Malformed(_))));
}

#[test]
fn the_limit_on_groups_follows_the_nodes_from_level_2() {
    let fill = |group: &mut Group| loop {
        let (name, profile) = (format!("d{}", group.index), automatic());
        let new = CreateDatasource { name, profile, bootstrap_node: 1, ..Default::default() };
        if let Err(refusal) = cluster(group, What::CreateDatasource(new)) {
            assert_eq!(refusal.code(), RejectionCode::LimitReached);
            break group.view().groups().unwrap().len();
        }
    };
    let mut group = made();
    let second = add_node(&mut group, 1);
    assert_eq!(fill(&mut group), 64);
    boot(&mut group, 1, NEW).unwrap();
    boot(&mut group, second, NEW).unwrap();
    raise(&mut group, &[1, second]).unwrap();
    assert_eq!(fill(&mut group), 256);
}
