//! Tests users, grants, tokens, workspaces, jobs and authorisation.

use super::group::{Group, code, id};
use super::system::made;
use skep_metadata::state::overlap::{Overlap, overlaps};
use skep_metadata::state::rights::{
    Action, Decision, Denial, Facts, Identity, Resource, bits, decide, rights_at,
};
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    Actor, CancelJob, ClaimJob, Command, CreateJob, DeleteToken, DeleteUser, DeleteWorkspace, Done,
    ExpireTokens, ExtendToken, IdentityCommand, JobCommand, JobRecord, JobState, Permission,
    Proposal, PruneJobs, PutGrant, PutToken, PutUser, PutWorkspace, Rejection, RejectionCode,
    ReportJob, SetPassword, TokenKind, TokenRecord, UserRecord, WorkspaceCommand, WorkspaceRecord,
    WorkspaceRoot, WorkspaceScope, command, identity_command, job_command, outcome,
    workspace_command,
};
use skep_placement::ids::{EntryId, RecordId};

const ADMIN: RecordId = RecordId([1; 16]);
const COMMON: RecordId = RecordId([3; 16]);

fn identity(group: &mut Group, what: identity_command::What) -> Result<Done, Rejection> {
    group.run(command::What::Identity(IdentityCommand { what: Some(what) }))
}

fn job(group: &mut Group, what: job_command::What) -> Result<Done, Rejection> {
    group.run(command::What::Job(JobCommand { what: Some(what) }))
}

fn workspace(group: &mut Group, what: workspace_command::What) -> Result<Done, Rejection> {
    group.run(command::What::Workspace(WorkspaceCommand { what: Some(what) }))
}

fn record_id(number: u64) -> RecordId {
    RecordId::try_from(id(number).as_ref()).unwrap()
}

fn user(number: u64, login: &str) -> UserRecord {
    UserRecord {
        id: id(number),
        login: login.to_owned(),
        password_phc: "phc".to_owned(),
        ..UserRecord::default()
    }
}

fn put_user(group: &mut Group, user: UserRecord) -> Result<Done, Rejection> {
    let known =
        RecordId::try_from(user.id.as_ref()).ok().and_then(|id| group.view().user(id).unwrap());
    let changed_at_was = known.map_or(0, |known| known.changed_at);
    identity(group, identity_command::What::PutUser(PutUser { user: Some(user), changed_at_was }))
}

fn closed_workspace(number: u64, slug: &str) -> WorkspaceRecord {
    WorkspaceRecord {
        id: id(number),
        slug: slug.to_owned(),
        scope: WorkspaceScope::Admin.into(),
        roots: vec![WorkspaceRoot {
            datasource: 1,
            entry: id(700),
            above: vec![id(0)],
            ..WorkspaceRoot::default()
        }],
        ..WorkspaceRecord::default()
    }
}

fn put_workspace(group: &mut Group, record: WorkspaceRecord) -> Result<Done, Rejection> {
    let known = RecordId::try_from(record.id.as_ref())
        .ok()
        .and_then(|id| group.view().workspace(id).unwrap());
    let changed_at_was = known.map_or(0, |known| known.changed_at);
    let put = PutWorkspace { workspace: Some(record), changed_at_was, may_overlap: false };
    workspace(group, workspace_command::What::PutWorkspace(put))
}

fn grant(group: &mut Group, user: u64, workspace: u64, permission: Permission) {
    let grant =
        PutGrant { user: id(user), workspace: id(workspace), permission: permission.into() };
    identity(group, identity_command::What::PutGrant(grant)).unwrap();
}

fn token(number: u64, user: u64, kind: TokenKind) -> TokenRecord {
    let mut hash = vec![0; 24];
    hash.extend(number.to_be_bytes());
    TokenRecord {
        id: id(number),
        user: id(user),
        hash: hash.into(),
        kind: kind.into(),
        ..TokenRecord::default()
    }
}

/// Creates a token at the user's current revision.
fn put_token(
    group: &mut Group,
    token: TokenRecord,
    lifetime_seconds: u64,
) -> Result<Done, Rejection> {
    let user = group.view().user(RecordId::try_from(token.user.as_ref()).unwrap()).unwrap();
    let token = TokenRecord { user_revision: user.map_or(0, |user| user.revision), ..token };
    identity(
        group,
        identity_command::What::PutToken(PutToken { token: Some(token), lifetime_seconds }),
    )
}

#[test]
fn users_have_unique_logins_and_revisions_that_grow() {
    let mut group = made();
    assert!(put_user(&mut group, user(20, "ann")).unwrap().created);
    assert_eq!(code(put_user(&mut group, user(21, "ann"))), RejectionCode::AlreadyExists);
    for login in ["", "a/b", "..", "a\nb"] {
        assert_eq!(
            code(put_user(&mut group, user(22, login))),
            RejectionCode::NameInvalid,
            "{login:?}"
        );
    }
    let again = identity(
        &mut group,
        identity_command::What::PutUser(PutUser { user: Some(user(20, "ann")), changed_at_was: 0 }),
    );
    assert_eq!(code(again), RejectionCode::AlreadyExists);
    let renamed = UserRecord {
        password_phc: "ignored".to_owned(),
        revision: 99,
        display_name: "Ann".to_owned(),
        ..user(20, "anna")
    };
    put_user(&mut group, renamed).unwrap();
    let view = group.view();
    assert_eq!(view.user_by_login("ann").unwrap(), None);
    let anna = view.user_by_login("anna").unwrap().unwrap();
    assert_eq!(
        (anna.password_phc.as_str(), anna.revision, anna.display_name.as_str()),
        ("phc", 1, "Ann")
    );
    let set =
        SetPassword { user: id(20), password_phc: "other".to_owned(), ..SetPassword::default() };
    assert_eq!(identity(&mut group, identity_command::What::SetPassword(set)).unwrap().number, 2);
    put_user(&mut group, UserRecord { disabled: true, ..user(20, "anna") }).unwrap();
    assert_eq!(group.view().user(record_id(20)).unwrap().unwrap().revision, 3);
    put_user(&mut group, user(23, "bob")).unwrap();
    let logins = |after: &str, limit| {
        group
            .view()
            .users(after, limit)
            .unwrap()
            .into_iter()
            .map(|user| user.login)
            .collect::<Vec<_>>()
    };
    assert_eq!(logins("", 2), ["admin", "anna"]);
    assert_eq!(logins("anna", 2), ["bob"]);
}

#[test]
fn the_last_administrator_cannot_be_removed() {
    let mut group = made();
    let admin = group.view().user(ADMIN).unwrap().unwrap();
    let forbidden = RejectionCode::Forbidden;
    assert_eq!(code(put_user(&mut group, UserRecord { admin: false, ..admin.clone() })), forbidden);
    assert_eq!(
        code(put_user(&mut group, UserRecord { disabled: true, ..admin.clone() })),
        forbidden
    );
    let delete = identity_command::What::DeleteUser(DeleteUser { user: admin.id, revision_was: 0 });
    assert_eq!(code(identity(&mut group, delete.clone())), forbidden);
    put_user(&mut group, UserRecord { admin: true, ..user(20, "ann") }).unwrap();
    identity(&mut group, delete).unwrap();
}

#[test]
fn deleting_a_user_deletes_grants_and_tokens() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    put_workspace(&mut group, closed_workspace(30, "team")).unwrap();
    grant(&mut group, 20, 30, Permission::Read);
    put_token(&mut group, token(40, 20, TokenKind::Personal), 60).unwrap();
    assert_eq!(group.view().grants_on(record_id(30)).unwrap().len(), 1);
    let rows = group.rows().len();
    identity(
        &mut group,
        identity_command::What::DeleteUser(DeleteUser { user: id(20), revision_was: 0 }),
    )
    .unwrap();
    let view = group.view();
    assert!(
        view.grants_on(record_id(30)).unwrap().is_empty()
            && view.grants_of(record_id(20)).unwrap().is_empty()
    );
    assert!(view.tokens_of(record_id(20)).unwrap().is_empty());
    assert_eq!(
        group.rows().len(),
        rows - 2 - 2 - 4,
        "two user rows, two grant rows and four token rows are deleted"
    );
}

#[test]
fn workspaces_have_unique_slugs_and_are_deleted_with_their_grants() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    put_workspace(&mut group, closed_workspace(30, "team")).unwrap();
    assert_eq!(
        code(put_workspace(&mut group, closed_workspace(31, "team"))),
        RejectionCode::AlreadyExists
    );
    assert_eq!(
        code(put_workspace(&mut group, closed_workspace(31, "a/b"))),
        RejectionCode::NameInvalid
    );
    let roots = vec![WorkspaceRoot { datasource: 99, entry: id(1), ..WorkspaceRoot::default() }];
    assert_eq!(
        code(put_workspace(&mut group, WorkspaceRecord { roots, ..closed_workspace(31, "x") })),
        RejectionCode::NotFound
    );
    put_workspace(&mut group, closed_workspace(30, "crew")).unwrap();
    assert_eq!(group.view().workspace_by_slug("team").unwrap(), None);
    grant(&mut group, 20, 30, Permission::Read);
    workspace(
        &mut group,
        workspace_command::What::DeleteWorkspace(DeleteWorkspace { workspace: id(30) }),
    )
    .unwrap();
    assert!(group.view().grants_of(record_id(20)).unwrap().is_empty());
    assert_eq!(group.view().workspace_by_slug("crew").unwrap(), None);
}

#[test]
fn tokens_are_found_extended_and_expire() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    let first = TokenRecord { auto_refresh_seconds: 60, ..token(40, 20, TokenKind::Session) };
    let end = put_token(&mut group, first.clone(), 60).unwrap().number;
    assert_eq!(end, group.clock.max(group.view().stamp().unwrap()) + 60_000_000);
    group.clock += 30_000_000;
    assert_eq!(code(put_token(&mut group, first.clone(), 60)), RejectionCode::AlreadyExists);
    let extend = identity_command::What::ExtendToken(ExtendToken { hash: first.hash.clone() });
    let extended = identity(&mut group, extend.clone()).unwrap().number;
    assert_eq!(extended, group.view().stamp().unwrap() + 60_000_000);
    assert!(extended > end, "the lifetime restarts now");
    let thief = TokenRecord { id: id(41), ..first.clone() };
    assert_eq!(code(put_token(&mut group, thief, 60)), RejectionCode::AlreadyExists);
    put_token(&mut group, token(42, 20, TokenKind::Personal), 0).unwrap();
    assert_eq!(group.view().token_by_hash(&first.hash).unwrap().unwrap().user_revision, 1);
    let expire = identity_command::What::ExpireTokens(ExpireTokens { limit: 10 });
    group.clock += 59_000_000;
    assert_eq!(identity(&mut group, expire.clone()).unwrap().count, 0);
    group.clock += 2_000_000;
    assert_eq!(
        code(identity(&mut group, extend)),
        RejectionCode::NotFound,
        "an expired token cannot be extended, even before it is cleaned up"
    );
    assert_eq!(identity(&mut group, expire).unwrap().count, 1);
    assert_eq!(group.view().tokens_of(record_id(20)).unwrap().len(), 1);
    let delete = |user| identity_command::What::DeleteToken(DeleteToken { id: id(42), user });
    assert_eq!(
        code(identity(&mut group, delete(id(21)))),
        RejectionCode::NotFound,
        "the token belongs to another user"
    );
    identity(&mut group, delete(id(20))).unwrap();
    assert_eq!(code(identity(&mut group, delete(bytes::Bytes::new()))), RejectionCode::NotFound);
}

#[test]
fn a_revoked_token_stays_revoked() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    let sliding = TokenRecord { auto_refresh_seconds: 60, ..token(40, 20, TokenKind::Personal) };
    put_token(&mut group, sliding.clone(), 60).unwrap();
    identity(
        &mut group,
        identity_command::What::DeleteToken(DeleteToken { id: id(40), user: id(20) }),
    )
    .unwrap();
    let extend = identity_command::What::ExtendToken(ExtendToken { hash: sliding.hash.clone() });
    assert_eq!(code(identity(&mut group, extend)), RejectionCode::NotFound);
    assert_eq!(group.view().token_by_hash(&sliding.hash).unwrap(), None);
}

#[test]
fn a_session_is_only_made_for_the_account_that_signed_in() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    let sign_in = |group: &mut Group, number: u64, user_revision: u64| {
        let token = TokenRecord { user_revision, ..token(number, 20, TokenKind::Session) };
        identity(
            group,
            identity_command::What::PutToken(PutToken { token: Some(token), lifetime_seconds: 60 }),
        )
    };
    sign_in(&mut group, 40, 1).unwrap();
    put_token(&mut group, token(41, 20, TokenKind::Personal), 0).unwrap();
    let set = |revision_was: u64, end_tokens: bool| {
        identity_command::What::SetPassword(SetPassword {
            user: id(20),
            password_phc: "new".to_owned(),
            revision_was,
            end_tokens,
        })
    };
    identity(&mut group, set(1, false)).unwrap();
    assert_eq!(
        code(sign_in(&mut group, 42, 1)),
        RejectionCode::Stale,
        "its password was checked before the change"
    );
    assert_eq!(
        code(identity(&mut group, set(1, false))),
        RejectionCode::Stale,
        "the old password changes nothing any more"
    );
    let kept = |group: &Group| {
        group
            .view()
            .tokens_of(record_id(20))
            .unwrap()
            .iter()
            .map(|token| token.kind())
            .collect::<Vec<_>>()
    };
    assert_eq!(kept(&group), [TokenKind::Personal], "sessions end with the password");
    identity(&mut group, set(0, true)).unwrap();
    assert!(kept(&group).is_empty(), "`end_tokens` also revokes personal tokens");
}

#[test]
fn concurrent_updates_are_not_lost() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    put_workspace(&mut group, closed_workspace(30, "team")).unwrap();
    let (ann, team) = (
        group.view().user(record_id(20)).unwrap().unwrap(),
        group.view().workspace(record_id(30)).unwrap().unwrap(),
    );
    put_user(&mut group, UserRecord { disabled: true, ..ann.clone() }).unwrap();
    put_workspace(&mut group, WorkspaceRecord { quota_bytes: 7, ..team.clone() }).unwrap();

    // Updates based on an earlier read are rejected as stale.
    let renamed = UserRecord { display_name: "Ann".to_owned(), ..ann.clone() };
    let put = PutUser { changed_at_was: ann.changed_at, user: Some(renamed) };
    assert_eq!(
        code(identity(&mut group, identity_command::What::PutUser(put.clone()))),
        RejectionCode::Stale
    );
    let described = WorkspaceRecord { description: "ours".to_owned(), ..team.clone() };
    let described = PutWorkspace {
        changed_at_was: team.changed_at,
        workspace: Some(described),
        may_overlap: false,
    };
    assert_eq!(
        code(workspace(&mut group, workspace_command::What::PutWorkspace(described.clone()))),
        RejectionCode::Stale
    );
    assert!(group.view().user(record_id(20)).unwrap().unwrap().disabled);
    assert_eq!(group.view().workspace(record_id(30)).unwrap().unwrap().quota_bytes, 7);

    // A stale update does not resurrect a deleted record.
    identity(
        &mut group,
        identity_command::What::DeleteUser(DeleteUser { user: id(20), revision_was: 0 }),
    )
    .unwrap();
    workspace(
        &mut group,
        workspace_command::What::DeleteWorkspace(DeleteWorkspace { workspace: id(30) }),
    )
    .unwrap();
    assert_eq!(
        code(identity(&mut group, identity_command::What::PutUser(put))),
        RejectionCode::Stale
    );
    assert_eq!(
        code(workspace(&mut group, workspace_command::What::PutWorkspace(described))),
        RejectionCode::Stale
    );
}

#[test]
fn a_user_with_any_number_of_sign_ins_can_be_deleted() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    for number in 0..10_020 {
        put_token(&mut group, token(1_000 + number, 20, TokenKind::Session), 3_600).unwrap();
    }
    let newest = token(1_000 + 10_019, 20, TokenKind::Session).hash;
    let sessions = group.view().tokens_of(record_id(20)).unwrap();
    assert!(
        (192..=256).contains(&sessions.len())
            && sessions.iter().any(|session| session.hash == newest),
        "{}",
        sessions.len()
    );
    for number in 0..1_000 {
        put_token(&mut group, token(20_000 + number, 20, TokenKind::Personal), 0).unwrap();
    }
    assert_eq!(
        code(put_token(&mut group, token(30_000, 20, TokenKind::Personal), 0)),
        RejectionCode::LimitReached
    );
    put_token(&mut group, token(30_001, 20, TokenKind::Session), 60).unwrap();
    identity(
        &mut group,
        identity_command::What::DeleteUser(DeleteUser { user: id(20), revision_was: 0 }),
    )
    .unwrap();
    assert!(group.view().tokens_of(record_id(20)).unwrap().is_empty());
}

#[test]
fn commands_with_stale_rights_are_rejected() {
    let mut group = made();
    put_user(&mut group, UserRecord { admin: true, ..user(20, "ann") }).unwrap();
    let decided_at = group.view().index().unwrap();
    let make = |group: &mut Group, number: u64, rights_index: u64| {
        let put = PutUser { user: Some(user(number, &format!("u{number}"))), changed_at_was: 0 };
        let what = command::What::Identity(IdentityCommand {
            what: Some(identity_command::What::PutUser(put)),
        });
        let actor = Some(Actor { user: id(20), login: "ann".to_owned() });
        let command = Command { actor, rights_index, what: Some(what), ..Command::default() };
        match group
            .batch(vec![Proposal { command: Some(command), ..Proposal::default() }])
            .remove(0)
            .what
            .unwrap()
        {
            outcome::What::Done(done) => Ok(done),
            outcome::What::Rejection(rejection) => Err(rejection),
            other => panic!("{other:?}"),
        }
    };
    make(&mut group, 21, decided_at).unwrap();
    make(&mut group, 22, decided_at).expect("new users change nobody's rights");
    let ann = group.view().user(record_id(20)).unwrap().unwrap();
    put_user(&mut group, UserRecord { admin: false, ..ann }).unwrap();
    assert_eq!(code(make(&mut group, 23, decided_at)), RejectionCode::RightsStale);
    let now = group.view().index().unwrap();
    make(&mut group, 23, now).expect("the gateway has decided again");
}

#[test]
fn workspaces_overlap_only_if_that_is_requested() {
    let mut group = made();
    let over = |number: u64, slug: &str, folders: &[u64]| {
        let (entry, above) = folders.split_last().unwrap();
        let above = above.iter().map(|folder| id(*folder)).collect();
        let roots = vec![WorkspaceRoot {
            datasource: 1,
            entry: id(*entry),
            above,
            ..WorkspaceRoot::default()
        }];
        WorkspaceRecord { roots, ..closed_workspace(number, slug) }
    };
    put_workspace(&mut group, over(30, "team", &[0, 701]))
        .expect("the common files have a folder of their own");
    for (slug, folders) in [("whole", &[0][..]), ("same", &[0, 701]), ("inner", &[0, 701, 702])] {
        assert_eq!(
            code(put_workspace(&mut group, over(31, slug, folders))),
            RejectionCode::Overlap,
            "{slug}"
        );
    }
    assert!(overlaps(&group.view().workspaces().unwrap()).is_empty());
    let asked = PutWorkspace {
        workspace: Some(over(31, "inner", &[0, 701, 702])),
        changed_at_was: 0,
        may_overlap: true,
    };
    workspace(&mut group, workspace_command::What::PutWorkspace(asked)).unwrap();
    let inner = group.view().workspace(record_id(31)).unwrap().unwrap();
    put_workspace(&mut group, WorkspaceRecord { quota_bytes: 1, ..inner })
        .expect("unchanged roots are not checked for overlap");
    let overlap = Overlap { outer: "team".to_owned(), inner: "inner".to_owned() };
    assert_eq!(overlaps(&group.view().workspaces().unwrap()), [overlap]);
}

#[test]
fn a_job_has_one_owner_at_a_time() {
    let mut group = made();
    let new = JobRecord {
        id: id(50),
        name: "copy".to_owned(),
        user: id(20),
        state: JobState::Finished.into(),
        ..JobRecord::default()
    };
    let create = job_command::What::Create(CreateJob { job: Some(new) });
    assert_eq!(
        job(&mut group, create.clone()).unwrap().job.unwrap().state,
        i32::from(JobState::Queued)
    );
    assert_eq!(code(job(&mut group, create)), RejectionCode::AlreadyExists);
    let claim = |node| job_command::What::Claim(ClaimJob { job: id(50), node, lease_seconds: 30 });
    let report = |node, lease_number, state: JobState| {
        let report = ReportJob {
            job: id(50),
            node,
            lease_number,
            lease_seconds: 30,
            state: state.into(),
            ..ReportJob::default()
        };
        job_command::What::Report(ReportJob {
            progress_permille: 5_000,
            message: "on the way".to_owned(),
            ..report
        })
    };
    assert_eq!(job(&mut group, claim(1)).unwrap().number, 1);
    assert_eq!(code(job(&mut group, claim(2))), RejectionCode::Stale);
    assert_eq!(
        job(&mut group, report(1, 1, JobState::Running)).unwrap().job.unwrap().progress_permille,
        1_000
    );
    group.clock += 31_000_000;
    assert_eq!(
        job(&mut group, claim(2)).unwrap().number,
        2,
        "the lease of the first owner has ended"
    );
    assert_eq!(code(job(&mut group, report(1, 1, JobState::Finished))), RejectionCode::LeaseLost);
    job(&mut group, report(2, 2, JobState::Finished)).unwrap();
    assert_eq!(code(job(&mut group, report(2, 2, JobState::Running))), RejectionCode::LeaseLost);
    let ended =
        job(&mut group, job_command::What::Cancel(CancelJob { job: id(50) })).unwrap().job.unwrap();
    assert_eq!(ended.state, i32::from(JobState::Finished), "a finished job cannot be cancelled");
}

#[test]
fn jobs_are_listed_by_state_and_pruned_when_old() {
    let mut group = made();
    for number in 50..56 {
        let new = JobRecord {
            id: id(number),
            name: "copy".to_owned(),
            user: id(20 + number % 2),
            ..JobRecord::default()
        };
        job(&mut group, job_command::What::Create(CreateJob { job: Some(new) })).unwrap();
    }
    for number in 50..53 {
        job(&mut group, job_command::What::Cancel(CancelJob { job: id(number) })).unwrap();
    }
    let ids = |filter: JobFilter| {
        group
            .view()
            .jobs(&filter)
            .unwrap()
            .iter()
            .map(|job| u64::from(job.id[15]))
            .collect::<Vec<u64>>()
    };
    assert_eq!(ids(JobFilter::default()), [55, 54, 53, 52, 51, 50]);
    let oldest = group.view().oldest_jobs(&JobFilter { limit: 1, ..JobFilter::default() }).unwrap();
    assert_eq!(oldest[0].id, id(53), "the limit cuts off the newest jobs");
    assert_eq!(
        ids(JobFilter { states: vec![JobState::Cancelled], ..JobFilter::default() }),
        [52, 51, 50]
    );
    assert_eq!(
        ids(JobFilter { user: Some(record_id(20)), limit: 2, ..JobFilter::default() }),
        [54, 52]
    );
    let prune =
        |retention_seconds| job_command::What::Prune(PruneJobs { retention_seconds, limit: 2 });
    assert_eq!(job(&mut group, prune(60)).unwrap().count, 0);
    group.clock += 61_000_000;
    assert_eq!(job(&mut group, prune(60)).unwrap().count, 2);
    assert_eq!(job(&mut group, prune(60)).unwrap().count, 1);
    assert_eq!(group.view().jobs(&JobFilter::default()).unwrap().len(), 3);
}

fn as_user(number: u64) -> Identity {
    Identity {
        user: record_id(number),
        login: "u".to_owned(),
        admin: false,
        revision: 0,
        scopes: Vec::new(),
        link: false,
    }
}

/// Returns the authorisation decision as one word.
fn word(group: &Group, identity: &Identity, action: Action, resource: Resource) -> String {
    match decide(&group.view(), identity, &Facts::default(), action, &resource).unwrap() {
        Decision::Allowed { .. } => "allowed".to_owned(),
        Decision::Denied { reason } => format!("{reason:?}"),
    }
}

#[test]
fn workspaces_are_open_by_grant_or_default_and_else_closed() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    put_workspace(&mut group, closed_workspace(30, "team")).unwrap();
    let team = || Resource::Workspace(record_id(30));
    let ann = as_user(20);
    assert_eq!(
        word(&group, &ann, Action::WriteContent, Resource::Workspace(COMMON)),
        "allowed",
        "open to everybody"
    );
    assert_eq!(word(&group, &ann, Action::SeeWorkspace, team()), "NotGranted");
    let admin = Identity { user: ADMIN, admin: true, ..as_user(0) };
    assert_eq!(
        word(&group, &admin, Action::ReadContent, team()),
        "NotGranted",
        "an administrator has no implicit access to files"
    );
    grant(&mut group, 20, 30, Permission::Read);
    assert_eq!(word(&group, &ann, Action::ReadContent, team()), "allowed");
    assert_eq!(word(&group, &ann, Action::WriteTree, team()), "NotGranted");
    grant(&mut group, 20, 30, Permission::ReadWrite);
    assert_eq!(word(&group, &ann, Action::WriteTree, team()), "allowed");
    grant(&mut group, 20, 30, Permission::Unspecified);
    assert_eq!(word(&group, &ann, Action::ReadTree, team()), "NotGranted");
    put_workspace(&mut group, WorkspaceRecord { owner: id(20), ..closed_workspace(30, "team") })
        .unwrap();
    assert_eq!(
        word(&group, &ann, Action::WriteTree, team()),
        "allowed",
        "the owner of a workspace needs no grant"
    );
    assert_eq!(
        word(&group, &ann, Action::ReadTree, Resource::Workspace(record_id(99))),
        "NoResource"
    );
    assert_eq!(word(&group, &ann, Action::Administer, team()), "Meaningless");
}

#[test]
fn users_that_are_gone_disabled_or_changed_may_do_nothing() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    let open = || Resource::Workspace(COMMON);
    assert_eq!(word(&group, &as_user(21), Action::ReadTree, open()), "NoUser");
    let bound = Identity { revision: 1, ..as_user(20) };
    assert_eq!(word(&group, &bound, Action::ReadTree, open()), "allowed");
    identity(
        &mut group,
        identity_command::What::SetPassword(SetPassword { user: id(20), ..SetPassword::default() }),
    )
    .unwrap();
    assert_eq!(word(&group, &bound, Action::ReadTree, open()), "Revised");
    put_user(&mut group, UserRecord { disabled: true, ..user(20, "ann") }).unwrap();
    assert_eq!(word(&group, &as_user(20), Action::ReadTree, open()), "Disabled");
}

#[test]
fn scopes_narrow_and_never_widen() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    put_workspace(&mut group, closed_workspace(30, "team")).unwrap();
    grant(&mut group, 20, 30, Permission::Read);
    let scoped = |scope: String| Identity { scopes: vec![scope], ..as_user(20) };
    let team = || Resource::Workspace(record_id(30));
    let by_workspace = scoped(format!("node:{}:rw", record_id(30)));
    assert_eq!(word(&group, &by_workspace, Action::ReadContent, team()), "allowed");
    assert_eq!(
        word(&group, &by_workspace, Action::WriteContent, team()),
        "NotGranted",
        "the user may only read"
    );
    assert_eq!(word(&group, &by_workspace, Action::ReadTree, Resource::Workspace(COMMON)), "Scope");
    let by_root = scoped(format!("node:{}:r", record_id(700)));
    assert_eq!(word(&group, &by_root, Action::ReadContent, team()), "allowed");
    let by_entry = scoped(format!("node:{}:r", record_id(701)));
    let decision =
        decide(&group.view(), &by_entry, &Facts::default(), Action::ReadContent, &team());
    let Ok(Decision::Allowed { reach: Some(reach) }) = decision else { panic!("{decision:?}") };
    let at = |entry| rights_at(&reach, &[0, 700, entry].map(|number| EntryId(record_id(number).0)));
    assert_eq!((at(701), at(702)), (bits::READING, 0));
    for scope in [
        "",
        "node:x:r",
        "node::rw",
        &format!("node:{}:w", record_id(30)),
        &format!("node:{}:r", EntryId::ROOT),
    ] {
        assert_eq!(
            word(&group, &scoped(scope.to_owned()), Action::ReadContent, team()),
            "Scope",
            "{scope:?}"
        );
    }
    let own = Resource::Account(record_id(20));
    assert_eq!(word(&group, &by_workspace, Action::ChangeAccount, own), "Scope");
}

#[test]
fn accounts_jobs_and_the_cluster_have_their_own_rules() {
    let mut group = made();
    put_user(&mut group, user(20, "ann")).unwrap();
    let new =
        JobRecord { id: id(50), name: "copy".to_owned(), user: id(20), ..JobRecord::default() };
    job(&mut group, job_command::What::Create(CreateJob { job: Some(new) })).unwrap();
    put_user(&mut group, user(21, "bob")).unwrap();
    let (ann, bob, admin) = (as_user(20), as_user(21), Identity { user: ADMIN, ..as_user(0) });
    let allowed = |identity: &Identity, action, resource| {
        word(&group, identity, action, resource) == "allowed"
    };
    let (account, mine) = (|| Resource::Account(record_id(20)), || Resource::Job(record_id(50)));
    assert!(
        allowed(&ann, Action::ChangeAccount, account())
            && allowed(&admin, Action::ReadAccount, account())
    );
    assert!(!allowed(&bob, Action::ReadAccount, account()));
    assert!(
        allowed(&ann, Action::ChangeJob, mine())
            && allowed(&admin, Action::ReadJob, mine())
            && !allowed(&bob, Action::ReadJob, mine())
    );
    assert!(
        allowed(&admin, Action::Administer, Resource::Cluster)
            && !allowed(&ann, Action::Administer, Resource::Cluster)
    );
    let pretender = Identity { admin: true, ..ann };
    assert_eq!(
        word(&group, &pretender, Action::Administer, Resource::Cluster),
        format!("{:?}", Denial::NotAdmin)
    );
}
