//! An upgrade from the previous release moves data only to protect it, and only if there is room.

use std::time::Duration;

use skep_chaos_tests::wait::wait_for;

use super::site::{LIMIT, MIB, Site, ZONES};
use crate::upgrade::release::Release;

/// The time for which a cluster must leave its shards alone. The workers have many rounds in it.
const QUIET: Duration = Duration::from_secs(60);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_racks_protect_themselves_after_the_upgrade() {
    let test = "three_racks_protect_themselves_after_the_upgrade";
    let Some(mut site) = old_site(test).await else { return };
    form_racks(&mut site, &[96, 160]).await;
    let paths = site.store(40, MIB).await;
    site.store_every_kind().await;
    site.settle().await;
    let check_zones = |site: &Site| {
        paths.iter().try_for_each(|path| {
            let shards = site.shards(path)?;
            let count = |zone| shards.iter().filter(|shard| shard.zone == zone).count();
            if ZONES.map(count) == [2; 3] { Ok(()) } else { Err(format!("{path}: {shards:?}")) }
        })
    };
    assert!(check_zones(&site).is_err(), "the old release has left nothing to protect");
    site.upgrade().await;
    let load = site.start_load(0);
    wait_for("two shards of each file in each zone", LIMIT, async || check_zones(&site)).await;
    site.settle().await;
    site.finish(load).await;
    for zone in ZONES {
        site.serves_without_zone(zone).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nearly_full_racks_move_nothing_after_the_upgrade() {
    let test = "nearly_full_racks_move_nothing_after_the_upgrade";
    let Some(mut site) = old_site(test).await else { return };
    form_racks(&mut site, &[96]).await;
    // With their parity, these files take 69 % of the disks.
    let paths = site.store(200, 2 * MIB).await;
    moves_nothing(site, &paths).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nearly_full_racks_protect_themselves_when_they_are_rebalanced() {
    let test = "nearly_full_racks_protect_themselves_when_they_are_rebalanced";
    let Some(mut site) = old_site(test).await else { return };
    form_racks(&mut site, &[96]).await;
    site.store(185, 2 * MIB).await;
    site.upgrade().await;
    site.settle().await;
    let dry_run = site.operate("rebalance --dry-run").await;
    assert!(dry_run.contains("4+2/node with at most 2 per zone, the data needs"), "{dry_run}");
    assert!(dry_run.contains("then survive the loss of a zone"), "{dry_run}");
    let plan = site.operate("plan").await;
    assert!(plan.contains("may fail     2 nodes\n"), "{plan}");
    site.operate("rebalance").await;
    site.until("a zone that can fail", |status| status["zone_can_fail"]["now"] == true).await;
    let plan = site.operate("plan").await;
    assert!(plan.contains("may fail     2 nodes or 1 zone"), "{plan}");
    site.serves_without_zone(ZONES[0]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cluster_without_zones_moves_nothing_after_the_upgrade() {
    let test = "a_cluster_without_zones_moves_nothing_after_the_upgrade";
    let Some(mut site) = old_site(test).await else { return };
    site.form(&[&[64, 128], &[96, 96, 160], &[256], &[64, 96], &[128, 192]]).await;
    let paths = site.store(100, MIB).await;
    moves_nothing(site, &paths).await;
}

/// Returns an empty site whose nodes will run the previous release.
async fn old_site(test: &str) -> Option<Site> {
    let mut site = Site::new(test).await?;
    site.binary = Release::to_run(test).last().unwrap().binary();
    Some(site)
}

async fn form_racks(site: &mut Site, disks_mib: &[u64]) {
    for zone in ZONES.repeat(3) {
        site.add(zone, disks_mib).await;
    }
    site.settle().await;
}

/// Checks that these files' shards stay in place through an upgrade and the first outage after it.
async fn moves_nothing(mut site: Site, paths: &[String]) {
    site.settle().await;
    let mut before = Vec::new();
    for path in paths {
        before.push(wait_for(path, LIMIT, async || site.shards(path)).await);
    }
    site.upgrade().await;
    site.reads_without(&[1]).await;
    tokio::time::sleep(QUIET).await;
    site.settle().await;
    for (path, shards) in paths.iter().zip(before) {
        assert_eq!(wait_for(path, LIMIT, async || site.shards(path)).await, shards, "{path}");
    }
}
