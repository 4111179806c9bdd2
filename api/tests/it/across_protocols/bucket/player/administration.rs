//! The actions that change settings and rights, free space or move the clock.

use serde_json::json;

use super::{BucketPlayer, judged};
use crate::across_protocols::bucket::steps::{AUTHOR, Key, Period, Policy, Rule, Who};
use crate::across_protocols::oracle::set_member;
use crate::across_protocols::places::{Area, View};
use crate::across_protocols::player::Played;
use crate::across_protocols::protocols::{Client, Protocol};
use crate::across_protocols::steps::{Pause, User};

impl BucketPlayer<'_> {
    pub(super) async fn publish(&mut self, policy: Option<Policy>) -> Played {
        let is_allowed = self.oracle.is_active(AUTHOR);
        if is_allowed {
            // A suspension may have revoked the last key.
            self.application = Some(self.world.key_for_bucket(AUTHOR).await);
        }
        let Some(account) = self.application.clone() else { return Ok(false) };
        let is_done = Client::new(self.world, account, Protocol::S3).publish(policy).await;
        if judged(is_done, is_allowed)? {
            self.oracle.policy = policy;
        }
        Ok(is_done)
    }

    pub(super) async fn set_rule(&mut self, rule: Option<Rule>) -> Played {
        self.oracle.rule = rule;
        judged(self.client(Who::Administrator).set_rule(rule).await, true)
    }

    pub(super) async fn enable_versioning(&mut self) -> Played {
        self.oracle.is_versioned = true;
        self.oracle.writes_null = false;
        judged(self.client(Who::Administrator).set_versioning("Enabled").await, true)
    }

    pub(super) async fn suspend_versioning(&mut self) -> Played {
        self.oracle.writes_null = !self.oracle.is_locked;
        let is_done = self.client(Who::Administrator).set_versioning("Suspended").await;
        judged(is_done, !self.oracle.is_locked)
    }

    pub(super) async fn enable_lock(&mut self, default: Option<Period>) -> Played {
        let is_done = self.client(Who::Administrator).enable_lock(default).await;
        if judged(is_done, self.oracle.is_versioned && !self.oracle.writes_null)? {
            self.oracle.is_locked = true;
            self.oracle.default_period = default;
        }
        Ok(is_done)
    }

    pub(super) async fn deny(&mut self, whom: User, key: Key, with_folder: bool) -> Played {
        if self.has_left(whom) || self.oracle.current(key).is_none() {
            return Ok(false);
        }
        let place = if with_folder { key.top() } else { key.place() };
        let uuid = self.world.uuid(&place).await.expect("the key exists");
        self.world.deny(&self.world.id(whom), &uuid).await;
        self.oracle.deny(whom, place);
        Ok(true)
    }

    pub(super) async fn set_access(&mut self, user: User, is_open: bool) -> Played {
        if self.has_left(user) {
            return Ok(false);
        }
        self.world.set_access(user, View::Bucket, is_open).await;
        set_member(&mut self.oracle.members, user, is_open);
        Ok(true)
    }

    pub(super) async fn suspend(&mut self, user: User, is_suspended: bool) -> Played {
        if self.has_left(user) {
            return Ok(false);
        }
        self.world.set_suspended(user, is_suspended).await;
        set_member(&mut self.oracle.suspended, user, is_suspended);
        Ok(true)
    }

    pub(super) async fn leave(&mut self, is_deleted: bool) -> Played {
        if std::mem::replace(&mut self.has_author_left, true) {
            return Ok(false);
        }
        self.world.unwatch_home(AUTHOR).await;
        let login = AUTHOR.login();
        let heir = User::Bob.login();
        if is_deleted {
            let url = format!("/a/user/{login}?heir={heir}&keep_links=true");
            self.world.administer("DELETE", &url, json!({})).await;
        } else {
            let url = format!("/a/skep/user/{login}/hand-over");
            self.world.administer("POST", &url, json!({"Heir": heir, "KeepLinks": true})).await;
        }
        let view = self.world.node.metadata.system_stale();
        let bucket = view.workspace_by_slug(&Area::Bucket.slug()).expect("a view");
        // A restriction of the author may end the policy.
        if bucket.is_some_and(|it| it.public_reading.is_some()) {
            self.oracle.heir = Some(User::Bob);
        }
        self.oracle.suspended.insert(AUTHOR);
        Ok(true)
    }

    pub(super) async fn purge(&mut self) -> Played {
        // Afterwards the purge would excuse what had been lost before it.
        self.check_past().await?;
        self.world.purge("buckets").await;
        self.retention.purge();
        Ok(true)
    }

    pub(super) async fn wait(&mut self) -> Played {
        self.world.node.skip_seconds(Pause::TwoDays.seconds()).await;
        self.oracle.day += 2;
        self.world.let_sweep_run().await;
        Ok(true)
    }

    /// Applies the rule at once, so that the node's own passes find nothing to do later.
    pub(super) async fn expire(&mut self) {
        if self.oracle.rule.is_some() {
            self.world.expire_objects().await;
            self.oracle.expire();
        }
    }

    fn has_left(&self, user: User) -> bool {
        user == AUTHOR && self.has_author_left
    }
}
