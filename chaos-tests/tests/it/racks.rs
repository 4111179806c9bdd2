//! Clusters of racks and unequal disks get safer as they grow, and know their room.

mod room;
mod site;
mod upgrades;

use site::{Site, ZONES};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_zone_can_fail_while_three_nodes_grow_to_twelve() {
    let test = "any_zone_can_fail_while_three_nodes_grow_to_twelve";
    let Some(mut site) = Site::new(test).await else { return };
    let disks: [&[u64]; 4] = [&[128, 256], &[96, 128, 192], &[160, 192], &[128, 128, 160]];
    let mut nodes = 0;
    for (wanted, code) in [(3, "2+1"), (6, "4+2"), (7, "4+2"), (9, "4+2"), (12, "6+3")] {
        let load = (nodes > 0).then(|| site.start_load(0));
        while nodes < wanted {
            site.add(ZONES[nodes % ZONES.len()], disks[nodes % disks.len()]).await;
            nodes += 1;
        }
        site.store_every_kind().await;
        site.settle_on_all_devices(code).await;
        if let Some(load) = load {
            site.finish(load).await;
        }
        for zone in ZONES {
            site.serves_without_zone(zone).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_survives_the_loss_of_either_disk() {
    let test = "a_single_node_survives_the_loss_of_either_disk";
    let Some(mut site) = Site::new(test).await else { return };
    site.add("default", &[96, 128]).await;
    assert_eq!(site::code(&site.until("a status", |_| true).await), "1+1", "from the first upload");
    site.store_every_kind().await;
    for disk in 0..2 {
        site.settle().await;
        site.reads_without_disk(0, disk).await;
    }
}
