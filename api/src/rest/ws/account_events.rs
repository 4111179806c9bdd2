//! The events of `/ws/event` that concern the user instead of a file: changes to the list of
//! workspaces, the progress of jobs, and new activities in the inbox.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;

use serde_json::{Value, json};
use skep_metadata::keys::SignalKey;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::InboxQuery;
use skep_metadata::wire::meta::v1::people_query::What;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;
use tokio::sync::mpsc::Sender;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::idle_checks::aligned;
use super::is_transient;
use super::subscription::SubscriptionEvent;
use super::unsent::UnsentMessage;
use crate::app::{App, Caller};
use crate::limits;
use crate::request::account::run_blocking;
use crate::rest::jobs::job_message;
use crate::service::activity::shown;
use crate::service::group_watch::GroupWatch;
use crate::service::id_bytes;
use crate::service::people::identity::record_id;
use crate::service::scan_turns::ScanKind;

/// Sends the changes to the user's workspaces and jobs that are newer than the caller's system
/// view.
pub(super) async fn forward_account(caller: Caller, to: Sender<SubscriptionEvent>) {
    let mut system = caller.service().metadata().watch_system();
    let mut account =
        AccountCursor { compared: caller, digest: None, due: Instant::now(), jobs_stamp: None };
    loop {
        system.borrow_and_update();
        let events = Box::pin(account.next()).await;
        if !forward(events, &to).await {
            return;
        }
        sleep(limits::ACCOUNT_EVENTS_PAUSE).await;
        let _look_again = timeout_at(account.due, system.changed()).await;
    }
}

struct AccountCursor {
    /// The caller as of the last comparison of workspaces.
    compared: Caller,
    /// The hash of those workspaces, which saves reading them a second time.
    digest: Option<u64>,
    /// The latest time of the next comparison. A share expires without a change of any row.
    due: Instant,
    /// The stamp up to which the changes of jobs have been sent.
    jobs_stamp: Option<u64>,
}

impl AccountCursor {
    async fn next(&mut self) -> Result<Vec<SubscriptionEvent>, Failure> {
        let (now, _turn) = self.compared.in_turn(ScanKind::SocketAccount).await?;
        let sent_until = self.jobs_stamp.map_or_else(|| self.compared.view().stamp(), Ok)?;
        let stamp = now.view().stamp()?;
        let mut of_jobs = Vec::new();
        if stamp != sent_until {
            let view = now.view().clone();
            let user = now.user();
            let read = move || view.jobs_changed_after(user, sent_until).map_err(Failure::from);
            for job in run_blocking(read).await? {
                let job = job_message(&job);
                of_jobs.push(event(
                    now.app(),
                    &json!({"TaskUpdated": job.tasks.first(), "Job": job}),
                )?);
            }
        }
        let mut events = if self.may_differ(&now)? { self.compare(now).await? } else { Vec::new() };
        events.append(&mut of_jobs);
        self.jobs_stamp = Some(stamp);
        Ok(events)
    }

    /// Returns false after changes such as sign-ins and jobs, which affect nobody's workspaces.
    fn may_differ(&self, now: &Caller) -> Result<bool, Failure> {
        let before = self.compared.view();
        Ok(Instant::now() >= self.due
            || before.workspaces_revision()? != now.view().workspaces_revision()?
            || before.shared_user(now.user())? != now.view().shared_user(now.user())?)
    }

    async fn compare(&mut self, now: Caller) -> Result<Vec<SubscriptionEvent>, Failure> {
        let compare = || {
            let shown = workspaces(&now)?;
            let hash = Some(BuildHasherDefault::<DefaultHasher>::new().hash_one(&shown));
            let is_same = hash == self.digest;
            let changes =
                if is_same { Vec::new() } else { changed_workspaces(&self.compared, shown)? };
            Ok::<_, Failure>((hash, changes))
        };
        let (hash, changes) = now.service().scan_turns().update_socket(compare).await?;
        let mut events = Vec::new();
        if !changes.is_empty() {
            events.push(SubscriptionEvent::WorkspacesChanged);
        }
        for (kind, workspace) in changes {
            let message = json!({"@type": "idm", "Type": kind, "Workspace": workspace});
            events.push(event(now.app(), &message)?);
        }
        self.compared = now;
        self.digest = hash;
        self.due = Instant::now() + aligned(limits::STREAM_RIGHTS_CHECK);
        Ok(events)
    }
}

/// Returns each workspace that differs, with the kind of its change.
fn changed_workspaces(
    before: &Caller,
    now: BTreeMap<RecordId, Value>,
) -> Result<Vec<(&'static str, Value)>, Failure> {
    let (mut was, mut changes) = (workspaces(before)?, Vec::new());
    for (id, is) in now {
        match was.remove(&id) {
            None => changes.push(("CREATE", is)),
            Some(was) if was != is => changes.push(("UPDATE", is)),
            Some(_) => {}
        }
    }
    changes.extend(was.into_values().map(|gone| ("DELETE", gone)));
    Ok(changes)
}

fn workspaces(caller: &Caller) -> Result<BTreeMap<RecordId, Value>, Failure> {
    let mut shown = BTreeMap::new();
    for workspace in caller.workspaces()? {
        let id = record_id(&workspace.id);
        let granted =
            rights::rights_in(caller.view(), caller.identity(), caller.facts(), &workspace)?;
        let fields = json!({
            "UUID": id.to_string(),
            "Slug": workspace.slug,
            "Label": workspace.label,
            "Rights": rights::bits::names(granted),
            "Revision": workspace.changed_at.to_string(),
        });
        shown.insert(id, fields);
    }
    Ok(shown)
}

/// Sends the activities that have reached the user's inbox in one datasource since `subscribed_at`.
pub(super) async fn forward_inbox(
    caller: Caller,
    datasource: DatasourceId,
    subscribed_at: u64,
    to: Sender<SubscriptionEvent>,
) {
    let watch = caller.service().watch_group(datasource);
    let mut inbox = InboxCursor { caller, datasource, watch, subscribed_at, signal: 0, number: 0 };
    while forward(inbox.next().await, &to).await {}
}

struct InboxCursor {
    caller: Caller,
    datasource: DatasourceId,
    watch: Arc<GroupWatch>,
    subscribed_at: u64,
    /// The value that the inbox's signal had before it was last read.
    signal: u64,
    /// The number of the last notice that was read.
    number: u64,
}

impl InboxCursor {
    async fn next(&mut self) -> Result<Vec<SubscriptionEvent>, Failure> {
        let changed = self.watch.signal(SignalKey::of(self.caller.user().0), self.signal);
        let changed = timeout(aligned(limits::INBOX_VIEW_AGE), changed).await;
        // The box keeps a waiting task small.
        Box::pin(self.read(changed.ok())).await
    }

    async fn read(&mut self, changed: Option<u64>) -> Result<Vec<SubscriptionEvent>, Failure> {
        let (service, user) = (self.caller.service().clone(), self.caller.user());
        // Refreshing also drops the old system view, which would otherwise keep a database snapshot
        // alive.
        self.caller = self.caller.refreshed(&self.caller.context().continued()).await?;
        let Some(signal) = changed else { return Ok(Vec::new()) };
        let _turn = service.scan_turns().wait(ScanKind::SocketInbox(self.datasource)).await?;
        let query = InboxQuery { user: id_bytes(user.0), after: self.number, unread_only: false };
        let mut answer = service.query_people(self.datasource, What::Inbox(query)).await?;
        let number = answer.participant.unwrap_or_default().notices;
        if self.signal == 0 {
            answer.notices.retain(|notice| notice.stamp >= self.subscribed_at);
        }
        let answers = vec![(self.datasource, answer)];
        let items = shown::newest(&self.caller, &answers, limits::ACTIVITIES_PAGE).await?;
        (self.signal, self.number) = (signal, number);
        let events = items.iter().rev().map(|item| {
            let message = json!({
                "@type": "activity",
                "OwnerType": "USER",
                "OwnerId": self.caller.login(),
                "BoxName": "inbox",
                "Activity": item,
            });
            event(self.caller.app(), &message)
        });
        events.collect()
    }
}

/// Passes events or a lasting failure to the socket. Returns false if the task should end.
pub(super) async fn forward(
    events: Result<Vec<SubscriptionEvent>, Failure>,
    to: &Sender<SubscriptionEvent>,
) -> bool {
    match events {
        Ok(events) => {
            for event in events {
                if to.send(event).await.is_err() {
                    return false;
                }
            }
        }
        Err(failure) if is_transient(&failure) => sleep(limits::FEED_POLL_INTERVAL).await,
        Err(failure) => {
            let _nobody_listens = to.send(SubscriptionEvent::Ended(failure)).await;
            return false;
        }
    }
    true
}

pub(super) fn event(
    app: &App,
    message: &impl serde::Serialize,
) -> Result<SubscriptionEvent, Failure> {
    UnsentMessage::new(app, message).map(SubscriptionEvent::Event)
}
