//! Undos and restores. Each is first tried without consent, and must then give no new readers.

use serde_json::{Value, json};
use skep_api::service::paths::instant;
use skep_metadata::state::limits::HISTORY_SECONDS;

use super::{Played, Player};
use crate::across_protocols::checks::history::{self, Consent};
use crate::across_protocols::checks::undo::Undone;
use crate::across_protocols::checks::{Fault, Property};
use crate::across_protocols::protocols::{Client, Protocol};
use crate::across_protocols::snapshot::Snapshot;
use crate::across_protocols::steps::{Actor, Undo};
use crate::jobs::end_of;
use crate::people_fixtures::text_of;

/// The code of a request for consent, which its message contains too.
const INTO_SHARES: &str = "into-shares";

impl Player<'_> {
    pub(super) async fn undo(&mut self, undo: Undo) -> Played {
        let world = self.world;
        let start = self.snapshots.len().saturating_sub(undo.steps + 1).max(self.history_start);
        let since = self.snapshots[start].instant;
        if since <= world.node.clock.micros() - HISTORY_SECONDS * 1_000_000 {
            return Ok(false);
        }
        let client = if undo.by_administrator {
            world.admin(Protocol::Rest)
        } else {
            world.client(Actor { user: undo.author, via: Protocol::Rest })
        };
        let mut wanted = json!({
            "By": undo.author.login(),
            "Since": instant::show(since),
            "RecycleNew": undo.recycles_new,
            "DryRun": true,
        });
        let mut preview = run_undo(&client, &wanted).await;
        if undo.mends && preview["MendSince"] != "" {
            wanted["MendSince"] = preview["MendSince"].take();
            preview = run_undo(&client, &wanted).await;
        }
        Property::Undo.require(preview["Status"] == "Finished", || preview.to_string())?;
        self.check_unchanged("a preview").await?;
        wanted["DryRun"] = json!(false);
        wanted["Until"] = json!(preview["Until"]);
        let mut report = run_undo(&client, &wanted).await;
        let mut consent = Consent::Withheld;
        if preview["NeedsConsent"] == true {
            Property::Undo.require(report["ErrorCode"] == INTO_SHARES, || report.to_string())?;
            self.check_unchanged("an undo that lacks consent").await?;
            consent = Consent::Given;
            wanted["IntoShares"] = json!(true);
            report = run_undo(&client, &wanted).await;
        }
        Property::Undo.require(report["Status"] == "Finished", || report.to_string())?;
        let after = self.look().await;
        let undone =
            Undone { undo, period: &self.snapshots[start..], after: &after, report: &report };
        undone.check_kept()?;
        undone.check_returned()?;
        undone.check_ruins()?;
        self.follow(after, consent).await?;
        Ok(true)
    }

    /// Restores each state, and checks the readers after each.
    pub(super) async fn restore_all(&mut self) -> Result<(), Fault> {
        for state in history::restorable(self.world, &self.oracle, self.history()) {
            let mut consent = Consent::Withheld;
            let mut said = history::restore_by_job(self.world, &state, consent).await;
            if said.as_ref().is_err_and(|why| why.contains(INTO_SHARES)) {
                consent = Consent::Given;
                said = history::restore_by_job(self.world, &state, consent).await;
            }
            let after = self.look().await;
            history::check_restored(state, said, &after, &self.retention)?;
            self.follow(after, consent).await?;
        }
        Ok(())
    }

    async fn check_unchanged(&self, what: &str) -> Result<(), Fault> {
        let after = self.look().await;
        let is_same = after.currents().eq(self.now().currents());
        Property::Undo.require(is_same, || format!("{what} leaves {:?}", after.tree()))
    }

    /// Tells the oracle where the entries have gone, and checks the readers.
    async fn follow(&mut self, after: Snapshot, consent: Consent) -> Result<(), Fault> {
        for (at, file) in after.files.iter().filter(|(at, _)| at.is_in_bin()) {
            if let Some((former, _)) = self.now().find(&file.uuid) {
                let contents = self.oracle.contents(former);
                self.retention.delete(at.area, contents);
            }
        }
        self.recycled
            .retain(|content| after.currents().any(|(at, it)| at.is_in_bin() && it == *content));
        self.oracle.follow(&after);
        if consent == Consent::Given {
            self.oracle.give();
        }
        self.record_and_check(after).await?;
        self.oracle.give();
        Ok(())
    }
}

/// Runs an undo or its preview, and returns the last report.
async fn run_undo(client: &Client<'_>, wanted: &Value) -> Value {
    let begun = client.rest("POST", "/a/skep/undo", wanted).await;
    assert_eq!(begun.status, 200, "{wanted}: {}", begun.text());
    let id = text_of(&begun.json()["Id"]);
    end_of(&client.world.node, &client.account.person.token, &id).await;
    client.send(client.request("GET", &format!("/a/skep/undo/{id}")), "").await.json()
}
