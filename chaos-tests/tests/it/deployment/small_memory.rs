//! Runs a node without sizes in a cgroup of 512 MiB.

use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use reqwest::Method;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::skipped::{is_short_run, skip};
use skep_chaos_tests::wait::wait_for;

use super::{edit_config, shell};
use crate::resumable::accepted;

const NAME: &str = "a_node_serves_transfers_and_photos_in_512_mib";
const LIMIT: Duration = Duration::from_secs(60);

/// A cgroup below the test's own. It is removed on drop.
struct MemoryGroup(PathBuf);

impl MemoryGroup {
    fn create(name: &str, bytes: u64) -> Option<Self> {
        fs::read_to_string("/proc/self/cgroup").ok()?.lines().find_map(|line| {
            let (controllers, own) = line.split_once(':')?.1.split_once(":/")?;
            let (limit, swap) = match controllers {
                "memory" => ("memory.limit_in_bytes", "memory.swappiness"),
                "" => ("memory.max", "memory.swap.max"),
                _other => return None,
            };
            let parent = Path::new("/sys/fs/cgroup").join(controllers).join(own);
            let group = Self(parent.join(format!("skep-{name}-{}", std::process::id())));
            fs::create_dir(&group.0).ok()?;
            fs::metadata(group.0.join(limit)).ok()?;
            fs::write(group.0.join(limit), bytes.to_string()).ok()?;
            let _without_swap = fs::write(group.0.join(swap), "0");
            Some(group)
        })
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap_or_default()
    }

    /// Returns a converter that has sealed itself, and that the kernel would kill first.
    fn converter(&self) -> Option<Pid> {
        let members = self.read("cgroup.procs");
        let found = members.lines().find(|id| {
            let read = |file| fs::read_to_string(format!("/proc/{id}/{file}")).unwrap_or_default();
            read("cmdline").starts_with("skep\0convert")
                && read("oom_score_adj") == "1000\n"
                && read("status").contains("Seccomp:\t2")
        });
        Pid::from_raw(found?.parse().ok()?)
    }
}

impl Drop for MemoryGroup {
    fn drop(&mut self) {
        let _absent = fs::remove_dir(&self.0);
    }
}

/// Returns a grey, progressive JPEG without subsampling, which needs as much memory as any photo of
/// its size. Its only scan has one bit for each block. Padding gives it a photo's length.
fn photo(width: u16, height: u16) -> Vec<u8> {
    let blocks = 3 * usize::from(width / 8) * usize::from(height / 8);
    let parts: [&[u8]; 11] = [
        b"\xff\xd8\xff\xdb\0\x43\0",
        &[1; 64],
        b"\xff\xc2\0\x11\x08",
        &height.to_be_bytes(),
        &width.to_be_bytes(),
        b"\x03\x01\x11\0\x02\x11\0\x03\x11\0",
        b"\xff\xc4\0\x14\0\x01",
        &[0; 16],
        b"\xff\xda\0\x0c\x03\x01\0\x02\0\x03\0\0\0\0",
        &vec![0; blocks.div_ceil(8)],
        b"\xff\xd9",
    ];
    let mut photo = parts.concat();
    photo.resize(12 << 20, 0);
    photo
}

async fn put(client: &Client, name: &str, bytes: impl Into<reqwest::Body>) {
    accepted(client.request(Method::PUT, &format!("/dav/personal-files/{name}")).body(bytes)).await;
}

fn thumbnail(client: &Client, name: &str) -> reqwest::RequestBuilder {
    client.request(Method::GET, &format!("/a/skep/thumbnail/personal-files/{name}"))
}

/// Keeps 24 transfers going while each person opens a photo.
async fn open_photos_during_transfers(people: &[Client; 2]) {
    let are_open = Cell::new(false);
    let content = Bytes::from(vec![7; 12 << 20]);
    let transfer = async |number: usize| {
        let client = &people[number % 2];
        put(client, &format!("{number}.bin"), content.clone()).await;
        for _round in (0..20).take_while(|round| *round == 0 || !are_open.get()) {
            let path = format!("/personal-files/{number}.bin");
            let read = wait_for("a download", LIMIT, async || client.get(&path).await).await;
            assert!(read.is_some_and(|read| read == content));
        }
    };
    let photos = async {
        join_all(people.iter().map(|client| accepted(thumbnail(client, "a.jpg")))).await;
        are_open.set(true);
    };
    tokio::join!(join_all((0..24).map(|number| transfer(number + 1))), photos);
}

/// Starts a node without sizes in the cgroup, and creates users.
async fn start_in<const N: usize>(
    group: &MemoryGroup,
    logins: [&str; N],
) -> (ManualCluster, [Client; N]) {
    let mut cluster = ManualCluster::new(1).await;
    cluster.configure(false);
    edit_config(&cluster, 0, "budget_mib = 96\nblock_cache_mib = 32\nwrite_buffer_mib = 32\n", "");
    cluster.init(0).into_stdout().unwrap();
    let mut node = shell("echo $$ > \"$GROUP/cgroup.procs\" && exec skep node --config skep.toml");
    node.current_dir(cluster.folder(0)).env("GROUP", &group.0);
    cluster.spawn(0, node);
    cluster.wait_ready(0).await;
    let people = logins.map(|login| {
        let made = cluster.skep(0, &["user", "create", login, "--json"]).into_stdout().unwrap();
        let made: Value = serde_json::from_str(&made).unwrap();
        cluster.client(0).signed_in_as(login, made["Password"].as_str().unwrap())
    });
    (cluster, people)
}

/// Creates 10,000 files in one batch and deletes them in another, twice.
async fn send_largest_batches(client: &Client) {
    for (round, kind) in [(0, "PUT_FILE"), (0, "DELETE"), (1, "PUT_FILE"), (1, "DELETE")] {
        let step = |index| json!({"Type": kind, "Path": format!("personal-files/{round}-{index}")});
        let batch = json!({"Operations": (0..10_000).map(step).collect::<Vec<_>>()});
        accepted(client.request(Method::POST, "/a/tree/batch").timeout(LIMIT).json(&batch)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_largest_batches_fit_into_512_mib_and_their_memory_is_returned() {
    const NAME: &str = "the_largest_batches_fit_into_512_mib_and_their_memory_is_returned";
    if is_short_run(NAME) {
        return;
    }
    let Some(group) = MemoryGroup::create("batches", 512 << 20) else {
        return skip(NAME, "no cgroup with a limit on memory can be made");
    };
    let (_cluster, people) = start_in(&group, ["alice", "bob", "carol", "dave"]).await;
    join_all(people.iter().map(send_largest_batches)).await;
    let node = group.read("cgroup.procs");
    let read = |file| fs::read_to_string(format!("/proc/{}/{file}", node.trim())).unwrap();
    wait_for("an idle node's memory", LIMIT, async || {
        let status = read("status");
        let kib = status.split_once("RssAnon:").unwrap().1.split_whitespace().next().unwrap();
        if kib.parse::<u64>().unwrap() < 256 << 10 { Ok(()) } else { Err(format!("{kib} KiB")) }
    })
    .await;
    let limits = read("limits");
    let core = limits.split_once("core file size").unwrap().1.split_whitespace();
    assert!(core.take(2).eq(["0", "0"]), "{limits}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_serves_transfers_and_photos_in_512_mib() {
    if is_short_run(NAME) {
        return;
    }
    let Some(group) = MemoryGroup::create("photos", 512 << 20) else {
        return skip(NAME, "no cgroup with a limit on memory can be made");
    };
    let (mut cluster, people) = start_in(&group, ["alice", "bob"]).await;
    let [alice, bob] = &people;
    put(alice, "a.jpg", photo(6_000, 4_000)).await;
    put(bob, "a.jpg", photo(4_000, 6_000)).await;

    // A kill is not remembered: the same photo is opened below.
    let kill = async {
        let find = async || group.converter().ok_or_else(|| "none runs".to_owned());
        kill_process(wait_for("a converter", LIMIT, find).await, Signal::KILL).unwrap();
    };
    let (killed, ()) = tokio::join!(thumbnail(alice, "a.jpg").send(), kill);
    assert_eq!(killed.unwrap().status(), 503);
    open_photos_during_transfers(&people).await;

    put(alice, "large.jpg", photo(7_200, 4_800)).await;
    let refused = thumbnail(alice, "large.jpg").send().await.unwrap();
    assert_eq!(refused.status(), 409);
    assert!(refused.text().await.unwrap().contains("too little memory"));
    let events = group.read("memory.events") + &group.read("memory.oom_control");
    assert!(events.contains("oom_kill 0\n"), "{events}");

    // Following the advice is enough.
    cluster.stop(0);
    cluster.start(0).await;
    accepted(thumbnail(alice, "large.jpg")).await;
}
