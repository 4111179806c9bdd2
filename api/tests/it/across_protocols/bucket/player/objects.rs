//! The actions that write, delete and hold objects through S3.

use super::{BucketPlayer, judged};
use crate::across_protocols::bucket::oracle::Version;
use crate::across_protocols::bucket::steps::{Key, Mode, Period, Target, Way, Who};
use crate::across_protocols::checks::Property;
use crate::across_protocols::player::Played;
use crate::across_protocols::protocols::{Selector, Transfer};
use crate::across_protocols::steps::Content;

/// The version that an action names.
struct Named {
    index: usize,
    id: String,
    version: Version,
    may_use: bool,
}

impl BucketPlayer<'_> {
    pub(super) async fn write(&mut self, by: Who, key: Key, way: Way) -> Played {
        let content = self.new_content();
        let is_done = self.client(by).upload(key, content, way).await;
        let may_use = self.oracle.may_use(by, key).unwrap_or(is_done);
        if !judged(is_done, may_use && !matches!(way, Way::BadForm(_)))? {
            return Ok(false);
        }
        self.written(by, key, content).await
    }

    pub(super) async fn written(&mut self, by: Who, key: Key, content: Content) -> Played {
        self.oracle.write(key, content);
        let got = self.client(by).read(&key.path(), &Selector::Current).await;
        Property::ReadBack.require(got == [content], || format!("{content:?} reads as {got:?}"))?;
        Ok(true)
    }

    pub(super) async fn copy(&mut self, by: Who, from: Target, to: Key) -> Played {
        let Some(Named { id, version, may_use, .. }) = self.named(by, from) else {
            return Ok(false);
        };
        let source = format!("{}?versionId={id}", from.key.path());
        if !self.client(by).transfer(Transfer::Copy, &source, &to.path()).await {
            return Ok(false);
        }
        let is_allowed = may_use && self.oracle.may_use(by, to) != Some(false);
        let Some(content) = version.content.filter(|_| is_allowed) else {
            return judged(true, false);
        };
        self.oracle.copied.insert(content);
        self.written(by, to, content).await
    }

    /// S3 may acknowledge the deletion of what the caller cannot see, which must do nothing.
    pub(super) async fn delete(&mut self, by: Who, key: Key) -> Played {
        let Some(may_use) = self.oracle.may_use(by, key) else { return Ok(false) };
        let is_done = self.client(by).s3("DELETE", &key.path(), "").await.status.is_success();
        if may_use {
            judged(is_done, true)?;
            self.oracle.delete(key);
        }
        Ok(may_use)
    }

    pub(super) async fn delete_folder(&mut self, key: Key) -> Played {
        let by = Who::Administrator;
        let top = key.top();
        for member in Key::ALL.into_iter().filter(|it| it.top() == top) {
            self.delete(by, member).await?;
        }
        self.oracle.end_denials(&top);
        judged(self.client(by).s3("DELETE", &format!("{top}/"), "").await.status.is_success(), true)
    }

    pub(super) async fn delete_version(&mut self, by: Who, at: Target, bypasses: bool) -> Played {
        if !self.oracle.is_versioned {
            return self.delete(by, at.key).await;
        }
        let Some(Named { index, id, version, may_use }) = self.named(by, at) else {
            return Ok(false);
        };
        let bypasses = bypasses && self.oracle.is_locked;
        let is_done = self.client(by).delete_by_id(at.key, &id, bypasses).await;
        if !may_use {
            return Ok(false);
        }
        let is_held = version.is_held(self.oracle.day, bypasses && by == Who::Administrator);
        Property::Holds.require(!(is_done && is_held), || format!("{version:?} is deleted"))?;
        // A version may be kept from returning to a place that has lost its restriction.
        let is_optional = index == 0 && self.oracle.has_lost_denial(at.key);
        if judged(is_done, !is_held && (is_done || !is_optional))? {
            self.oracle.delete_version(at.key, index);
        }
        Ok(is_done)
    }

    pub(super) async fn retain(
        &mut self,
        by: Who,
        at: Target,
        period: Period,
        bypasses: bool,
    ) -> Played {
        let Some(Named { index, id, version, may_use }) = self.named(by, at) else {
            return Ok(false);
        };
        let is_done = self.client(by).retain(at.key, &id, period, bypasses).await;
        let is_allowed = may_use && self.oracle.is_locked && version.content.is_some();
        let new = self.oracle.hold_for(period);
        let old = version.binding(self.oracle.day, bypasses && by == Who::Administrator);
        if !judged(is_done, is_allowed && (is_done || old.is_none()))? {
            return Ok(false);
        }
        let is_as_strong = old.is_none_or(|old| {
            old.until_day <= new.until_day && [old.mode, Mode::Compliance].contains(&new.mode)
        });
        Property::Holds.require(is_as_strong, || format!("{old:?} becomes {new:?}"))?;
        self.oracle.stack(at.key)[index].hold = Some(new);
        Ok(true)
    }

    pub(super) async fn set_legal_hold(&mut self, by: Who, at: Target, is_on: bool) -> Played {
        let Some(Named { index, id, version, may_use }) = self.named(by, at) else {
            return Ok(false);
        };
        let is_done = self.client(by).set_legal_hold(at.key, &id, is_on).await;
        let is_allowed = may_use && self.oracle.is_locked && version.content.is_some();
        let lifts = version.has_legal_hold && !is_on;
        if judged(is_done, is_allowed && (!lifts || by == Who::Administrator))? {
            self.oracle.stack(at.key)[index].has_legal_hold = is_on;
        }
        Ok(is_done)
    }

    fn named(&self, by: Who, at: Target) -> Option<Named> {
        let index = self.oracle.index_of(at)?;
        let version = self.oracle.stacks[&at.key][index].clone();
        let may_use = self.oracle.may_use(by, at.key)?;
        Some(Named { index, id: version.id.clone()?, version, may_use })
    }
}
