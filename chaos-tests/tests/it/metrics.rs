//! Every metric family that a node exports after serving requests has a help text, and
//! matches the reference.

use std::collections::BTreeSet;

use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;

/// Returns the word that follows `beginning` on each line that starts with it.
fn named<'a>(text: &'a str, beginning: &str) -> BTreeSet<&'a str> {
    text.lines().filter_map(|line| line.strip_prefix(beginning)?.split(' ').next()).collect()
}

/// Asserts that the reference gives the type and the labels of every sample.
fn assert_documented(text: &str) {
    let page = std::fs::read_to_string("../docs/reference/metrics.md").unwrap();
    for family in text.split("# TYPE ").skip(1) {
        let (name, kind) = family.lines().next().unwrap().split_once(' ').unwrap();
        let row = page.lines().find(|row| row.starts_with(&format!("| `{name}` | {kind} |")));
        let row = row.unwrap_or_else(|| panic!("the reference has no {kind} {name}"));
        let documented: BTreeSet<_> =
            row.split('|').nth(4).unwrap().split('`').skip(1).step_by(2).collect();
        for sample in family.lines().skip(1).filter(|line| line.starts_with(name)) {
            let labels = sample.split(['{', ',']).filter_map(|pair| Some(pair.split_once('=')?.0));
            let labels = labels.filter(|label| !["le", "quantile"].contains(label));
            assert_eq!(labels.collect::<BTreeSet<_>>(), documented, "{sample}");
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_family_has_a_help_text() {
    let cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let client = cluster.client(0);
    for (index, length) in [100, 100_000, 5 << 20].into_iter().enumerate() {
        let (path, bytes) = (format!("/common-files/{index}.bin"), random_bytes(1, length));
        assert_eq!(client.put(&path, bytes.clone()).await, Outcome::Acknowledged, "{path}");
        assert_eq!(client.get(&path).await.unwrap(), Some(bytes), "{path}");
        assert_eq!(client.delete(&path).await, Outcome::Acknowledged, "{path}");
    }
    let passed = client.counter_of("skep_chunk_fast_checks_total", "passed").await.unwrap();
    let is_encrypted = std::env::var_os("SKEP_TEST_ENCRYPT").is_some();
    assert_eq!(passed == 0, is_encrypted, "downloads rely on CRCs, unless it is encrypted");
    for client in cluster.clients() {
        let text = client.metrics().await.unwrap();
        assert_documented(&text);
        let (families, helped) = (named(&text, "# TYPE "), named(&text, "# HELP "));
        for family in [
            "skep_raft_commands_total",
            "skep_log_syncs_total",
            "skep_device_fsyncs_total",
            "skep_api_requests_total",
        ] {
            assert!(families.contains(family), "{family} is not in {families:?}");
        }
        let without: Vec<_> = families.difference(&helped).collect();
        assert!(without.is_empty(), "no help text: {without:?}");
        let samples = text.lines().filter(|line| !line.starts_with('#') && !line.is_empty());
        let names = samples.filter_map(|line| line.split(['{', ' ']).next());
        let family_of = |name: &str| {
            let parts = ["", "_bucket", "_sum", "_count"];
            parts
                .iter()
                .any(|part| name.strip_suffix(part).is_some_and(|family| families.contains(family)))
        };
        let loose: BTreeSet<&str> = names.filter(|name| !family_of(name)).collect();
        assert!(loose.is_empty(), "samples of no family: {loose:?}");
    }
}
