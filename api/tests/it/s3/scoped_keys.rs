//! Tests keys whose scope is a folder inside a bucket.

use serde_json::json;

use super::{Office, request, texts_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_lists_its_folder_and_keeps_it() {
    let office = Office::with_bucket().await;
    let Office { ana, bob, .. } = &office;
    for key in ["d/t1/a", "d/t1/no/b", "d/t2/c", "d/t3/e", "top"] {
        office.expect_s3(ana, &format!("PUT pics/{key} x 200")).await;
    }
    office.deny_in_bucket(bob, "pics/d/t1/no").await;
    let ids = [office.id("pics/d/t1").await, office.id("pics/d/t3").await];
    let scopes = ids.map(|id| format!("node:{id}:rw"));
    let (app, _) = office.with_token(bob, json!({"Scopes": scopes})).await;
    let check = async |address: &str, status: u16, keys: &str| {
        let answer = office.sdk(&app, &format!("GET {address}"), "").await;
        assert_eq!(answer.status, status, "{address}: {}", answer.text());
        assert_eq!(texts_of(&answer, "Key").join(" "), keys, "{address}");
    };
    check("/pics?list-type=2", 200, "d/t1/a d/t3/e").await;
    check("/pics?prefix=d/t1/&delimiter=/", 200, "d/t1/a").await;
    check("/pics?marker=d/t1/a", 200, "d/t3/e").await;
    check("/pics?marker=z", 200, "").await;
    check("/pics?prefix=d/t1/no/", 200, "").await;
    check("/io/?prefix=pics/d/t1", 200, "pics/d/t1/a").await;
    for outside in ["/pics?prefix=d/t2/", "/pics?prefix=none", "/io/?prefix=common-files/"] {
        check(outside, 403, "").await;
    }
    let level = office.sdk(&app, "GET /pics?prefix=d/&delimiter=/", "").await.text();
    assert!(level.contains("d/t1/") && !level.contains("d/t2"), "{level}");

    office.expect_s3(ana, "DELETE pics/d/t3/e 204").await;
    office.expect_s3(&app, "DELETE pics/d/t3/ 403\nPUT pics/d/t3/e x 200").await;
    office.enable_versioning().await;
    office.expect_s3(ana, "PUT pics/d/t1/a y 200\nPUT pics/top y 200").await;
    check("/pics?versions", 200, "d/t1/a d/t1/a d/t3/e").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_reaches_no_upload_and_deletes_no_key_outside_its_folder() {
    let office = Office::with_bucket().await;
    let Office { node, ana, .. } = &office;
    office.expect_s3(ana, "PUT pics/a/f x 200\nPUT pics/ab/f x 200").await;
    let scopes = [format!("node:{}:rw", office.id("pics/a").await)];
    let (app, _) = office.with_token(ana, json!({"Scopes": scopes})).await;
    let own = office.begin_parts("pics/a/new/big").await;
    let other = office.begin_parts("pics/ab/big").await;
    assert_eq!(texts_of(&office.sdk(&app, "GET /pics?uploads", "").await, "Key"), ["a/new/big"]);
    let script = format!(
        "PUT {own}&partNumber=1 x 200
         PUT {other}&partNumber=1 x 404
         GET {other} 404
         DELETE {other} 404
         POST pics/ab/big?uploads 403
         POST pics/a/big?uploads 200
         DELETE pics/ab/f 403
         DELETE pics/ab/none 403
         DELETE pics/none/ 403
         DELETE common-files/none 403
         DELETE pics/a/none/f 204
         DELETE pics/a/f 204"
    );
    office.expect_s3(&app, &script).await;
    office.expect_s3(ana, &format!("GET {other} 200\nGET pics/ab/f 200")).await;

    // Chunks that name no target wait inside the token's scope.
    for (who, method, name, status) in [
        (ana, "MKCOL", "1", 201),
        (&app, "DELETE", "1", 404),
        (&app, "MKCOL", "2", 201),
        (&app, "PUT", "2/1", 201),
    ] {
        let address = format!("/remote.php/dav/uploads/ana/{name}");
        let answer = node.send(request(&who.token, method, &address, "")).await;
        assert_eq!(answer.status, status, "{method} {name}: {}", answer.text());
    }
    office.node.stop().await;
}
