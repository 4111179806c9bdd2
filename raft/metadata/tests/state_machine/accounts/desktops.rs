//! The record of the workspaces that a user's sync clients were shown.

use skep_metadata::level::Level;
use skep_metadata::state::limits::DESKTOP_WORKSPACES_MAX;
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    DeleteUser, DesktopWorkspace, DesktopWorkspaces, Done, IdentityCommand, PutDesktopWorkspaces,
    PutUser, Rejection, RejectionCode, UserRecord, cluster_command, command,
};
use skep_placement::ids::RecordId;

use super::group::{Group, code};
use super::system::{cluster, init};

const ADMIN: RecordId = RecordId([1; 16]);
const ANA: RecordId = RecordId([7; 16]);

fn identity(group: &mut Group, what: What) -> Result<Done, Rejection> {
    group.run(command::What::Identity(IdentityCommand { what: Some(what) }))
}

fn with_ana(level: Level) -> Group {
    let mut group = Group::system();
    let mut first = init();
    first.node.as_mut().unwrap().version = level.announce("test");
    cluster(&mut group, cluster_command::What::Init(first)).unwrap();
    let ana = UserRecord { id: ANA.0.to_vec().into(), login: "ana".into(), ..Default::default() };
    identity(&mut group, What::PutUser(PutUser { user: Some(ana), ..PutUser::default() })).unwrap();
    group
}

fn stored(group: &Group, user: RecordId) -> DesktopWorkspaces {
    group.view().desktop_workspaces(user).unwrap()
}

fn put(group: &mut Group, count: usize, changed_at_was: u64) -> Result<Done, Rejection> {
    let workspaces = vec![DesktopWorkspace { id: vec![3; 16].into(), ..Default::default() }; count];
    let put = PutDesktopWorkspaces { user: ANA.0.to_vec().into(), workspaces, changed_at_was };
    identity(group, What::PutDesktopWorkspaces(put))
}

#[test]
fn the_record_of_a_user_from_an_earlier_level_never_becomes_complete() {
    let mut group = with_ana(Level::TWO);
    for user in [ADMIN, ANA] {
        assert_eq!(stored(&group, user), DesktopWorkspaces::default());
    }
    put(&mut group, 1, 0).unwrap();
    assert!(!stored(&group, ANA).is_complete);
}

#[test]
fn the_record_begins_and_ends_with_its_user_and_loses_no_update() {
    let mut group = with_ana(Level::THREE);
    assert!(stored(&group, ADMIN).is_complete);
    let read_at = stored(&group, ANA).changed_at;
    assert_eq!(code(put(&mut group, DESKTOP_WORKSPACES_MAX + 1, read_at)), RejectionCode::Invalid);
    put(&mut group, 1, read_at).unwrap();
    assert_eq!(code(put(&mut group, 2, read_at)), RejectionCode::Stale);
    let record = stored(&group, ANA);
    assert!(record.is_complete && record.workspaces.len() == 1);
    let delete = DeleteUser { user: ANA.0.to_vec().into(), ..DeleteUser::default() };
    identity(&mut group, What::DeleteUser(delete)).unwrap();
    assert_eq!(stored(&group, ANA), DesktopWorkspaces::default());
    assert_eq!(code(put(&mut group, 1, 0)), RejectionCode::NotFound);
}
