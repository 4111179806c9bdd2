//! Tests what the rise to level 6 does for the rows of old logs. The state machine's own tests make
//! such moves at level 4, which no gateway serves.

use skep_api::app::AppOptions;
use skep_metadata::keys::LimitsKey;
use skep_metadata::level::Level;
use skep_metadata::state::read;
use skep_metadata::wire::meta::v1::{
    AdoptAttachments, Attachments, Command, FormerPlace, TreeCommand, command, tree_command,
};
use skep_placement::ids::EntryId;
use tokio::time::{Duration, Instant};

use super::comments::comments;
use super::{OPEN, texts};
use crate::harness::Node;
use crate::harness::shortcuts::COMMON;
use crate::sharing::Office;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_idle_datasource_rises_and_leaves_an_old_draft_to_its_author() {
    let office = Office::on(Node::start_at_level(Level::FIVE, AppOptions::default()).await).await;
    let Office { node, ana, bob } = &office;
    office.write(OPEN, "the plan").await;
    office.save(OPEN, "redacted").await;
    comments(&office, ana, OPEN, Some("private")).await;
    // A job of level 4 ended a move from another datasource with this command, which has no stays.
    let entry: EntryId = office.uuid(OPEN).await.parse().expect("an entry id");
    let home = FormerPlace { ancestors: [[0; 16], [7; 16]].concat().into(), left_at: u64::MAX };
    let carried =
        Attachments { entry: entry.0.to_vec().into(), places: vec![home], ..Default::default() };
    let adopt = AdoptAttachments { entries: vec![carried], downloads: Vec::new() };
    let tree = TreeCommand { what: Some(tree_command::What::AdoptAttachments(adopt)) };
    let command = Command { what: Some(command::What::Tree(tree)), ..Command::default() };
    let deadline = Instant::now() + Duration::from_secs(60);
    node.metadata.propose(COMMON, command, deadline).await.expect("the places are stored");
    assert_eq!(texts(&office, ana, OPEN).await, ["redacted", "the plan"]);

    node.raise_level().await;
    let is_indexed = async || {
        let state = node.metadata.snapshot(COMMON, deadline).await.expect("a replica");
        let limits = read::get(state.as_ref(), &LimitsKey {}).expect("it can be read");
        limits.unwrap_or_default().are_lineages_indexed
    };
    node.eventually("the scan of lineages", is_indexed).await;
    assert_eq!(texts(&office, bob, OPEN).await, ["redacted"]);
    assert_eq!(texts(&office, ana, OPEN).await, ["redacted", "the plan"]);
    assert_eq!(comments(&office, bob, OPEN, Some("common")).await, ["common"]);
    assert_eq!(comments(&office, ana, OPEN, None).await, ["common", "private"]);
    office.close().await;
}
