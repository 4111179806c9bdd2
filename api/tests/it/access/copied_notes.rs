//! Tests that a copy to another datasource keeps the notes that policies test.

use super::{Office, now};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_keeps_the_tested_note_of_a_source_that_has_been_deleted() {
    let office = Office::with(&["common-files/p/pay.txt", "common-files/p/open.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.classify("p/pay.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    let then = now();
    office.destroy("common-files/p").await;
    let script = format!(
        "COPY ~@{then}/p personal-files/p 201
        COPY ~@{then}/p/pay.txt personal-files/p/single.txt 201
        COPY personal-files/p ~/back 201"
    );
    office.play(ana, &script).await;
    let script = "GET ~/back/open.txt 200\nGET ~/back/pay.txt 404\nGET ~/back/single.txt 404";
    office.play(bob, script).await;
    office.node.stop().await;
}
