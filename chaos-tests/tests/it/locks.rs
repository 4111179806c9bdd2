//! Every node honours a lock, and it survives the loss of the leader. A holder that was paused past
//! the lock's expiry is rejected, whether or not another client took the lock.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use reqwest::{Body, Method, StatusCode};
use serde_json::json;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions, PASSWORD};
use skep_chaos_tests::wait::wait_for;
use tokio::sync::oneshot;

use crate::history::leader;

/// How long a change may take while a leader is elected.
const CHANGE_LIMIT: Duration = Duration::from_secs(30);
const PATH: &str = "/dav/common-files/plan.bin";
const EXCLUSIVE: &str = "<D:lockinfo xmlns:D=\"DAV:\"><D:lockscope><D:exclusive/></D:lockscope>\
    <D:locktype><D:write/></D:locktype></D:lockinfo>";

/// An acquired lock: its token in angle brackets and its fencing number.
struct AcquiredLock {
    token: String,
    fence: String,
}

impl AcquiredLock {
    fn condition(&self) -> String {
        format!("({})", self.token)
    }
}

fn method(name: &str) -> Method {
    Method::from_bytes(name.as_bytes()).unwrap()
}

/// Acquires the lock, or returns the error if another client still holds it.
async fn lock(client: &Client, seconds: u64) -> Result<AcquiredLock, String> {
    let request = client
        .request(method("LOCK"), PATH)
        .header("Timeout", format!("Second-{seconds}"))
        .header("Depth", "0")
        .body(EXCLUSIVE);
    let answer = request.send().await.map_err(|error| error.to_string())?;
    let status = answer.status();
    let header = |name: &str| {
        answer
            .headers()
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
            .to_owned()
    };
    let held = AcquiredLock { token: header("lock-token"), fence: header("x-skep-fence") };
    if status.is_success() {
        Ok(held)
    } else {
        Err(format!("{status}: {}", answer.text().await.unwrap_or_default()))
    }
}

/// Writes the file with the given headers and returns the status.
async fn put(
    client: &Client,
    headers: &[(&str, &str)],
    body: impl Into<Body>,
) -> Result<StatusCode, String> {
    let request =
        headers.iter().fold(client.request(Method::PUT, PATH), |request, (name, value)| {
            request.header(*name, *value)
        });
    let answer = request.body(body).send().await.map_err(|error| error.to_string())?;
    Ok(answer.status())
}

/// Retries a write until the response is conclusive, which requires a leader.
async fn put_with_retries(
    client: &Client,
    headers: &[(&str, &str)],
    body: &'static str,
) -> StatusCode {
    wait_for("an answer to a write", CHANGE_LIMIT, async || {
        match put(client, headers, body).await? {
            status @ (StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT) => {
                Err(status.to_string())
            }
            status => Ok(status),
        }
    })
    .await
}

/// Creates a second user with write access to `common-files` and returns a client per node.
async fn second_user(cluster: &Cluster) -> Vec<Client> {
    let admin = cluster.client(0);
    let token = admin.token().await.unwrap();
    let (status, answer) = admin
        .rest(&token, Method::PUT, "/a/user/bob", Some(json!({"Password": PASSWORD})))
        .await
        .unwrap();
    assert_eq!(status, StatusCode::OK, "{answer}");
    let grant = json!({"Login": "bob", "Workspace": "common-files", "Permission": "rw"});
    let (status, answer) =
        admin.rest(&token, Method::PUT, "/a/skep/grant", Some(grant)).await.unwrap();
    assert_eq!(status, StatusCode::OK, "{answer}");
    cluster.clients().iter().map(|client| Client::new(client.base(), "bob", PASSWORD)).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_is_honoured_by_all_nodes_and_outlives_its_leader() {
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let bobs = second_user(&cluster).await;
    assert_eq!(
        cluster.client(0).put("/common-files/plan.bin", Bytes::from_static(b"one")).await,
        Outcome::Acknowledged
    );
    let held = lock(&cluster.client(0), 600).await.unwrap();
    let condition = held.condition();
    for (bob, holder) in bobs.iter().zip(cluster.clients()) {
        assert_eq!(put(bob, &[], "bob's").await, Ok(StatusCode::LOCKED), "{}", bob.base());
        assert_eq!(
            put(&holder, &[("If", &condition)], "the holder's").await,
            Ok(StatusCode::NO_CONTENT),
            "{}",
            holder.base()
        );
    }
    let dead = (0..3).find_map(|index| leader(&cluster, index)).unwrap();
    cluster.kill(dead);
    for alive in (0..3).filter(|index| *index != dead) {
        assert_eq!(
            put_with_retries(&bobs[alive], &[], "bob's").await,
            StatusCode::LOCKED,
            "the lock must survive the death of leader {dead}"
        );
        let fenced = [("If", condition.as_str()), ("X-Skep-Fence", held.fence.as_str())];
        assert_eq!(
            put_with_retries(&cluster.client(alive), &fenced, "the holder's").await,
            StatusCode::NO_CONTENT
        );
    }
    cluster.start_again(dead).await;
    assert_eq!(
        put_with_retries(&bobs[dead], &[], "bob's").await,
        StatusCode::LOCKED,
        "on the restarted node"
    );
    cluster.restart_all().await;
    assert_eq!(
        put_with_retries(&bobs[1], &[], "bob's").await,
        StatusCode::LOCKED,
        "after a full restart"
    );
    assert_eq!(
        cluster.client(2).get("/common-files/plan.bin").await.unwrap().as_deref(),
        Some(b"the holder's".as_slice())
    );
    let unlock = cluster
        .client(1)
        .request(method("UNLOCK"), PATH)
        .header("Lock-Token", &held.token)
        .send()
        .await
        .unwrap();
    assert_eq!(unlock.status(), StatusCode::NO_CONTENT);
    assert_eq!(put_with_retries(&bobs[2], &[], "bob's").await, StatusCode::NO_CONTENT);
}

/// Returns a body that stalls halfway until signalled, to simulate a paused lock holder.
fn paused_body() -> (Body, oneshot::Sender<()>) {
    let (resume, resumed) = oneshot::channel();
    let first = stream::iter([Ok::<_, std::io::Error>(Bytes::from(vec![1_u8; 200_000]))]);
    let second = stream::once(async move {
        resumed.await.map_err(|_gone| std::io::Error::other("the test ended"))?;
        Ok(Bytes::from(vec![2_u8; 200_000]))
    });
    (Body::wrap_stream(first.chain(second)), resume)
}

pub(crate) async fn the_late_write_of_a_holder_that_was_paused_is_refused(cluster: &Cluster) {
    let bobs = second_user(cluster).await;
    let holder = cluster.client(0);
    assert_eq!(
        holder.put("/common-files/plan.bin", Bytes::from_static(b"one")).await,
        Outcome::Acknowledged
    );
    let old = lock(&holder, 1).await.unwrap();
    let condition = old.condition();
    let (by_list, by_token) =
        ([("If", condition.as_str())], [("X-Skep-Lock-Token", old.token.as_str())]);
    // Both writes start while the lock is valid and stall halfway.
    let ((first, resume_first), (second, resume_second)) = (paused_body(), paused_body());
    let paused =
        async { tokio::join!(put(&holder, &by_list, first), put(&holder, &by_token, second)) };
    let taking_over = async {
        let new =
            wait_for("the lock to expire", CHANGE_LIMIT, async || lock(&bobs[1], 600).await).await;
        assert!(
            new.fence.parse::<u64>().unwrap() > old.fence.parse::<u64>().unwrap(),
            "{} after {}",
            new.fence,
            old.fence
        );
        assert_eq!(
            put(&bobs[2], &[("If", &new.condition())], "bob's").await,
            Ok(StatusCode::NO_CONTENT)
        );
        resume_first.send(()).unwrap();
        resume_second.send(()).unwrap();
        new
    };
    let ((listed, submitted), new) = tokio::join!(paused, taking_over);
    assert_eq!(listed, Ok(StatusCode::PRECONDITION_FAILED), "the If header names an expired lock");
    assert_eq!(submitted, Ok(StatusCode::LOCKED), "another client holds the lock");
    let fenced = [("X-Skep-Lock-Token", old.token.as_str()), ("X-Skep-Fence", old.fence.as_str())];
    assert_eq!(put(&holder, &fenced, "late").await, Ok(StatusCode::LOCKED));
    let unlock = bobs[0]
        .request(method("UNLOCK"), PATH)
        .header("Lock-Token", &new.token)
        .send()
        .await
        .unwrap();
    assert_eq!(unlock.status(), StatusCode::NO_CONTENT);
    for client in cluster.clients() {
        assert_eq!(
            put(&client, &fenced, "late").await,
            Ok(StatusCode::PRECONDITION_FAILED),
            "a stale fence is rejected even when the file is unlocked"
        );
        assert_eq!(
            client.get("/common-files/plan.bin").await.unwrap().as_deref(),
            Some(b"bob's".as_slice())
        );
    }
    // An expired lock is invalid even if no one else has acquired it since.
    let short = lock(&holder, 1).await.unwrap();
    let fenced =
        [("X-Skep-Lock-Token", short.token.as_str()), ("X-Skep-Fence", short.fence.as_str())];
    let refused = wait_for("the lock to expire", CHANGE_LIMIT, async || {
        match put(&cluster.client(1), &fenced, "in time").await? {
            StatusCode::NO_CONTENT => Err("the lock is still valid".to_owned()),
            status => Ok(status),
        }
    })
    .await;
    assert_eq!(refused, StatusCode::PRECONDITION_FAILED);
    assert_eq!(put(&bobs[0], &[], "free").await, Ok(StatusCode::NO_CONTENT));
}
