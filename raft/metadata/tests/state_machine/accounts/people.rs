//! Tests the order of roles, the limits on people, and that their indexes equal a recount.

use proptest::prelude::{ProptestConfig, any, proptest};
use skep_metadata::invariants::people_violations;
use skep_metadata::keys::{MemberKey, StateKey};
use skep_metadata::store::Changes;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteRole, DeleteUser, DeleteUserGroup, Done, Duty, EntryRights, GrantRecord, IdentityCommand,
    PutGrants, PutRole, PutUser, PutUserGroup, Rejection, RejectionCode, RoleRecord, SetMembers,
    SetRoles, UserGroupRecord, UserProfile, UserRecord, command,
};
use skep_placement::ids::RecordId;

use crate::group::{Group, code, id};
use crate::system::made;

fn record(number: u64) -> RecordId {
    RecordId::try_from(id(number).as_ref()).unwrap()
}

fn run(group: &mut Group, what: What) -> Result<Done, Rejection> {
    let done = group.run(command::What::Identity(IdentityCommand { what: Some(what) }));
    let found = people_violations(&*group.store.snapshot()).unwrap();
    assert!(found.is_empty(), "{found:#?}");
    done
}

fn put_user(group: &mut Group, number: u64, user: UserRecord) -> Result<Done, Rejection> {
    let changed_at_was = group.view().user(record(number)).unwrap().unwrap_or_default().changed_at;
    let user = Some(UserRecord { id: id(number), login: format!("user{number}"), ..user });
    run(group, What::PutUser(PutUser { user, changed_at_was }))
}

fn put_role(group: &mut Group, number: u64, role: RoleRecord) -> Result<Done, Rejection> {
    let changed_at_was = group.view().role(record(number)).unwrap().unwrap_or_default().changed_at;
    let role = Some(RoleRecord { id: id(number), ..role });
    run(group, What::PutRole(PutRole { role, changed_at_was }))
}

fn put_group(group: &mut Group, number: u64, parent: u64) -> Result<Done, Rejection> {
    let (name, above) = (format!("group{number}"), vec![id(parent)]);
    let new = UserGroupRecord { id: id(number), name, above, ..UserGroupRecord::default() };
    run(group, What::PutUserGroup(PutUserGroup { group: Some(new), changed_at_was: 0 }))
}

fn set_roles(group: &mut Group, user: u64, roles: &[u64]) -> Result<Done, Rejection> {
    let roles = roles.iter().copied().map(id).collect();
    run(group, What::SetRoles(SetRoles { user: id(user), roles, ..SetRoles::default() }))
}

fn automatic(profile: UserProfile) -> RoleRecord {
    RoleRecord { auto_applies: vec![profile.into()], ..RoleRecord::default() }
}

fn team_of(owner: u64) -> RoleRecord {
    RoleRecord { is_team: true, owner: id(owner), ..RoleRecord::default() }
}

#[test]
fn the_role_order_is_groups_then_profile_then_list_then_user_then_overrides() {
    let group = &mut made();
    put_group(group, 101, 0).unwrap();
    put_group(group, 100, 101).unwrap();
    put_user(group, 200, UserRecord { group: id(100), ..UserRecord::default() }).unwrap();
    put_role(group, 300, RoleRecord { force_override: true, ..RoleRecord::default() }).unwrap();
    put_role(group, 301, RoleRecord::default()).unwrap();
    put_role(group, 302, RoleRecord::default()).unwrap();
    put_role(group, 303, automatic(UserProfile::Standard)).unwrap();
    put_role(group, 304, automatic(UserProfile::Shared)).unwrap();
    put_role(group, 400, team_of(200)).unwrap();
    set_roles(group, 200, &[300, 302, 301]).unwrap();
    let view = group.view();
    let roles = view.roles_of(&view.user(record(200)).unwrap().unwrap()).unwrap();
    assert_eq!(roles, [0, 101, 100, 303, 302, 301, 200, 300].map(record));
    for role in roles.into_iter().skip(1) {
        assert_eq!(view.users_with_role(role, 10).unwrap(), [record(200)], "{role}");
    }
    assert_eq!(code(set_roles(group, 200, &[400])), RejectionCode::Invalid);
    assert_eq!(code(set_roles(group, 200, &[101])), RejectionCode::NotFound);

    let mut damage = Changes::new();
    let stray = MemberKey { role: record(304), user: record(200) };
    damage.put(MemberKey::FAMILY, stray.to_bytes(), bytes::Bytes::new());
    group.store.commit(damage).unwrap();
    assert_eq!(people_violations(&*group.store.snapshot()).unwrap().len(), 1);
}

#[test]
fn a_change_of_duties_is_a_change_of_rights_and_reaches_no_team_or_guest() {
    let group = &mut made();
    let with = |duties: &[Duty], role| RoleRecord {
        duties: duties.iter().map(|duty| i32::from(*duty)).collect(),
        ..role
    };
    let auto_applies = vec![UserProfile::Shared.into(), UserProfile::Standard.into()];
    let for_all = RoleRecord { auto_applies, ..RoleRecord::default() };
    put_user(group, 200, UserRecord::default()).unwrap();
    put_user(group, 201, UserRecord { profile: UserProfile::Shared.into(), ..Default::default() })
        .unwrap();
    for refused in [
        with(&[Duty::Auditor], team_of(200)),
        with(&[Duty::Auditor, Duty::Auditor], RoleRecord::default()),
        with(&[Duty::Unspecified], RoleRecord::default()),
    ] {
        assert_eq!(code(put_role(group, 300, refused)), RejectionCode::Invalid);
    }
    put_role(group, 300, for_all.clone()).unwrap();
    for duties in [&[Duty::HelpDesk][..], &[]] {
        let before = group.view().rights_revision().unwrap();
        put_role(group, 300, with(duties, for_all.clone())).unwrap();
        let view = group.view();
        assert!(view.rights_revision().unwrap() > before, "commands in flight are decided again");
        let of = |user| view.duties_of(&view.user(record(user)).unwrap().unwrap()).unwrap();
        assert_eq!((Vec::from_iter(of(200)), of(201).len()), (duties.to_vec(), 0));
    }
}

#[test]
fn a_role_or_group_that_denies_something_cannot_be_deleted() {
    let group = &mut made();
    put_group(group, 100, 0).unwrap();
    put_role(group, 300, RoleRecord::default()).unwrap();
    for (role, delete) in [
        (100, What::DeleteUserGroup(DeleteUserGroup { group: id(100) })),
        (300, What::DeleteRole(DeleteRole { role: id(300) })),
    ] {
        let at = vec![EntryRights { datasource: 1, entry: id(9), rights: 0, restricts_since: 0 }];
        let put = vec![GrantRecord { user: id(role), workspace: id(0), at, ..Default::default() }];
        run(group, What::PutGrants(PutGrants { put, ..PutGrants::default() })).unwrap();
        assert_eq!(code(run(group, delete)), RejectionCode::InUse);
    }
}

#[test]
fn no_id_is_used_twice() {
    let group = &mut made();
    put_role(group, 300, RoleRecord::default()).unwrap();
    assert_eq!(code(put_user(group, 300, UserRecord::default())), RejectionCode::AlreadyExists);
    run(group, What::DeleteRole(DeleteRole { role: id(300) })).unwrap();
    assert_eq!(code(put_group(group, 300, 0)), RejectionCode::AlreadyExists);
    assert_eq!(code(put_role(group, 300, RoleRecord::default())), RejectionCode::AlreadyExists);
}

#[test]
fn nesting_and_external_users_are_limited() {
    let group = &mut made();
    put_group(group, 101, 0).unwrap();
    (102..=116).for_each(|number| drop(put_group(group, number, number - 1).unwrap()));
    assert_eq!(code(put_group(group, 117, 116)), RejectionCode::LimitReached);
    put_user(group, 200, UserRecord::default()).unwrap();
    let external = || UserRecord { owner: id(200), ..UserRecord::default() };
    (201..=220).for_each(|number| drop(put_user(group, number, external()).unwrap()));
    assert_eq!(code(put_user(group, 221, external())), RejectionCode::LimitReached);
}

fn random_step(group: &mut Group, [step, a, b]: [u8; 3]) -> Result<Done, Rejection> {
    let (a, b) = (u64::from(a % 4), u64::from(b % 4));
    let members = SetMembers { team: id(300 + b), ..SetMembers::default() };
    match step % 24 {
        0 => run(group, What::DeleteUser(DeleteUser { user: id(200 + a), revision_was: 0 })),
        1 => run(group, What::DeleteRole(DeleteRole { role: id(300 + a) })),
        2 => run(group, What::DeleteUserGroup(DeleteUserGroup { group: id(100 + a) })),
        3..6 => put_group(group, 100 + a, if a == 0 { 0 } else { 100 + b }),
        6..9 => put_user(group, 200 + a, UserRecord::default()),
        9..11 => put_user(group, 200 + a, UserRecord { group: id(100 + b), ..Default::default() }),
        11 => put_user(group, 200 + a, UserRecord { owner: id(201 + a), ..Default::default() }),
        12 => put_role(group, 300 + a, RoleRecord::default()),
        13 => put_role(group, 300 + a, automatic(UserProfile::Standard)),
        14..17 => put_role(group, 300 + a, team_of(200 + b)),
        17..20 => set_roles(group, 200 + a, &[300 + b]),
        20 => run(group, What::SetMembers(SetMembers { remove: vec![id(200 + a)], ..members })),
        _ => run(group, What::SetMembers(SetMembers { add: vec![id(200 + a)], ..members })),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn indexes_equal_a_recount_after_any_steps(
        steps in proptest::collection::vec(any::<[u8; 3]>(), 100),
    ) {
        let group = &mut made();
        for step in steps {
            let _may_be_refused = random_step(group, step);
        }
    }
}
