//! Begins and ends the faults of a cluster in racks. Each hits the zone or machine of its victim.

use rustix::process::Signal;
use serde_json::Value;

use crate::chaos::racks::{self, ADDED_DISK_MIB, RackMachine, SMALL_NODE_MIB};
use crate::chaos::testbed::{Host, Testbed, rows};
use crate::power::Disk;

pub(super) fn cut_power(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    let zone = testbed.zone_of(victim);
    // A machine without power cannot react to its failing disk.
    zone.iter().for_each(|index| testbed.hosts[*index].signal(Signal::STOP));
    Disk::cut_all(zone.iter().flat_map(|index| &testbed.hosts[*index].disks))?;
    zone.iter().for_each(|index| testbed.hosts[*index].kill());
    Ok(())
}

pub(super) async fn restore_power(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    for index in testbed.zone_of(victim) {
        testbed.hosts[index].reboot().await?;
    }
    Ok(())
}

/// Cuts a zone off from the others. Its nodes still reach each other.
pub(super) fn cut_off(testbed: &Testbed, victim: usize) -> Result<(), String> {
    let networks = testbed.zone_of(victim).into_iter().map(|index| testbed.hosts[index].network());
    let networks = networks.collect::<Result<Vec<_>, _>>()?;
    let addresses: Vec<&str> = networks.iter().map(|network| network.address.as_str()).collect();
    let [incoming, outgoing] =
        ["saddr", "daddr"].map(|end| format!("ip {end} != {{ {} }}", addresses.join(", ")));
    networks.iter().try_for_each(|network| network.filter([&incoming, &outgoing]))
}

pub(super) fn reconnect(testbed: &Testbed, victim: usize) -> Result<(), String> {
    let mut zone = testbed.zone_of(victim).into_iter();
    zone.try_for_each(|index| testbed.hosts[index].network()?.remove_filter())
}

/// Adds a small node to the victim's zone, and returns its index.
pub(super) async fn join_small_node(testbed: &mut Testbed, victim: usize) -> Result<usize, String> {
    let machine = RackMachine { zone: testbed.hosts[victim].zone, disks_mib: &[SMALL_NODE_MIB] };
    testbed.add_machine(Some(machine)).await?;
    Ok(testbed.hosts.len() - 1)
}

pub(super) async fn add_disk(testbed: &mut Testbed, victim: usize) -> Result<(), String> {
    let host = &mut testbed.hosts[victim];
    let disk = Disk::create(&host.folder, &format!("storage{}", host.disks.len()), ADDED_DISK_MIB)?;
    let folder = disk.folder().join("device");
    std::fs::create_dir(&folder).map_err(|error| error.to_string())?;
    let weight = racks::weight(&disk)?;
    let line = format!("device add {} --node {} --weight {weight}", folder.display(), host.name);
    host.disks.push(disk);
    testbed.operate(&line).await.map(drop)
}

/// Returns true if the device on a host's newest disk holds shards.
pub(super) fn uses_newest_disk(status: &Value, host: &Host) -> bool {
    let Some(disk) = host.disks.last() else { return false };
    let folder = disk.folder().join("device");
    let mut devices = rows(status, "devices").iter();
    devices.any(|row| row["label"].as_str() == folder.to_str() && row["shards"].as_u64() > Some(0))
}
