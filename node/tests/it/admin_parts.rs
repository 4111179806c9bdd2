//! Builds an admin service outside the crate `skep`, as a program that embeds a node would.

use skep::admin_rpc::{AdminParts, AdminService};
use skep::form::{FormOptions, HomeLayout, form};
use skep::node::Node;
use skep_cluster::admin_wire::admin_server::Admin;
use skep_cluster::admin_wire::{DebugSegmentRequest, ListUsersRequest};
use skep_cluster::config::{Config, Overrides};
use skep_cluster::encryption::AtRest;
use skep_cluster::rpc_server::PeerIdentity;
use skep_placement::ids::NodeId;
use tonic::Request;

fn call<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.extensions_mut().insert(PeerIdentity { node: NodeId(1) });
    request
}

#[tokio::test(flavor = "multi_thread")]
async fn another_crate_can_build_an_admin_service_with_changed_parts() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("skep.toml");
    let text = format!(
        "[node]\n\
         name = \"n1\"\n\
         data_dir = \"{0}/node\"\n\
         master_key_file = \"{0}/master.key\"\n\
         [api]\n\
         listen = \"127.0.0.1:0\"\n\
         [rpc]\n\
         listen = \"127.0.0.1:0\"\n\
         [[device]]\n\
         path = \"{0}/d1\"\n",
        folder.path().display()
    );
    std::fs::write(&file, text).unwrap();
    let config = Config::load(&file, &Overrides::default()).unwrap();
    let admin_password = "a long password for a test".to_owned().into();
    let options = FormOptions {
        admin_password,
        profile: None,
        homes: HomeLayout::OneGroup,
        at_rest: AtRest::Plain,
    };
    form(&config, options).await.unwrap();
    let node = Node::start(config).await.unwrap();

    let mut parts = AdminParts::of(&node);
    assert_eq!(parts.node, node.identity().node);
    parts.node = NodeId(42);
    let service = AdminService::new(node.metadata().clone());
    service.provide(parts);

    let users = service.list_users(call(ListUsersRequest::default())).await.unwrap().into_inner();
    assert!(users.users.iter().any(|user| user.login == "admin"), "{users:?}");
    let missing = DebugSegmentRequest { device: 99, ..DebugSegmentRequest::default() };
    let refusal = service.debug_segment(call(missing)).await.unwrap_err();
    assert!(refusal.message().contains("42 has no device 99"), "{refusal}");
    assert_eq!(AdminParts::of(&node).node, node.identity().node);
    drop(service);
    node.stop().await;
}
