//! The commands for cells and public links.

use skep_metadata::invariants::{people_violations, share_violations};
use skep_metadata::keys::{LinkByHashKey, StateKey, TrailingName};
use skep_metadata::state::rights::bits;
use skep_metadata::store::Changes;
use skep_metadata::wire::meta::v1::workspace_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteShare, DeleteUser, Done, DownloadsQuery, GrantRecord, HandOver, IdentityCommand,
    LinkRecord, PutShare, PutUser, Rejection, RejectionCode, TakeDownload, UserRecord,
    WorkspaceCommand, WorkspaceRecord, WorkspaceRoot, WorkspaceScope, answer, command,
    identity_command, query, tree_command,
};

use super::group::{Group, code, id, path};
use super::system::made;

const ANA: u64 = 100;

fn identity(group: &mut Group, what: identity_command::What) -> Result<Done, Rejection> {
    group.run(command::What::Identity(IdentityCommand { what: Some(what) }))
}

fn with_ana() -> Group {
    let mut group = made();
    let user = Some(UserRecord { id: id(ANA), login: "ana".to_owned(), ..UserRecord::default() });
    identity(&mut group, identity_command::What::PutUser(PutUser { user, ..PutUser::default() }))
        .unwrap();
    group
}

/// Runs a command, and recounts the indexes afterwards.
fn run(group: &mut Group, what: What) -> Result<Done, Rejection> {
    let result = group.run(command::What::Workspace(WorkspaceCommand { what: Some(what) }));
    let state = group.store.snapshot();
    let found = [share_violations(&*state).unwrap(), people_violations(&*state).unwrap()].concat();
    assert!(found.is_empty(), "{found:?}");
    result
}

fn put(group: &mut Group, share: WorkspaceRecord) -> Result<WorkspaceRecord, Rejection> {
    let (slug, changed_at_was) = (share.slug.clone(), share.changed_at);
    run(
        group,
        What::PutShare(PutShare {
            workspace: Some(share),
            grants: Vec::new(),
            changed_at_was,
            ..Default::default()
        }),
    )?;
    Ok(group.view().workspace_by_slug(&slug).unwrap().unwrap())
}

fn root(number: u64) -> WorkspaceRoot {
    WorkspaceRoot {
        datasource: 1,
        entry: id(number),
        name: format!("folder {number}"),
        from_workspace: vec![3; 16].into(),
        from_root: vec![3; 16].into(),
        ..WorkspaceRoot::default()
    }
}

fn cell(number: u64) -> WorkspaceRecord {
    WorkspaceRecord {
        id: id(number),
        slug: format!("share-{number}"),
        scope: WorkspaceScope::Room.into(),
        owner: id(ANA),
        roots: vec![root(50)],
        ..WorkspaceRecord::default()
    }
}

fn link(number: u64, hash: &str, rights: u32) -> WorkspaceRecord {
    let link = Some(LinkRecord { hash: hash.to_owned(), rights, ..LinkRecord::default() });
    WorkspaceRecord { scope: WorkspaceScope::Link.into(), link, ..cell(number) }
}

#[test]
fn a_share_with_a_bad_grant_does_not_exist_at_all() {
    let mut group = with_ana();
    let grants = vec![GrantRecord { user: id(999), rights: Some(1), ..GrantRecord::default() }];
    let share =
        PutShare { workspace: Some(cell(1)), grants, changed_at_was: 0, ..Default::default() };
    assert_eq!(code(run(&mut group, What::PutShare(share))), RejectionCode::NotFound);
    assert_eq!(group.view().workspace_by_slug("share-1").unwrap(), None);
}

#[test]
fn the_history_of_each_root_begins_when_it_is_added() {
    let mut group = with_ana();
    let first = put(&mut group, cell(1)).unwrap();
    let grown = WorkspaceRecord { roots: vec![root(50), root(51)], ..first.clone() };
    let second = put(&mut group, grown).unwrap();
    let since: Vec<u64> = second.roots.iter().map(|root| root.shared_at).collect();
    assert_eq!(since, [first.changed_at, second.changed_at]);
    assert_eq!(code(put(&mut group, first)), RejectionCode::Stale);
}

#[test]
fn a_root_is_dated_by_its_datasource_and_not_by_the_stamps_of_this_group() {
    let mut group = with_ana();
    let dated = |number, shared_at| WorkspaceRecord {
        roots: vec![WorkspaceRoot { shared_at, ..root(50) }],
        ..cell(number)
    };
    let ahead = group.clock + 3_600_000_000;
    assert_eq!(put(&mut group, dated(1, ahead)).unwrap().roots[0].shared_at, ahead);
    let right = std::mem::replace(&mut group.clock, ahead);
    put(&mut group, cell(2)).unwrap();
    group.clock = right;
    assert_eq!(put(&mut group, dated(3, 5)).unwrap().roots[0].shared_at, right);
}

#[test]
fn a_link_keeps_its_root_and_never_allows_changing_or_removing() {
    let mut group = with_ana();
    for rights in [0, bits::CHANGE, bits::READ | bits::REMOVE] {
        assert_eq!(
            code(put(&mut group, link(1, "twelve-letters", rights))),
            RejectionCode::Invalid
        );
    }
    let stored = put(&mut group, link(1, "twelve-letters", bits::READ)).unwrap();
    let moved = WorkspaceRecord { roots: vec![root(51)], ..stored };
    assert_eq!(code(put(&mut group, moved)), RejectionCode::Invalid);
}

#[test]
fn a_resumed_link_begins_anew_in_its_datasource() {
    let mut group = with_ana();
    let mut was = put(&mut group, link(1, "twelve-letters", bits::READ)).unwrap();
    let resume = |was: &WorkspaceRecord, new: WorkspaceRoot| {
        What::PutShare(PutShare {
            resumed: vec![new.entry.clone()],
            workspace: Some(WorkspaceRecord { roots: vec![new], ..was.clone() }),
            changed_at_was: was.changed_at,
            ..PutShare::default()
        })
    };
    for number in [50, 51] {
        run(&mut group, resume(&was, root(number))).unwrap();
        let is = group.view().workspace_by_slug("share-1").unwrap().unwrap();
        assert_eq!(is.roots, [WorkspaceRoot { shared_at: is.changed_at, ..root(number) }]);
        assert!(is.link.as_ref().unwrap().revision > was.link.as_ref().unwrap().revision);
        was = is;
    }
    let elsewhere = resume(&was, WorkspaceRoot { datasource: 2, ..root(52) });
    assert_eq!(code(run(&mut group, elsewhere)), RejectionCode::Invalid);
}

#[test]
fn a_hash_is_free_again_after_its_link_and_a_lost_index_row_is_found() {
    let mut group = with_ana();
    let same = |number| link(number, "twelve-letters", bits::READ);
    put(&mut group, same(1)).unwrap();
    assert_eq!(code(put(&mut group, same(2))), RejectionCode::AlreadyExists);
    run(&mut group, What::DeleteShare(DeleteShare { workspace: id(1), is_link: true })).unwrap();
    put(&mut group, same(2)).unwrap();
    let (mut damage, hash) = (Changes::new(), TrailingName("twelve-letters".to_owned()));
    damage.delete(LinkByHashKey::FAMILY, LinkByHashKey { hash }.to_bytes());
    group.store.commit(damage).unwrap();
    assert_eq!(share_violations(&*group.store.snapshot()).unwrap().len(), 1);
}

#[test]
fn an_owner_can_be_deleted_only_after_the_last_step_of_a_hand_over() {
    for (heir, workspaces_left) in [(vec![1; 16], 5), (Vec::new(), 2)] {
        let mut group = with_ana();
        for share in [cell(1), cell(2), link(3, "twelve-letters", bits::READ)] {
            put(&mut group, share).unwrap();
        }
        let delete =
            || identity_command::What::DeleteUser(DeleteUser { user: id(ANA), revision_was: 0 });
        let step = HandOver { user: id(ANA), heir: heir.into(), limit: 2, ..HandOver::default() };
        for count in [2, 1] {
            assert_eq!(code(identity(&mut group, delete())), RejectionCode::Forbidden);
            assert_eq!(run(&mut group, What::HandOver(step.clone())).unwrap().count, count);
        }
        identity(&mut group, delete()).unwrap();
        assert_eq!(group.view().workspaces().unwrap().len(), workspaces_left);
    }
}

#[test]
fn a_user_with_another_revision_is_not_deleted_but_shares_still_reach_the_heir() {
    let (mut group, revision_was) = (with_ana(), 99);
    let step = HandOver { user: id(ANA), revision_was, ..HandOver::default() };
    put(&mut group, cell(1)).unwrap();
    assert_eq!(code(run(&mut group, What::HandOver(step.clone()))), RejectionCode::Stale);
    let to_heir = HandOver { heir: vec![1; 16].into(), ..step };
    assert_eq!(run(&mut group, What::HandOver(to_heir)).unwrap().count, 1);
    let delete = identity_command::What::DeleteUser(DeleteUser { user: id(ANA), revision_was });
    assert_eq!(code(identity(&mut group, delete)), RejectionCode::Stale);
}

#[test]
fn downloads_are_counted_for_each_link_up_to_its_limit() {
    let mut group = Group::datasource();
    group.put("plan", b"the plan").unwrap();
    let mut take = |link, name| {
        let take = TakeDownload { link: id(link), max: 2, path: path(name), ..Default::default() };
        group.tree(tree_command::What::TakeDownload(take)).map(|done| done.count)
    };
    assert_eq!(code(take(1, "missing")), RejectionCode::NotFound);
    assert_eq!([take(1, "plan"), take(2, "plan"), take(1, "plan")], [Ok(1), Ok(1), Ok(2)]);
    assert_eq!(code(take(1, "plan")), RejectionCode::LimitReached);
    let counted = group.query(query::What::Downloads(DownloadsQuery { link: id(1) }));
    assert_eq!(counted, answer::What::Downloads(2));
}

#[test]
fn former_members_are_excluded_but_do_not_fill_a_cell() {
    let mut group = with_ana();
    let mut grants = Vec::new();
    for number in 1_000..=2_000 {
        let user = UserRecord { id: id(number), login: format!("u{number}"), ..Default::default() };
        let put = PutUser { user: Some(user), ..PutUser::default() };
        identity(&mut group, identity_command::What::PutUser(put)).unwrap();
        grants.push(GrantRecord { user: id(number), rights: Some(1), ..GrantRecord::default() });
    }
    let (newcomer, mut changed_at_was) = (grants.split_off(1_000), 0);
    for grants in [grants, newcomer] {
        let share =
            PutShare { workspace: Some(cell(1)), grants, changed_at_was, ..Default::default() };
        run(&mut group, What::PutShare(share)).unwrap();
        changed_at_was = group.view().workspace_by_slug("share-1").unwrap().unwrap().changed_at;
    }
    let stored = group.view().grants_on(id(1).as_ref().try_into().unwrap()).unwrap();
    let excluded = stored.iter().filter(|grant| grant.rights == Some(0)).count();
    assert_eq!((stored.len(), excluded), (1_000, 999));
}

#[test]
fn shares_are_limited_in_size_singly_and_together() {
    let mut group = with_ana();
    let deep = |roots: u64, number| {
        let root = |number| WorkspaceRoot { above: vec![id(9); 500], ..root(number) };
        WorkspaceRecord { roots: (1..=roots).map(root).collect(), ..cell(number) }
    };
    assert_eq!(code(put(&mut group, deep(4, 100))), RejectionCode::LimitReached);
    let created = (100..200).take_while(|number| put(&mut group, deep(3, *number)).is_ok());
    assert_eq!(created.count(), 38);
    put(&mut group, cell(300)).unwrap();
}
