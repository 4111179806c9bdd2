//! Applies the commands that other tests send only through a gateway, so that they are recorded.

use skep_metadata::level::Level;
use skep_metadata::state::lineage;
use skep_metadata::wire::meta::v1::{
    self as meta, Command, Done, Proposal, attachment, backup_command, cluster_command, command,
    connector_command, identity_command, job_command, key_command, part_command, sign_in_command,
    tree_command, workspace_command,
};

use crate::group::{Group, entry_id, id, path};
use crate::system::{cluster, made};

const ANA: u64 = 100;
const BEN: u64 = 101;

fn at_newest_level(mut group: Group) -> Group {
    let command = Some(Command { level: Level::NEWEST.to_wire(), ..Command::default() });
    group.batch(vec![Proposal { command, ..Proposal::default() }]);
    group
}

fn identity(group: &mut Group, what: identity_command::What) -> Done {
    group.run(command::What::Identity(meta::IdentityCommand { what: Some(what) })).unwrap()
}

fn workspace(group: &mut Group, what: workspace_command::What) {
    group.run(command::What::Workspace(meta::WorkspaceCommand { what: Some(what) })).unwrap();
}

fn add_user(group: &mut Group, number: u64, login: &str) {
    let user = meta::UserRecord { id: id(number), login: login.to_owned(), ..Default::default() };
    let put = meta::PutUser { user: Some(user), ..Default::default() };
    identity(group, identity_command::What::PutUser(put));
}

#[test]
fn a_datasource_is_spread_and_its_spaces_are_placed() {
    use part_command::What;
    let mut group = at_newest_level(made());
    let space = meta::SpaceName { datasource: 2, name: "space".to_owned() };
    for what in [
        What::Spread(meta::SpreadDatasource { datasource: 2, spaces: 1 }),
        What::Add(meta::AddParts { datasource: 2, bootstrap_node: 1 }),
        What::Open(3),
        What::Open(4),
        What::Discard(5),
        What::Mark(meta::MarkPart { part: 3, is_full: true }),
    ] {
        cluster(&mut group, what.into()).unwrap();
    }
    assert_eq!(cluster(&mut group, What::Place(space.clone()).into()).unwrap().number, 4);
    add_user(&mut group, ANA, "ana");
    cluster(&mut group, What::Forget(space).into()).unwrap();
}

#[test]
fn a_closed_home_is_reopened_or_switched() {
    use part_command::What;
    let mut group = at_newest_level(made());
    add_user(&mut group, ANA, "ana");
    for what in [
        What::Spread(meta::SpreadDatasource { datasource: 2, spaces: 1 }),
        What::Add(meta::AddParts { datasource: 2, bootstrap_node: 1 }),
        What::Open(3),
    ] {
        cluster(&mut group, what.into()).unwrap();
    }
    let job = meta::JobRecord {
        id: id(50),
        name: "move".to_owned(),
        user: id(ANA),
        ..Default::default()
    };
    for what in [
        job_command::What::Create(meta::CreateJob { job: Some(job) }),
        job_command::What::Claim(meta::ClaimJob { job: id(50), node: 1, lease_seconds: 600 }),
    ] {
        group.run(command::What::Job(meta::JobCommand { what: Some(what) })).unwrap();
    }
    let home = meta::ClosedHome { user: id(ANA), job: id(50), to: 3, entry: entry_id(51) };
    let step = meta::HomeStep { part: 2, home: Some(home), lease: 1 };
    let mut is_done =
        |what: fn(meta::HomeStep) -> What| cluster(&mut group, what(step.clone()).into()).is_ok();
    assert!(is_done(What::CloseHome) && is_done(What::ReopenHome));
    assert!(!is_done(What::SwitchHome), "the home is open again");
    assert!(is_done(What::CloseHome) && is_done(What::SwitchHome));
    assert!(!is_done(What::CloseHome), "the home has left its part");
}

#[test]
fn a_late_report_does_not_bring_back_a_deleted_webhook() {
    use meta::webhook_command::What;
    let mut group = at_newest_level(made());
    let run = |group: &mut Group, what| {
        let command = meta::WebhookCommand { webhook: id(1), what: Some(what) };
        cluster(group, cluster_command::What::Webhook(command)).is_ok()
    };
    let progress = meta::WebhookProgress { position: "1.2.3".to_owned(), ..Default::default() };
    let start = Some(meta::WebhookProgress::default());
    let new = meta::WebhookRecord { user: id(ANA), progress: start, ..Default::default() };
    assert!(run(&mut group, What::Create(new.clone())));
    assert!(run(&mut group, What::Report(progress.clone())));
    assert!(run(&mut group, What::Retry(true)));
    assert!(!run(&mut group, What::Create(new)));
    assert_eq!(group.view().webhooks().unwrap()[0].progress.as_ref(), Some(&progress));
    assert!(run(&mut group, What::Delete(true)));
    assert!(!run(&mut group, What::Report(progress)));
    assert!(group.view().webhooks().unwrap().is_empty());
}

#[test]
fn blocked_contents_are_rechecked_only_while_scanning_is_on() {
    let mut group = at_newest_level(made());
    let recheck = || cluster_command::What::RecheckBlocked(true);
    assert!(cluster(&mut group, recheck()).is_err());
    let settings = meta::ScannerSettings {
        enabled: true,
        address: "/run/clamd.ctl".to_owned(),
        ..Default::default()
    };
    let put = || cluster_command::What::PutScanner(settings.clone());
    for what in [put(), recheck(), put()] {
        cluster(&mut group, what).unwrap();
    }
    let expected = meta::ScannerSettings { recheck_round: 1, ..settings };
    assert_eq!(group.view().scanner().unwrap(), Some(&expected));
}

#[test]
fn a_sync_folder_is_switched_once() {
    let mut group = at_newest_level(made());
    add_user(&mut group, ANA, "ana");
    let layout = Some(meta::SyncLayout::default());
    let put = meta::PutSyncLayout { user: id(ANA), layout, is_switch: true };
    let what = Some(identity_command::What::PutSyncLayout(put));
    let switch = command::What::Identity(meta::IdentityCommand { what });
    group.run(switch.clone()).unwrap();
    assert!(group.run(switch).is_err(), "the layout has changed since it was read");
}

#[test]
fn a_connector_confirms_links_and_disables_people() {
    use connector_command::What;
    let mut group = at_newest_level(made());
    add_user(&mut group, BEN, "ben");
    let mut run = |what: What| {
        let stored = group.view().connector("office").unwrap();
        let command = meta::ConnectorCommand {
            name: "office".to_owned(),
            changed_at_was: stored.unwrap_or_default().changed_at,
            what: Some(what),
        };
        let what = Some(sign_in_command::What::Connector(command));
        identity(&mut group, identity_command::What::SignIn(meta::SignInCommand { what }))
    };
    let named = |user, login: &str| meta::NamedAccount {
        user: id(user),
        login: login.to_owned(),
        asked_at: 2_000_000,
    };
    let role = |number, key: &str| meta::GroupRole {
        key: key.to_owned(),
        label: key.to_uppercase(),
        id: id(number),
        ..Default::default()
    };
    let confirm = |roles, admin| {
        What::Confirm(meta::ConfirmPerson {
            account: Some(named(ANA, "ana")),
            subject: "subject".to_owned(),
            email: "ana@example.org".to_owned(),
            admin: Some(admin),
            roles,
            ..Default::default()
        })
    };
    let connector = meta::ConnectorRecord { settings_json: "{}".to_owned(), ..Default::default() };
    run(What::Put(meta::PutConnector { connector: Some(connector), roles: vec![role(200, "a")] }));
    assert!(run(confirm(vec![role(200, "a"), role(201, "b")], true)).created);
    run(What::DisableLeaver(named(ANA, "ana")));
    run(What::DisableLeaver(named(ANA, "ana")));
    assert!(!run(confirm(vec![role(201, "b")], false)).created);
    run(What::Suspend(meta::SuspendAccount {
        account: Some(named(ANA, "ana")),
        problem: "her address is taken".to_owned(),
        demote: true,
        lost_roles: vec![id(201)],
    }));
    run(What::Link(named(BEN, "ben")));
    run(What::Unlink(named(BEN, "ben")));
    run(What::NoteSync("the server is down".to_owned()));
    run(What::Delete(meta::DeleteConnector {}));
}

#[test]
fn settings_backups_and_jobs_are_changed() {
    let mut group = at_newest_level(made());
    let organisation = meta::Organisation { name: "Example".to_owned(), ..Default::default() };
    let run = Some(meta::RunningBackup { step: "packs".to_owned(), ..Default::default() });
    let office = meta::OfficeSettings {
        editor_url: "https://editor.example".to_owned(),
        networks: vec!["192.0.2.0/24".to_owned()],
        skep_url: "https://files.example".to_owned(),
        ..Default::default()
    };
    for what in [
        cluster_command::What::PutOrganisation(organisation.clone()),
        cluster_command::What::PutOffice(office),
        backup_command::What::Renew(meta::RenewBackup { target: "/to".to_owned(), run }).into(),
        backup_command::What::FreeUnknown(meta::FreeUnknownShards {}).into(),
        backup_command::What::FinishRestore(meta::FinishRestore {}).into(),
    ] {
        cluster(&mut group, what).unwrap();
    }
    assert_eq!(group.view().organisation().unwrap(), organisation);

    let put = |name: &str| meta::PutNamespace {
        namespace: Some(meta::NamespaceRecord { name: name.to_owned(), ..Default::default() }),
        ..Default::default()
    };
    let delete = meta::DeleteNamespace { name: "usermeta-old".to_owned() };
    for change in [
        meta::ChangeNamespaces { put: vec![put("usermeta-old")], delete: Vec::new() },
        meta::ChangeNamespaces { put: vec![put("usermeta-new")], delete: vec![delete] },
    ] {
        workspace(&mut group, workspace_command::What::ChangeNamespaces(change));
    }

    let job = meta::JobRecord {
        id: id(50),
        name: "copy".to_owned(),
        user: id(ANA),
        ..Default::default()
    };
    for what in [
        job_command::What::Create(meta::CreateJob { job: Some(job) }),
        job_command::What::Cancel(meta::CancelJob { job: id(50) }),
        job_command::What::Dismiss(meta::DismissJob { job: id(50) }),
    ] {
        group.run(command::What::Job(meta::JobCommand { what: Some(what) })).unwrap();
    }
}

#[test]
fn a_share_follows_its_root_to_another_datasource() {
    let mut group = at_newest_level(made());
    add_user(&mut group, ANA, "ana");
    let root = meta::WorkspaceRoot {
        datasource: 1,
        entry: entry_id(50),
        name: "folder".to_owned(),
        from_workspace: vec![3; 16].into(),
        from_root: vec![3; 16].into(),
        ..Default::default()
    };
    let cell = meta::WorkspaceRecord {
        id: id(60),
        slug: "cell".to_owned(),
        scope: meta::WorkspaceScope::Room.into(),
        owner: id(ANA),
        roots: vec![root.clone()],
        ..Default::default()
    };
    let put = meta::PutShare { workspace: Some(cell), ..Default::default() };
    workspace(&mut group, workspace_command::What::PutShare(put));
    let follow = meta::FollowMove {
        entry: entry_id(50),
        successor: lineage::successor(&entry_id(50), [7; 16]).to_vec().into(),
        datasource: 2,
        shares: vec![meta::MovedRoot { share: id(60), owner: id(ANA), root: Some(root) }],
        ..Default::default()
    };
    workspace(&mut group, workspace_command::What::FollowMove(follow));
    assert_eq!(group.view().workspace_by_slug("cell").unwrap().unwrap().roots[0].datasource, 2);
}

#[test]
fn a_file_gets_tags_and_attachments_and_a_bucket_is_removed() {
    let mut group = at_newest_level(Group::datasource());
    let file = group.put("/file", b"text").unwrap().entry.unwrap();
    let comment =
        meta::MessageRecord { id: id(70), stamp: 5, text: "hi".to_owned(), ..Default::default() };
    let note = meta::EntryMetaRecord { json: "true".to_owned(), ..Default::default() };
    let label = meta::VersionLabel { number: 1, description: "first".to_owned(), previous: 0 };
    let rows = [
        attachment::What::Comment(comment),
        attachment::What::PrivateNote(note),
        attachment::What::Watch(meta::WatchRecord::default()),
        attachment::What::Version(label),
    ]
    .map(|what| meta::Attachment {
        user: id(ANA),
        namespace: "bookmark".to_owned(),
        what: Some(what),
    });
    let adopt = meta::AdoptAttachments {
        entries: vec![meta::Attachments {
            entry: file.entry,
            rows: rows.into(),
            ..Default::default()
        }],
        downloads: vec![meta::CarriedDownloads { link: id(71), count: 2 }],
    };
    group.tree(tree_command::What::AdoptAttachments(adopt)).unwrap();

    let bucket = meta::CreateFolder {
        path: path("/bucket"),
        entry: id(80),
        root_of: Some(meta::RootOf { workspace: id(81), slug: "bucket".to_owned() }),
        ..Default::default()
    };
    group.tree(tree_command::What::CreateFolder(bucket)).unwrap();
    let tags = [("colour".to_owned(), "red".to_owned())].into();
    let release = meta::ReleaseRoot { entry: id(80), workspace: id(81), was_made: true };
    for what in [
        key_command::What::Tag(meta::TagVersion {
            path: path("/file"),
            tags,
            ..Default::default()
        }),
        key_command::What::RemoveRoot(release),
    ] {
        group.tree(tree_command::What::Key(meta::KeyCommand { what: Some(what) })).unwrap();
    }
    assert!(group.mkdir("/bucket").unwrap().created);
    group.check();
}
