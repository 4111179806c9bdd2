//! The administrator's changes through protocols other than S3.

use serde_json::json;
use skep_api::service::paths::instant;

use super::{BucketPlayer, judged};
use crate::across_protocols::bucket::steps::{Change, Key, Who};
use crate::across_protocols::checks::Property;
use crate::across_protocols::places::Area;
use crate::across_protocols::player::Played;
use crate::across_protocols::protocols::{Client, Protocol, Transfer};
use crate::across_protocols::snapshot::Snapshot;

impl BucketPlayer<'_> {
    pub(super) async fn outside(&mut self, via: Protocol, key: Key, change: Change) -> Played {
        let client = self.world.admin(via);
        if self.oracle.is_versioned {
            return judged(self.try_change(&client, key, change).await, false);
        }
        // These protocols would take an absent spelling for the other one.
        if self.oracle.current(key).is_none() {
            return Ok(false);
        }
        match change {
            Change::Write => {
                let content = self.new_content();
                judged(client.put(&key.path(), &content.text()).await, true)?;
                self.written(Who::Administrator, key, content).await
            }
            Change::Delete => {
                self.oracle.delete(key);
                judged(client.delete(&key.path()).await, true)
            }
            Change::MoveOut => self.move_out(&client, key).await,
            _ => Ok(false),
        }
    }

    /// Moves a key's folder to the common files, which must not merge two spellings.
    async fn move_out(&mut self, client: &Client<'_>, key: Key) -> Played {
        let top = key.top();
        if !client.transfer(Transfer::Rename, &top.to_string(), &self.free_path()).await {
            return Ok(false);
        }
        let arrived = Snapshot::take(self.world, &[Area::Common], self.now()).await.tree();
        for key in Key::ALL.into_iter().filter(|it| it.top() == top) {
            let Some(content) = self.oracle.current(key) else { continue };
            let has_arrived = arrived.values().any(|it| *it == content);
            Property::Tree.require(has_arrived, || format!("{arrived:?} lacks {content:?}"))?;
            let versions = &self.now().files[&key.place()].versions;
            let contents = versions.iter().filter_map(|it| it.content).collect();
            self.retention.depart(Area::Bucket, contents, top != key.place());
            self.oracle.delete(key);
        }
        self.oracle.end_denials(&top);
        Ok(true)
    }

    async fn try_change(&mut self, client: &Client<'_>, key: Key, change: Change) -> bool {
        let path = key.path();
        let top = key.top().to_string();
        let free = self.free_path();
        let bucket = Area::Bucket.slug();
        let text = self.new_content().text();
        match change {
            Change::Write => client.put(&path, &text).await,
            Change::Delete => client.delete(&path).await,
            Change::DeleteFolder => client.delete(&top).await,
            Change::MoveOut => client.transfer(Transfer::Rename, &top, &free).await,
            Change::Rename => client.transfer(Transfer::Rename, &path, &format!("{path}~")).await,
            Change::CopyOver => client.transfer(Transfer::Copy, &key.twin().path(), &path).await,
            Change::MoveIn => {
                client.put(&free, &text).await
                    && client.transfer(Transfer::Move, &free, &path).await
            }
            Change::Restore => {
                let at = instant::show(self.snapshots[self.snapshots.len() / 2].instant);
                // It may finish with nothing to do, so only the checks of the bucket judge it.
                let wanted = json!({"node": bucket, "at": at, "intoShares": true});
                client.job("restore-instant", &wanted).await;
                false
            }
            Change::DeleteBucket => {
                self.oracle.stacks.values().any(|stack| !stack.is_empty())
                    && client.s3("DELETE", &bucket, "").await.status.is_success()
            }
        }
    }

    fn free_path(&self) -> String {
        format!("{}/step-{}", Area::Common.slug(), self.snapshots.len())
    }
}
