//! Tests how roles, denials, shares and policies combine, and the commands that change them.

use skep_metadata::state::rights::bits::{ALL, CHANGE, READ, READING};
use skep_metadata::state::rights::{
    self, Action, Cause, Decision, Denial, Holder, LayerKind, Question,
};
use skep_metadata::wire::meta::v1::{
    self as meta, Command, Permission, RejectionCode, command, identity_command,
};

use super::group::{code, id};
use super::rights_world::{
    ANA, BOB, CELL, EVERYBODY, LINK, OFFICE, SALES, World, destroying, grant_of, moving, record_id,
    submit, who,
};

fn rights(world: &World, user: u64, workspace: u64, at: &str) -> u32 {
    let (record, target) = (world.record(workspace), world.target(world.entry(at)));
    rights::rights_on(&world.system.view(), &who(user), &world.facts(), &record, &target).unwrap()
}

fn slugs(world: &World, user: u64) -> Vec<String> {
    let open = rights::workspaces_of(&world.system.view(), &who(user), &world.facts()).unwrap();
    open.into_iter().map(|workspace| workspace.slug).collect()
}

fn rule(subject: &str, resource: &str, action: &str) -> meta::PolicyRule {
    meta::PolicyRule {
        id: "rule".to_owned(),
        subjects: vec![subject.to_owned()],
        resources: vec![resource.to_owned()],
        actions: vec![action.to_owned()],
        ..Default::default()
    }
}

fn put_rule(world: &mut World, rule: meta::PolicyRule) {
    let (uuid, name, group) =
        ("test".to_owned(), "Test".to_owned(), meta::ResourceGroup::Acl.into());
    let group =
        meta::PolicyGroupRecord { uuid, name, group, rules: vec![rule], ..Default::default() };
    let put = meta::PutPolicyGroup { group: Some(group), changed_at_was: 0 };
    world.identity(identity_command::What::PutPolicyGroup(put)).unwrap();
}

#[test]
fn a_later_role_decides_and_uniform_rights_need_no_reach() {
    let mut world = World::office();
    world.grant(BOB, OFFICE, Some(READING), &[]);
    assert_eq!(
        world.decide(&who(BOB), OFFICE, Action::ReadContent),
        Decision::Allowed { reach: None }
    );
    assert!(!world.decide(&who(BOB), OFFICE, Action::WriteTree).is_allowed());
    assert_eq!(
        world.decide(&who(ANA), OFFICE, Action::WriteTree),
        Decision::Allowed { reach: None }
    );
}

#[test]
fn only_taking_the_role_away_lifts_its_denial() {
    let mut world = World::office();
    world.role(301, |_| {});
    world.role(302, |role| role.force_override = true);
    world.set_roles(BOB, &[301, 302]);
    world.deny(301, "w/hr");
    world.grant(BOB, OFFICE, None, &[("w/hr", ALL)]);
    world.grant(302, OFFICE, None, &[("w/hr", ALL), ("w/hr/pay", ALL)]);
    world.share_from_office(CELL, "w/hr/pay", ALL);
    assert_eq!([OFFICE, CELL].map(|way| rights(&world, BOB, way, "w/hr/pay")), [0, 0]);
    world.set_roles(BOB, &[]);
    assert_eq!([OFFICE, CELL].map(|way| rights(&world, BOB, way, "w/hr/pay")), [ALL, ALL]);
}

#[test]
fn teams_add_up_in_a_cell_unless_the_person_has_left() {
    let mut world = World::office();
    let root = world.shared_root("w/plans");
    world.share(CELL, |share| (share.owner, share.roots) = (id(ANA), vec![root]));
    for (team, rights) in [(401, ALL), (402, READING)] {
        world.role(team, |role| role.is_team = true);
        world.join(BOB, team);
        world.member(CELL, team, Some(rights));
    }
    assert_eq!(rights(&world, BOB, CELL, "w/plans"), ALL);
    assert!(slugs(&world, BOB).contains(&"w601".to_owned()));
    world.member(CELL, BOB, None);
    assert_eq!(rights(&world, BOB, CELL, "w/plans"), 0);
    assert!(!slugs(&world, BOB).contains(&"w601".to_owned()));
}

#[test]
fn a_share_follows_the_rights_of_its_owner() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    for owners in [READING, 0, ALL] {
        world.grant(ANA, OFFICE, Some(owners), &[]);
        assert_eq!(rights(&world, BOB, CELL, "w/plans/plan"), owners);
    }
}

#[test]
fn disabling_an_owner_closes_links_but_not_cells() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    world.share_from_office(LINK, "w/plans", READING);
    assert_eq!(slugs(&world, LINK), ["w701"]);
    world.user(ANA, |ana| ana.disabled = true);
    assert_eq!(rights(&world, BOB, CELL, "w/plans"), ALL);
    assert_eq!(
        world.decide(&who(LINK), LINK, Action::ReadTree),
        Decision::Denied { reason: Denial::Ended }
    );
}

#[test]
fn an_external_user_gets_the_denials_of_the_root_group_but_not_its_grants() {
    let (mut world, guest) = (World::office(), 103);
    world.external_user(guest);
    world.workspace(OFFICE, |office| office.set_default_permission(Permission::ReadWrite));
    world.grant(EVERYBODY, OFFICE, Some(ALL), &[]);
    world.share_from_office(CELL, "w/plans", ALL);
    world.member(CELL, guest, Some(ALL));
    assert_eq!(slugs(&world, guest), ["w601"]);
    world.deny(EVERYBODY, "w/plans/old");
    let (view, target) = (world.system.view(), world.target(world.entry("w/plans/old")));
    assert!(
        rights::is_denied(&view, &view.user(record_id(guest)).unwrap().unwrap(), &target).unwrap()
    );
}

#[test]
fn the_rows_of_the_root_group_limit_an_external_user() {
    let (mut world, guest) = (World::office(), 103);
    world.external_user(guest);
    world.grant(EVERYBODY, OFFICE, None, &[("w/hr", 0), ("w/plans", READING)]);
    let at = |world: &World| {
        ["w/a", "w/hr/pay", "w/plans/plan", "w/plans/old"]
            .map(|at| rights(world, guest, OFFICE, at))
    };
    assert_eq!(at(&world), [0; 4], "they give nothing");
    world.grant(guest, OFFICE, Some(ALL), &[]);
    assert_eq!(at(&world), [ALL, 0, READING, READING]);
    world.grant(guest, OFFICE, Some(ALL), &[("w/hr", READING), ("w/plans/old", ALL)]);
    assert_eq!(at(&world), [ALL, READING, READING, ALL]);
}

#[test]
fn an_external_user_gets_nothing_that_a_grant_withholds_from_its_owner() {
    let (mut world, guest, guests) = (World::office(), 103, 301);
    world.user(guest, |user| {
        user.set_profile(meta::UserProfile::Shared);
        user.owner = id(BOB);
    });
    world.role(guests, |_role| ());
    world.set_roles(guest, &[guests]);
    world.grant(guests, OFFICE, Some(ALL), &[]);
    let at = |world: &World| ["w/a", "w/hr/pay"].map(|at| rights(world, guest, OFFICE, at));
    assert_eq!(at(&world), [ALL, ALL]);
    world.grant(BOB, OFFICE, None, &[("w/hr", 0)]);
    assert_eq!(at(&world), [ALL, 0]);
    world.grant(BOB, OFFICE, Some(READING), &[]);
    assert_eq!(at(&world), [READING, READING]);
    world.grant(BOB, OFFICE, Some(0), &[]);
    assert_eq!((at(&world), slugs(&world, guest)), ([0, 0], Vec::new()));
    world.grant(guest, OFFICE, None, &[("w/plans", 0)]);
    assert_eq!(at(&world), [0, 0], "a restriction adds no right");
    world.grant(guest, OFFICE, None, &[("w/hr", READING)]);
    assert_eq!(at(&world), [0, READING], "a row on a folder opens nothing else");
    world.grant(guest, OFFICE, Some(READING), &[]);
    assert_eq!(at(&world), [READING, READING], "a personal grant is the administrator's choice");
}

#[test]
fn a_row_counts_only_inside_its_workspace() {
    let mut world = World::office();
    world.grant(ANA, OFFICE, Some(0), &[("w/plans", ALL)]);
    world.share_from_office(CELL, "w/plans", ALL);
    assert_eq!(rights(&world, BOB, CELL, "w/plans"), ALL);
    world.files.tree(moving("w/plans", "outside/plans")).unwrap();
    assert_eq!(rights(&world, BOB, CELL, "outside/plans"), 0);
}

#[test]
fn a_share_of_personal_files_ends_outside_the_owners_folder() {
    let mut world = World::office();
    let [anas, bobs] = [ANA, BOB].map(|user| format!("w/{}", record_id(user)));
    for folder in [&anas, &bobs, &format!("{anas}/x")] {
        world.files.mkdir(folder).unwrap();
    }
    world.workspace(OFFICE, |office| office.roots[0].folder_per_user = true);
    let question = Question { target: &world.target(world.entry(&anas)), needs: READ, draft: None };
    let lines = rights::who_may(&world.system.view(), 1, &question, None).unwrap().lines;
    assert_eq!(
        Vec::from_iter(lines.iter().map(|line| line.holder)),
        [Holder::User(record_id(ANA))]
    );
    assert_eq!(rights(&world, BOB, OFFICE, &anas), 0);
    let (home, [shared, moved]) = (id(world.entry(&anas)), [anas, bobs].map(|home| home + "/x"));
    world.share_from_office(CELL, &shared, ALL);
    world.share(CELL, |cell| cell.roots[0].from_root = home);
    assert_eq!(rights(&world, BOB, CELL, &shared), ALL);
    world.files.tree(moving(&shared, &moved)).unwrap();
    assert_eq!(rights(&world, ANA, CELL, &moved), 0);
}

#[test]
fn a_file_rule_on_a_folder_holds_in_cells_and_protects_the_folders_above() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    let folder = format!("acl:{}", record_id(world.entry("w/plans/old")));
    put_rule(&mut world, rule("*", &folder, "write"));
    assert_eq!(["w/plans", "w/plans/old"].map(|at| rights(&world, BOB, CELL, at)), [ALL, READING]);
    assert_eq!(
        code(world.run(&world.reach(BOB, OFFICE), destroying("w/plans"))),
        RejectionCode::Forbidden
    );
}

#[test]
fn an_owner_cannot_escape_a_file_rule_through_a_link() {
    let mut world = World::office();
    world.share_from_office(LINK, "w/plans", READING);
    put_rule(&mut world, rule("profile:standard", "acl", "download"));
    assert_eq!(rights(&world, LINK, LINK, "w/plans/plan"), READ);
}

#[test]
fn a_grant_whose_policy_allows_nothing_still_overrides_earlier_grants() {
    let mut world = World::office();
    let conditions = vec![meta::PolicyCondition {
        key: "ServerTime".to_owned(),
        r#type: "OfficeHoursCondition".to_owned(),
        options_json: r#"{"matches":"Monday-Friday/09:00/18:30"}"#.to_owned(),
    }];
    put_rule(
        &mut world,
        meta::PolicyRule { allow: true, conditions, ..rule("policy:test", "acl", "read") },
    );
    let grant = grant_of(BOB, OFFICE, Some(ALL), &[]);
    world.put_grant(meta::GrantRecord { policy_group: "test".to_owned(), ..grant }).unwrap();
    for (hour, expected) in [(12, READING), (22, 0)] {
        world.system.clock = hour * 3_600_000_000;
        assert_eq!(rights(&world, BOB, OFFICE, "w"), expected);
    }
    let question = Question { target: &world.target(world.entry("w")), needs: READ, draft: None };
    let lines =
        rights::who_may(&world.system.view(), world.system.clock, &question, None).unwrap().lines;
    assert_eq!(Vec::from_iter(lines.iter().map(|line| line.conditions.len())), [0, 1]);
}

/// Lets one view decide about Bob at noon and at night, and checks the results against new views.
fn assert_depends_on_the_hour(world: &mut World) {
    let (view, office) = (world.system.view(), rights::Resource::Workspace(record_id(OFFICE)));
    let [noon, night] = [12, 22].map(|hour| {
        world.system.clock = hour * 3_600_000_000;
        let decision =
            rights::decide(&view, &who(BOB), &world.facts(), Action::ReadContent, &office).unwrap();
        assert_eq!(decision, world.decide(&who(BOB), OFFICE, Action::ReadContent), "at {hour}");
        decision.is_allowed()
    });
    assert_ne!(noon, night, "the condition has no effect");
}

#[test]
fn a_view_remembers_no_decision_that_depends_on_the_request() {
    let conditions = vec![meta::PolicyCondition {
        key: "ServerTime".to_owned(),
        r#type: "OfficeHoursCondition".to_owned(),
        options_json: r#"{"matches":"Monday-Friday/09:00/18:30"}"#.to_owned(),
    }];
    let ban = meta::PolicyRule {
        conditions: conditions.clone(),
        ..rule("profile:standard", "acl", "download")
    };
    let mut world = World::office();
    put_rule(&mut world, ban);
    assert_depends_on_the_hour(&mut world);

    let mut world = World::office();
    put_rule(
        &mut world,
        meta::PolicyRule { allow: true, conditions, ..rule("policy:test", "acl", "read") },
    );
    let grant = grant_of(BOB, OFFICE, Some(ALL), &[]);
    world.put_grant(meta::GrantRecord { policy_group: "test".to_owned(), ..grant }).unwrap();
    assert_depends_on_the_hour(&mut world);
}

#[test]
fn an_explanation_names_the_grant_that_withholds_a_right() {
    let mut world = World::office();
    world.share_from_office(CELL, "w/plans", ALL);
    world.grant(ANA, OFFICE, Some(READING), &[("w/hr", 0)]);
    let question =
        Question { target: &world.target(world.entry("w/plans")), needs: CHANGE, draft: None };
    let (view, cell) = (world.system.view(), world.record(CELL));
    let why = rights::explain(&view, &who(BOB), &world.facts(), &cell, &question).unwrap();
    let steps = Vec::from_iter(why.findings.iter().map(|one| (one.layer, one.decisive)));
    assert_eq!(
        steps,
        [(LayerKind::Own, false), (LayerKind::Owner, false), (LayerKind::Owner, true)]
    );
    assert!(matches!(why.findings[2].cause, Cause::Grant { role, .. } if role == record_id(ANA)));
}

#[test]
fn a_bad_or_stale_grant_changes_nothing() {
    let mut world = World::office();
    world.role(401, |role| role.is_team = true);
    world.share_from_office(CELL, "w/plans", ALL);
    let many = Vec::from_iter((1..=257).map(|entry| (entry, READ)));
    let good = grant_of(BOB, OFFICE, Some(0), &[]);
    for (bad, expected) in [
        (grant_of(401, OFFICE, Some(ALL), &[]), RejectionCode::Invalid),
        (grant_of(401, 0, None, &[(1, 0)]), RejectionCode::Invalid),
        (grant_of(BOB, 0, None, &[(1, READ)]), RejectionCode::Invalid),
        (grant_of(SALES, CELL, Some(ALL), &[]), RejectionCode::Invalid),
        (grant_of(ANA, OFFICE, Some(ALL + 1), &[]), RejectionCode::Invalid),
        (grant_of(ANA, OFFICE, None, &[(1, 0), (1, ALL)]), RejectionCode::Invalid),
        (grant_of(ANA, OFFICE, None, &many), RejectionCode::LimitReached),
        (grant_of(999, OFFICE, Some(ALL), &[]), RejectionCode::NotFound),
        (
            meta::GrantRecord { policy_group: "none".to_owned(), ..good.clone() },
            RejectionCode::NotFound,
        ),
    ] {
        let put = meta::PutGrants { put: vec![good.clone(), bad], ..Default::default() };
        assert_eq!(code(world.identity(identity_command::What::PutGrants(put))), expected);
    }
    let unchanged =
        vec![meta::GrantId { role: id(SALES), workspace: id(OFFICE), granted_at_was: 0 }];
    let put = meta::PutGrants { put: vec![good], unchanged, delete: Vec::new() };
    assert_eq!(code(world.identity(identity_command::What::PutGrants(put))), RejectionCode::Stale);
    assert_eq!(rights(&world, BOB, OFFICE, "w"), ALL);
}

#[test]
fn users_can_change_rights_fifty_times_per_second() {
    let mut world = World::office();
    let change = |world: &mut World, rights| {
        let put = meta::PutGrants {
            put: vec![grant_of(BOB, OFFICE, Some(rights), &[])],
            ..Default::default()
        };
        let what = Some(identity_command::What::PutGrants(put));
        let what = Some(command::What::Identity(meta::IdentityCommand { what }));
        let actor = Some(meta::Actor { user: id(ANA), login: "ana".to_owned() });
        submit(&mut world.system, Command { actor, what, ..Command::default() })
    };
    assert!((0..50).all(|_| change(&mut world, READ).is_ok()));
    assert_eq!(code(change(&mut world, ALL)), RejectionCode::TooFrequent);
    assert_eq!(rights(&world, BOB, OFFICE, "w"), READ);
    world.tick();
    change(&mut world, ALL).unwrap();
}
