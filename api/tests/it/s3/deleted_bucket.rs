//! Tests the restore of a deleted bucket.

use super::Office;
use super::bucket_fixture::restore_of;
use super::key_setup::set_up;
use crate::harness::now_micros;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bucket_returns_with_its_denials_and_spares_a_namesake() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, bob } = &office;
    office.expect_s3(ana, "PUT pics/d/a old 200\nPUT pics/secret x 200").await;
    office.deny_in_bucket(bob, "pics/secret").await;
    let id = office.id("pics/d/a").await;
    for name in ["pics", "pics-restored"] {
        let wanted = restore_of("pics", now_micros());
        office.expect(ana, "DELETE pics/d 204\nDELETE pics/secret 204").await;
        assert_eq!(office.sdk(admin, "DELETE /pics", "").await.status, 204);
        if name != "pics" {
            set_up(&office, "ana namesake password pics").await.unwrap();
            office.expect_s3(ana, "PUT pics/new x 200").await;
        }
        let mut dry = wanted.clone();
        dry.dry_run = true;
        assert_ne!(office.run_restore(dry).await.unwrap().done.made, 0);
        assert!(node.metadata.system_stale().workspace_by_slug(name).unwrap().is_none());

        let outcome = office.run_restore(wanted.clone()).await.unwrap();
        assert_eq!(outcome.destination.unwrap().path, name);
        assert_eq!(office.run_restore(wanted).await.unwrap().done.made, 0);
        office.expect(ana, &format!("GET {name}/d/a 404")).await;
        for login in ["admin", "ana", "bob"] {
            set_up(&office, &format!("{login} {login}-{name} password {name}")).await.unwrap();
        }
        assert_eq!(office.id(&format!("{name}/d/a")).await, id);
        assert_eq!(office.s3(bob, "GET", &format!("{name}/d/a"), "").await.text(), "old");
        office.expect_s3(ana, &format!("GET {name}/secret 200")).await;
        office.expect_s3(bob, &format!("GET {name}/secret 404")).await;
    }
    assert_eq!(office.keys(ana, "pics/").await, ["new"]);
    office.node.stop().await;
}
