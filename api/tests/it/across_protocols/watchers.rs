//! The virus scanner and the webhooks of a run.
//!
//! The scanner takes every third content for a virus, and its finding names that content. No answer
//! may have such a content. For all other checks, a refusal that names the finding stands for it,
//! so nobody learns of a finding in a content that they were never given.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use super::checks::{Fault, Property};
use super::oracle::{Oracle, Reader};
use super::places::{Name, View};
use super::protocols::Protocol;
use super::snapshot::Snapshot;
use super::steps::{Content, User};
use super::world::World;
use crate::harness::shortcuts::RunningWorker;
use crate::people_fixtures::text_of;
use crate::scanning::clamd::{Clamd, FILE_BYTES_MAX};
use crate::webhooks::receiver::{ACCEPT, FakeReceiver};

const FINDING: &str = "Skep.Content.";
/// No run writes more contents.
const CONTENTS_MAX: u32 = 600;

pub(super) struct Watchers {
    _clamd: Clamd,
    posting: Option<RunningWorker>,
    hooks: Vec<(User, FakeReceiver)>,
    /// The administrator's hook, which shows how far the deliveries have come.
    pace: FakeReceiver,
    /// The ids of the versions and of the files that each user has been given.
    given: BTreeMap<User, BTreeSet<String>>,
    /// The ids of all versions and files that have outlasted a step.
    known: BTreeSet<String>,
}

impl Watchers {
    /// Returns `None` if the scanner is not installed.
    pub(super) async fn start(world: &World) -> Option<Self> {
        let infected = (1..CONTENTS_MAX).filter(|number| is_infected(Content(*number)));
        let signatures =
            infected.map(|it| (format!("{FINDING}{it:06}"), format!("content#{it:06}")));
        let clamd = Clamd::with_signatures(&Vec::from_iter(signatures), FILE_BYTES_MAX).await?;
        let settings = json!({"Enabled": true, "Address": clamd.address, "ExemptDatasources": []});
        world.administer("PUT", "/a/skep/scan", settings).await;
        world.is_scanned.set(true);
        let mut hooks = Vec::new();
        for (user, view) in [
            (User::Bob, View::Common),
            (User::Eve, View::Common),
            (User::Bob, View::Cell),
            (User::Bob, View::Bucket),
        ] {
            hooks.push((user, hook(world, &user.login(), view).await));
        }
        Some(Self {
            _clamd: clamd,
            pace: hook(world, "admin", View::Common).await,
            posting: Some(world.node.start_webhooks()),
            hooks,
            given: BTreeMap::new(),
            known: BTreeSet::new(),
        })
    }

    /// Notes what the latest step has given, and checks what the hooks have got so far.
    pub(super) fn check(&mut self, oracle: &Oracle, now: &Snapshot) -> Result<(), Fault> {
        for file in now.files.values() {
            for version in &file.versions {
                let Some(content) = version.content else { continue };
                let ids = [file.uuid.clone(), version.id.clone()];
                for user in User::ALL {
                    if oracle.may_read(Reader::User(user), content) {
                        self.given.entry(user).or_default().extend(ids.clone());
                    }
                }
                self.known.extend(ids);
            }
        }
        self.check_hooks()
    }

    fn check_hooks(&self) -> Result<(), Fault> {
        for (user, receiver) in &self.hooks {
            for change in receiver.changes() {
                // The oracle does not know who may see a save's temporary files.
                let path = text_of(&change["path"]);
                let is_document =
                    Name::FILES.iter().any(|it| path.ends_with(&format!("/{}", it.path())));
                let ids = [&change["entry"], &change["version"]].map(serde_json::Value::as_str);
                let is_given = |id: &str| {
                    !self.known.contains(id)
                        || self.given.get(user).is_some_and(|it| it.contains(id))
                };
                let is_allowed = !is_document || ids.into_iter().flatten().all(is_given);
                Property::Readers
                    .require(is_allowed, || format!("{user:?}'s hook gets {change}"))?;
            }
        }
        Ok(())
    }

    /// Waits for the deliveries, and checks them.
    pub(super) async fn stop_hooks(&mut self, world: &World) -> Result<(), Fault> {
        let last = format!("{}/last", world.top(View::Common));
        let admin = world.admin(Protocol::Dav);
        assert!(admin.dav("MKCOL", &last, "").await.status.is_success(), "{last} is created");
        let has_arrived = async || self.pace.changes().iter().any(|change| change["path"] == last);
        world.node.eventually("the last delivery", has_arrived).await;
        if let Some(posting) = self.posting.take() {
            posting.stop().await;
        }
        self.check_hooks()
    }
}

async fn hook(world: &World, login: &str, view: View) -> FakeReceiver {
    let receiver = FakeReceiver::start(ACCEPT).await;
    let new = json!({"Url": receiver.url, "Folder": world.top(view), "Login": login});
    world.administer("POST", "/a/skep/webhooks", new).await;
    receiver
}

const fn is_infected(content: Content) -> bool {
    content.0.is_multiple_of(3)
}

/// Checks that an answer has no infected content. Returns it with each finding replaced by its
/// content, or `None` if it names no finding.
pub(super) fn inspected(request: &str, answer: &str) -> Option<String> {
    let served = Content::all_in(answer).into_iter().find(|content| is_infected(*content));
    assert!(served.is_none(), "{request} serves the infected {served:?}");
    answer.contains(FINDING).then(|| answer.replace(FINDING, "content#"))
}
