//! Unequal nodes fill up: uploads go on, the status knows the room, and files keep their parity.

use super::site::{self, MIB, Site};

const FILE_BYTES: usize = 4 * MIB;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn uploads_go_on_after_a_small_sixth_node_joins() {
    let test = "uploads_go_on_after_a_small_sixth_node_joins";
    let Some(mut site) = Site::new(test).await else { return };
    site.form(&[&[48], &[48], &[48], &[480], &[480]]).await;
    site.store(50, FILE_BYTES).await;
    site.add("default", &[48]).await;
    site.until("shards on the new node", |status| status["devices"][5]["shards"] != 0).await;
    site.store(60, FILE_BYTES).await;
    keeps_its_parity(&mut site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_room_of_three_small_and_three_large_nodes_is_true() {
    let test = "the_room_of_three_small_and_three_large_nodes_is_true";
    fill_to_the_end(test, &[&[64], &[64], &[64], &[320], &[320], &[320]]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_room_of_three_small_nodes_and_a_huge_one_is_true() {
    let test = "the_room_of_three_small_nodes_and_a_huge_one_is_true";
    fill_to_the_end(test, &[&[64], &[64], &[64], &[640]]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn files_get_their_parity_while_small_disks_fill_up() {
    let test = "files_get_their_parity_while_small_disks_fill_up";
    let Some(mut site) = Site::new(test).await else { return };
    let small: &[u64] = &[16; 4];
    let large: &[u64] = &[192; 2];
    site.form(&[small, small, small, large, large, large]).await;
    site.operate("datasource set-profile pydiods1 4+2").await;
    site.settle().await;
    site.store(75, FILE_BYTES).await;
    keeps_its_parity(&mut site).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_settles_at_four_fifths_of_its_room() {
    let test = "a_cluster_settles_at_four_fifths_of_its_room";
    let Some(mut site) = Site::new(test).await else { return };
    site.form(&[&[128], &[128], &[128], &[384], &[384]]).await;
    site.store(145, FILE_BYTES).await;
    keeps_its_parity(&mut site).await;
}

/// Compares the room that an empty cluster predicts with the bytes that it then takes.
async fn fill_to_the_end(test: &str, layout: &[&[u64]]) {
    let Some(mut site) = Site::new(test).await else { return };
    site.form(layout).await;
    let predicted = site.settle().await["usable_bytes"].as_u64();
    let stored = (site.store_until_full(1_000, FILE_BYTES).await * FILE_BYTES) as u64;
    let percent = predicted.map(|bytes| 100 * bytes / stored);
    assert!(matches!(percent, Some(85..115)), "{predicted:?} bytes were predicted; {stored} fit");
    keeps_its_parity(&mut site).await;
}

/// Checks for full redundancy, and reads every file while each m neighbours in turn are down.
async fn keeps_its_parity(site: &mut Site) {
    let status = site.settle().await;
    let (_data, parity) = site::code(&status).split_once('+').unwrap();
    let nodes: Vec<usize> = (0..status["nodes"].as_array().unwrap().len()).collect();
    for lost in nodes.rchunks(parity.parse().unwrap()) {
        site.reads_without(lost).await;
    }
}
