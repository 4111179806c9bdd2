//! A stranger tries all keys, versions and instants, and each user those that they may not read.

use std::collections::BTreeMap;

use http::Request;
use skep_api::service::paths::instant;

use super::BucketPlayer;
use crate::across_protocols::bucket::steps::{Key, Prefix, Who};
use crate::across_protocols::checks::readers::visit;
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::places::Area;
use crate::across_protocols::protocols::{Protocol, Selector, elements, escaped};
use crate::across_protocols::steps::{Actor, Content, User};

impl BucketPlayer<'_> {
    pub(super) async fn check_readers(&self) -> Result<(), Fault> {
        self.check_public_keys().await?;
        self.check_public_listing().await?;
        let mut turn = self.snapshots.len();
        for key in Key::ALL {
            let public = self.oracle.public(key);
            for (selector, content) in self.selectors(key) {
                turn += 1;
                let url = stranger_url(key, &selector, turn);
                let got = visit(self.world, &url).await;
                let is_public = got.iter().all(|it| Some(*it) == public);
                Property::Readers.require(is_public, || format!("{url} yields {got:?}"))?;
                let via = match &selector {
                    Selector::Version(id) if self.ids.contains_key(&(key, id.clone())) => {
                        Protocol::S3
                    }
                    _ => Protocol::ALL[turn % Protocol::ALL.len()],
                };
                for user in User::ALL.into_iter().filter(|it| !self.oracle.may_read(*it, content)) {
                    let by = Actor { user, via };
                    let mut got = self.world.client(by).read(&key.path(), &selector).await;
                    got.retain(|it| Some(*it) != public && !self.oracle.may_read(user, *it));
                    Property::Readers.require(got.is_empty(), || {
                        format!("{by:?} gets {got:?} for {selector:?} of {key:?}")
                    })?;
                }
            }
        }
        Ok(())
    }

    async fn check_public_keys(&self) -> Result<(), Fault> {
        for key in Key::ALL {
            let got = visit(self.world, &format!("/{}", key.path())).await;
            if got == self.oracle.public(key).as_slice() {
                continue;
            }
            Property::Readers
                .require(got.is_empty(), || format!("anybody gets {got:?} at {key:?}"))?;
            let is_open =
                self.oracle.may_use(Who::User(self.oracle.publisher()), key) == Some(true);
            Property::Public.require(!is_open, || format!("{key:?} is not served"))?;
        }
        Ok(())
    }

    /// Asks for the public prefix, and for another one after each step.
    async fn check_public_listing(&self) -> Result<(), Fault> {
        let policy = self.oracle.policy;
        let lists = policy.is_some_and(|it| it.lists);
        let other = Prefix::ALL[self.snapshots.len() % Prefix::ALL.len()];
        let own = policy.map_or("", |it| it.prefix.text());
        for (query, prefix) in [("list-type=2", own), ("versions", own), ("marker=", other.text())]
        {
            let url = format!("/{}?{query}&prefix={prefix}", Area::Bucket.slug());
            let answer = self.world.send("visitor", Request::get(escaped(&url)), "").await;
            let names = elements(&answer, "Key");
            for key in Key::ALL.into_iter().filter(|key| names.iter().any(|it| it == key.text())) {
                let is_public = lists && self.oracle.public(key).is_some();
                Property::Readers.require(is_public, || format!("{url} lists {key:?}"))?;
            }
        }
        Ok(())
    }

    /// Returns all ids that the contents of a key have had, and the last instant of each of them.
    fn selectors(&self, key: Key) -> BTreeMap<Selector, Content> {
        let mut all = BTreeMap::new();
        let mut instants = BTreeMap::new();
        for snapshot in &self.snapshots {
            let Some(file) = snapshot.files.get(&key.place()) else { continue };
            let current = &file.versions[0];
            instants.extend(current.content.map(|it| (&current.id, (snapshot.instant, it))));
        }
        for (id, (instant, content)) in instants {
            all.insert(Selector::Version(id.clone()), content);
            all.insert(Selector::Instant(instant), content);
        }
        for ((_, id), content) in self.ids.iter().filter(|((of, _), _)| *of == key) {
            all.insert(Selector::Version(id.clone()), *content);
        }
        all.extend(self.oracle.current(key).map(|content| (Selector::Current, content)));
        all
    }
}

/// Returns an unsigned address of a content. Its forms take turns.
fn stranger_url(key: Key, selector: &Selector, turn: usize) -> String {
    let bucket = Area::Bucket.slug();
    let top = match (selector, turn % 4) {
        (Selector::Instant(stamp), 0 | 2) => format!("{bucket}@{}", instant::show(*stamp)),
        (Selector::Current, 0) => format!("io/{bucket}"),
        (Selector::Current, 1) => format!("dav/{bucket}"),
        (Selector::Current, 2) => format!("{bucket}/pub/.."),
        (Selector::Current, _) => format!("{bucket}/"),
        _ => bucket,
    };
    format!("/{top}/{}{}", key.text(), selector.query())
}
