//! Tests that no writer destroys a version, and that a restore goes on without missing contents.

use serde_json::json;
use skep_metadata::wire::meta::v1::{ClusterCommand, CreateDatasource, cluster_command, command};
use skep_placement::ids::{GroupId, PoolId};

use crate::access::{COMMON, Office, now, request};
use crate::jobs::run;
use crate::people_fixtures::text_of;

/// A folder `d` in which Bob has overwritten `a.txt`, deleted its old version, and deleted `b.txt`.
struct Damaged {
    office: Office,
    /// An instant before all that.
    then: String,
    version: String,
}

impl Damaged {
    async fn start() -> Self {
        let office = Office::with(&["common-files/d/a.txt", "common-files/d/b.txt"]).await;
        let version = text_of(&office.stat(&office.ana, "common-files/d/a.txt").await["Etag"]);
        let then = now();
        office.play(&office.bob, "PUT ~/d/a.txt second 204\nDELETE ~/d/b.txt 204").await;
        let address = format!("/io/common-files/d/a.txt?versionId={version}");
        for _repeated in 0..2 {
            let deleted =
                office.node.send(request(&office.bob.token, "DELETE", &address, "")).await;
            assert_eq!(deleted.status, 204, "{}", deleted.text());
        }
        Self { office, then, version }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_an_administrator_finds_a_deleted_version_and_only_in_the_past() {
    let Damaged { office, then, version } = Damaged::start().await;
    let Office { node, admin, ana, .. } = &office;
    let _jobs = node.start_worker();
    let id = office.id("common-files/d/a.txt").await;
    for who in [ana, admin] {
        let script = format!("GET ~/d/a.txt?versionId={version} 410");
        office.play(who, &script).await;
        let promote = format!("/n/node/{id}/versions/{version}/promote");
        assert_eq!(node.send(request(&who.token, "POST", &promote, "")).await.status, 410);
        let listed = node.call_as(who, "POST", &format!("/n/node/{id}/versions"), json!({})).await;
        assert!(!listed.to_string().contains(&version), "{listed}");
    }
    let said = office.dav(ana, "GET", &format!("common-files@{then}/d/a.txt"), "").await.text();
    assert!(said.contains("an administrator may still"), "{said}");
    let scopes = json!({"Scopes": [format!("node:{COMMON}:rw")]});
    let (scoped, _) = office.with_token(admin, scopes).await;
    for who in [ana, &scoped] {
        let script = format!("GET ~@{then}/d/a.txt 410\nCOPY ~@{then}/d/a.txt ~/copy.txt 410");
        office.play(who, &script).await;
    }
    for target in ["common-files/copy", "personal-files/copy"] {
        office.play(admin, &format!("COPY ~@{then}/d {target} 201")).await;
        assert_eq!(node.read(&format!("{target}/a.txt")).await.unwrap(), "first");
    }
    let script = format!(
        "MOVE ~/d/a.txt personal-files/a.txt 201
         GET personal-files/a.txt?versionId={version} 404"
    );
    office.play(ana, &script).await;
    assert_eq!(node.read(&format!("common-files@{then}/d/a.txt")).await.unwrap(), "first");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_restores_the_rest_and_an_administrator_everything() {
    let Damaged { office, then, .. } = Damaged::start().await;
    let Office { node, admin, ana, .. } = &office;
    let _jobs = node.start_worker();
    for target in ["common-files/copy", "personal-files/copy"] {
        let source = format!("common-files@{then}/d");
        let copy = json!({"nodes": [source], "target": target, "targetParent": false});
        let task = run(node, &ana.token, "copy", &copy).await;
        assert!(text_of(&task["StatusMessage"]).ends_with("such as ./a.txt"), "{task}");
        assert_eq!(office.names(ana, target).await, ["b.txt"]);
    }
    let said = office.restored_by(ana, "common-files/d", &then).await;
    assert!(said.contains("1 skipped (./a.txt: its content is no longer kept)"), "{said}");
    assert_eq!(node.read("common-files/d/a.txt").await.unwrap(), "second");
    assert_eq!(node.read("common-files/d/b.txt").await.unwrap(), "first");
    office.restored_by(admin, "common-files/d", &then).await;
    assert_eq!(office.dav(ana, "GET", "common-files/d/a.txt", "").await.text(), "first");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_after_a_purge_names_what_is_missing() {
    let Damaged { office, then, .. } = Damaged::start().await;
    let Office { node, admin, .. } = &office;
    let _jobs = node.start_worker();
    office.destroy("common-files/d").await;
    let purge = json!({"Datasource": "pydiods1", "Confirm": true});
    node.call_as(admin, "POST", "/a/skep/purge", purge).await;
    let said = office.restored_by(admin, "common-files", &then).await;
    assert!(
        said.starts_with("2 undeleted, 0 got") && said.contains("1 skipped (./d/a.txt"),
        "{said}"
    );
    assert_eq!(office.names(admin, "common-files/d").await, ["b.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_bucket_keeps_its_history() {
    let office = Office::with(&[]).await;
    let Office { node, admin, .. } = &office;
    // The test node cannot create a datasource by itself.
    let profile = node.metadata.system_stale().pool(PoolId(1)).unwrap().unwrap().profile;
    let create = CreateDatasource {
        name: "buckets".to_owned(),
        profile,
        bootstrap_node: 1,
        ..CreateDatasource::default()
    };
    let what = Some(cluster_command::What::CreateDatasource(create));
    node.propose_command(GroupId::SYSTEM, command::What::Cluster(ClusterCommand { what })).await;
    let s3 = async |method: &str, path: &str, body: &'static str| {
        let mut call = request(&admin.token, method, path, body);
        call.headers_mut().insert("amz-sdk-invocation-id", "1".parse().unwrap());
        let answer = node.send(call).await;
        assert!(answer.status.is_success(), "{method} {path}: {}", answer.text());
    };
    s3("PUT", "/backups", "").await;
    let shown = node.call_as(admin, "GET", "/a/config/datasource/buckets", json!(null)).await;
    assert_eq!(shown["VersioningPolicyName"], "keep-for-history", "{shown}");

    // The history outlasts the bucket, also in a further part.
    assert!(node.metadata.wait_for_parts().await);
    s3("PUT", "/second", "").await;
    s3("PUT", "/second/key", "kept").await;
    let root_of = |slug: &str| {
        node.metadata.system_stale().workspace_by_slug(slug).unwrap().unwrap().roots.remove(0)
    };
    let root = root_of("second");
    assert_ne!(root.datasource, root_of("backups").datasource);
    let then = now();
    s3("DELETE", "/second/key", "").await;
    s3("DELETE", "/second", "").await;
    let rescue = json!({
        "RootNodes": {"1": {"Path": "buckets/"}},
        "AllowOverlap": true,
        "Attributes": json!({"DEFAULT_RIGHTS": "rw"}).to_string(),
    });
    node.call_as(admin, "PUT", "/a/workspace/rescue", rescue).await;
    assert_eq!(node.read(&format!("rescue@{then}/{}/key", root.name)).await.unwrap(), "kept");
    office.node.stop().await;
}
