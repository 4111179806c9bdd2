//! The table of all limits that protect a node from overload.
//!
//! Invariant: whatever refuses or delays a client because of load has a row here, and counts each
//! refusal and wait under that row's name. The names are metric labels, so they never change.

use std::fmt;
use std::future::poll_fn;
use std::pin::pin;

use crate::metrics::{LIMIT_REFUSALS_TOTAL, LIMIT_WAITS_TOTAL};

/// The way in which a limit works.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LimitKind {
    /// Measures the time or memory that work really takes.
    Meter,
    /// Bounds the units that are held at once.
    Budget,
    /// Decides who goes next.
    Queue,
    /// Bounds how much happens in a period.
    Rate,
}

macro_rules! table {
    ($($limit:ident: $kind:ident, $name:literal, $size:literal, $description:literal;)*) => {
        /// A limit on load.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Limit {
            $(#[doc = $description] $limit,)*
        }

        impl Limit {
            /// All limits, roughly in the order in which a request meets them.
            pub const ALL: &[Self] = &[$(Self::$limit,)*];

            /// Returns the value of the `limit` label.
            #[must_use]
            pub fn name(self) -> &'static str {
                match self { $(Self::$limit => $name,)* }
            }

            /// Returns the way in which the limit works.
            #[must_use]
            pub fn kind(self) -> LimitKind {
                match self { $(Self::$limit => LimitKind::$kind,)* }
            }

            /// Returns the constant or configuration key that sets the limit, in Markdown.
            #[must_use]
            pub fn size(self) -> &'static str {
                match self { $(Self::$limit => $size,)* }
            }

            /// Returns what is limited, and what a client notices.
            #[must_use]
            pub fn description(self) -> &'static str {
                match self { $(Self::$limit => $description,)* }
            }
        }
    };
}

table! {
    Connections: Budget, "connections", "`limits.connections_max`",
        "Clients' connections. The new one is closed, or one of the largest holder.";
    SocketBuffers: Budget, "socket_buffers", "`SOCKET_BUFFERS_BYTES`",
        "The kernel's buffers for clients' sockets. A buffer stops growing.";
    Http2Streams: Budget, "http2_streams", "`STREAMS_BYTES`",
        "Open HTTP/2 requests and their unread bodies. A stream or connection is closed.";
    Http2Heads: Budget, "http2_heads", "`HEADS_UNSENT_BYTES`",
        "The unsent response heads of one HTTP/2 connection. Further responses wait.";
    StrangerTime: Meter, "stranger_time", "`CROWD_EIGHTHS`",
        "Processor time for clients that have not signed in. They are paused.";
    SignInQueue: Queue, "sign_in_queue", "`SIGN_INS_WAITING`",
        "The password checks of one address, which run one at a time.";
    PasswordHashes: Queue, "password_hashes", "`PASSWORD_CHECKS`, `PASSWORD_CHECKS_WAITING`",
        "The passwords that a node hashes at once.";
    PasswordGuesses: Rate, "password_guesses", "`ATTEMPTS_PER_LOGIN`, `ATTEMPTS_PER_ADDRESS`",
        "Wrong passwords. The address is slowed down, and refused for that login.";
    SignIns: Rate, "sign_ins", "`SIGN_INS`",
        "The sessions that one user opens from one address.";
    LinkArrivals: Queue, "link_arrivals", "`SIGN_INS_WAITING`",
        "New visits to public links from one address, which are let in one at a time.";
    LinkRequests: Rate, "link_requests", "`LINK_MISSES_PER_ADDRESS`, `LINK_DOWNLOADS_PER_ADDRESS`",
        "One address's downloads through links, and its requests for unknown links.";
    AccountRequests: Budget, "account_requests", "`ACCOUNT_REQUESTS_MAX`",
        "The requests that one account has in progress.";
    AccountTime: Meter, "account_time", "`ACCOUNT_EIGHTHS_ALONE`, `ACCOUNT_EIGHTHS_CONTENDED`",
        "One account's processor time. Its work is paused, but never refused.";
    AccountTurns: Queue, "account_turns", "`ACCOUNT_ROUND_MAX`",
        "The tasks of one account that are ready to run. They take turns.";
    AccountThreads: Queue, "account_threads", "one per processor",
        "One account's work on blocking threads.";
    SystemReads: Meter, "system_reads", "`POLL_READS_MAX`",
        "The records of users and rights that a request reads without a break.";
    HeldMemory: Meter, "held_memory", "`memory.budget_mib` + `HELD_BYTES`",
        "All memory of requests and sockets. The largest account's largest requests are ended.";
    RequestBodies: Budget, "request_bodies", "1/8 of `memory.budget_mib`",
        "Buffered JSON, XML and form bodies.";
    Batches: Budget, "batches", "twice `memory.budget_mib`",
        "Large batches and restores, at 16 KiB for each step. They wait, and one can always run.";
    UploadBuffers: Budget, "upload_buffers", "1/2 of `memory.budget_mib`",
        "The network buffers of uploads. Each account can run one upload without them.";
    FileContents: Budget, "file_contents", "7/8 of `memory.budget_mib`",
        "File contents in transit. Transfers use smaller pieces before they fail.";
    ArrivingBytes: Budget, "arriving_bytes", "the folder's quota",
        "One account's unfinished uploads to a folder with a quota.";
    Proofs: Budget, "proofs", "`PROOFS_BYTES`, within the working memory",
        "The checked rights of requests that name many paths.";
    Results: Budget, "results", "`COLLECTED_BYTES_PER_NODE`, within the working memory",
        "The entries that requests collect. A stalled download of a larger holder is closed first.";
    Responses: Budget, "responses", "`RESPONSES_BYTES`, within the working memory",
        "Large responses that their clients have not read yet.";
    SocketMessages: Budget, "socket_messages", "`SOCKET_MESSAGES_BYTES`, within the working memory",
        "The messages that wait for the clients of WebSockets.";
    SocketShares: Budget, "socket_shares", "`SOCKET_SHARES_BYTES`, within the working memory",
        "The shares that WebSockets follow or chat in.";
    Feeds: Budget, "feeds", "`limits.feeds_max`",
        "Change streams, WebSockets and long polls.";
    AnonymousSockets: Budget, "anonymous_sockets", "`ANONYMOUS_SOCKETS`",
        "WebSockets that have not signed in yet.";
    SocketUpdates: Queue, "socket_updates", "a third of a thread, and a query per processor",
        "The work with which WebSockets follow changes. Their events arrive later.";
    Scans: Queue, "scans", "one per account and kind",
        "Expensive reads, such as a folder's usage or recent changes.";
    Searches: Queue, "searches", "`SEARCHES_AT_ONCE`",
        "Searches in the node's index.";
    Thumbnails: Queue, "thumbnails", "`THUMBNAILS_AT_ONCE`",
        "The thumbnails that a node makes at once.";
    AuditExports: Budget, "audit_exports", "`AUDIT_WORKBOOKS_AT_ONCE`",
        "The exports of the audit log as XLSX that a node builds at once.";
    Jobs: Budget, "jobs", "`JOBS_PER_USER`, `JOB_BYTES_PER_USER`",
        "One account's unfinished copies, moves and restores.";
    UserCreations: Rate, "user_creations", "`USER_CREATIONS`",
        "The external users that one user creates.";
    SystemCommands: Queue, "system_commands", "`RIGHTS_CHANGE_INTERVAL`, `SYSTEM_COMMAND_INTERVAL`",
        "One account's changes of users, shares and rights.";
    CommandPace: Rate, "command_pace", "replicated",
        "The pace at which the state machines accept changes of rights and expensive commands.";
    Commands: Queue, "commands", "`BUSY_WAIT_MAX`",
        "Room for changes in a Raft group's queues and log entries, as the gateway sees it.";
    PeerCalls: Queue, "peer_calls", "`ACCOUNT_PEER_LOOKUPS_MAX`, `ACCOUNT_PEER_LARGE_CALLS_MAX`",
        "The calls that one account has open at other nodes.";
    PeerAssets: Queue, "peer_assets", "`PEER_ASSETS_AT_ONCE`",
        "Files of another release's web page, which are fetched from the nodes that run it.";
    NodeConnections: Budget, "node_connections", "fixed",
        "Handshakes, joiners and connections at the port for other nodes.";
    AuditLines: Rate, "audit_lines", "`AUDIT_ALLOWANCE_BYTES`",
        "One account's audit lines of reads and refusals. Further ones are kept as bulk lines.";
    LogLines: Rate, "log_lines", "`REQUESTS_LOGGED_PER_SECOND`",
        "Log lines about failed or slow requests. Further ones are only counted.";
}

impl Limit {
    /// Counts something that this limit has refused or ended.
    #[cold]
    pub fn count_refusal(self) {
        metrics::counter!(LIMIT_REFUSALS_TOTAL, "limit" => self.name()).increment(1);
    }

    /// Counts something that this limit makes wait.
    #[cold]
    pub fn count_wait(self) {
        metrics::counter!(LIMIT_WAITS_TOTAL, "limit" => self.name()).increment(1);
    }

    /// Awaits a grant, and counts a wait unless it comes at once.
    pub async fn wait_for<F: Future>(self, grant: F) -> F::Output {
        let (mut grant, mut has_waited) = (pin!(grant), false);
        poll_fn(|context| {
            let polled = grant.as_mut().poll(context);
            if polled.is_pending() && !std::mem::replace(&mut has_waited, true) {
                self.count_wait();
            }
            polled
        })
        .await
    }
}

impl fmt::Display for LimitKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Meter => "meter",
            Self::Budget => "budget",
            Self::Queue => "queue",
            Self::Rate => "rate",
        })
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt;
    use metrics_exporter_prometheus::PrometheusBuilder;
    use tokio::time::Instant;

    use super::Limit;
    use crate::budget::Budget;
    use crate::fair_queue::FairQueue;
    use crate::rate::Rate;

    #[tokio::test]
    async fn every_limit_starts_at_zero_and_counts_only_refusals_and_waits() {
        let recorder = PrometheusBuilder::new().build_recorder();
        let _installed = metrics::set_default_local_recorder(&recorder);
        crate::metrics::describe();

        let budget = Budget::new(1, 1).named(Limit::Feeds);
        let _held = budget.take(&1, 1, Duration::ZERO).await.unwrap();
        assert!(budget.take_if_free(&2, 1).is_none() && budget.try_take(&2, 1).is_none());
        assert!(budget.take(&2, 1, Duration::ZERO).await.is_none());
        let queue = FairQueue::new(Limit::Searches, 1);
        let _turn = queue.wait(1).await;
        assert!(queue.wait(2).now_or_never().is_none());
        let (rate, now) = (Rate::new(Limit::SignIns, 1, Duration::from_secs(1)), Instant::now());
        assert!(rate.take(1, 1, now).is_ok() && rate.take(1, 1, now).is_err());

        let text = recorder.handle().render();
        let mut series: Vec<_> = text.lines().filter_map(|it| it.strip_prefix("skep_")).collect();
        assert_eq!(series.len(), 2 * Limit::ALL.len(), "names are unique");
        series.retain(|line| !line.ends_with(" 0"));
        series.sort_unstable();
        let expected = [
            r#"limit_refusals_total{limit="feeds"} 2"#,
            r#"limit_refusals_total{limit="sign_ins"} 1"#,
            r#"limit_waits_total{limit="feeds"} 1"#,
            r#"limit_waits_total{limit="searches"} 1"#,
        ];
        assert_eq!(series, expected);
    }
}
