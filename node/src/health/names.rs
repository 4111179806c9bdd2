//! The names and help texts of the health metrics.

use metrics::describe_gauge;

pub(super) const NODE_READY: &str = "skep_node_ready";
pub(super) const MEMBER_UP: &str = "skep_cluster_member_up";
pub(super) const UPGRADE_UNFINISHED: &str = "skep_upgrade_unfinished";
pub(super) const DATA_FOLDER_ROOM: &str = "skep_data_folder_room_bytes";
pub(super) const HTTPS_REMAINING: &str = "skep_https_certificate_remaining_seconds";
pub(super) const BACKUP_SCHEDULED: &str = "skep_backup_scheduled";
pub(super) const DEVICE_UP: &str = "skep_device_up";
pub(super) const DEVICE_SIZE: &str = "skep_device_size_bytes";
pub(super) const DEVICE_ROOM: &str = "skep_device_room_bytes";
pub(super) const DEVICE_STORED: &str = "skep_device_stored_bytes";
pub(super) const POOL_READABLE: &str = "skep_pool_readable";
pub(super) const POOL_ROOM: &str = "skep_pool_room_bytes";
pub(super) const POOL_CAPACITY: &str = "skep_pool_capacity_bytes";
pub(super) const GROUP_HAS_LEADER: &str = "skep_group_has_leader";
pub(super) const GROUP_REDUNDANT: &str = "skep_group_full_redundancy";
pub(super) const GROUP_REPAIR_QUEUE: &str = "skep_group_repair_queue_chunks";
pub(super) const GROUP_UNREADABLE: &str = "skep_group_unreadable_chunks";
pub(super) const GROUP_ENTRIES: &str = "skep_group_entries";
pub(super) const STATUS_AGE: &str = "skep_status_age_seconds";
pub(super) const STATUS_WARNINGS: &str = "skep_status_warnings";
pub(super) const STATUS_CAN_FAIL: &str = "skep_status_can_fail";
pub(super) const SCRUB_AGE: &str = "skep_scrub_age_seconds";
pub(super) const SCRUB_PERIOD: &str = "skep_scrub_period_seconds";

/// Registers the help texts.
pub(crate) fn describe() {
    describe_gauge!(NODE_READY, "1 if `/readyz` succeeds, else 0.");
    describe_gauge!(MEMBER_UP, "1 if a member of the cluster answers this node's pings, else 0.");
    describe_gauge!(
        UPGRADE_UNFINISHED,
        "1 while the cluster runs below this binary's level, else 0."
    );
    describe_gauge!(
        DATA_FOLDER_ROOM,
        "Bytes that the data folder can take before it counts as full."
    );
    describe_gauge!(HTTPS_REMAINING, "Seconds until the served HTTPS certificate expires.");
    describe_gauge!(BACKUP_SCHEDULED, "1 if off-site backups have a schedule, else 0.");
    describe_gauge!(DEVICE_UP, "1 if a device of this node works, even if it is full, else 0.");
    describe_gauge!(DEVICE_SIZE, "Size of a working device's file system.");
    describe_gauge!(DEVICE_ROOM, "Free space of a working device, without its reserve.");
    describe_gauge!(DEVICE_STORED, "Bytes of the shards on a working device.");
    describe_gauge!(
        POOL_READABLE,
        "0 if more of a pool's devices are down than it survives, else 1."
    );
    describe_gauge!(POOL_ROOM, "Bytes of large files that still fit into a pool.");
    describe_gauge!(POOL_CAPACITY, "Bytes of large files that would fit on empty devices.");
    describe_gauge!(
        GROUP_HAS_LEADER,
        "1 if this node reaches a group's leader and a majority of its voters, else 0."
    );
    describe_gauge!(
        GROUP_REDUNDANT,
        "1 if this replica misses none of the group's voters and shards, else 0."
    );
    describe_gauge!(GROUP_REPAIR_QUEUE, "Chunks that wait for repair or a move.");
    describe_gauge!(GROUP_UNREADABLE, "Chunks that have too few shards to be read.");
    describe_gauge!(GROUP_ENTRIES, "Files and folders in a group.");
    describe_gauge!(STATUS_AGE, "Age of the status, on the nodes that report one.");
    describe_gauge!(STATUS_WARNINGS, "Warnings of the status. A kind without any has no series.");
    describe_gauge!(
        STATUS_CAN_FAIL,
        "Failure domains that can fail without an outage, or -1 if too many have failed."
    );
    describe_gauge!(
        SCRUB_AGE,
        "Seconds since the last pass of the scrub began, or else the cluster."
    );
    describe_gauge!(SCRUB_PERIOD, "The configured time between two passes of the scrub.");
}
