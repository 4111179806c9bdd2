//! Warns about certificates that have ended or will end soon.

use skep_ports::{ClusterStatus, Warning};

const DAY_SECONDS: u64 = 86_400;
/// A certificate that is renewed automatically has been replaced long before this.
const WARNING_DAYS: u64 = 14;

/// Adds the warnings to a status that already has the reports of the nodes.
pub(super) fn add_to(status: &mut ClusterStatus, now_seconds: u64) {
    for setup in &status.setups {
        if let Some(end) = ending(setup.https_certificate_expires_at, now_seconds) {
            let (node, file) =
                (setup.node, setup.https_certificate_file.as_deref().unwrap_or("it"));
            status.warnings.push(Warning::https_certificate_ends(node, end, file));
        }
    }
    for node in &status.nodes {
        if let Some(end) = ending(node.certificate_expires_at, now_seconds) {
            status.warnings.push(Warning::node_certificate_ends(node.id, end));
        }
    }
}

fn ending(expires_at: Option<u64>, now_seconds: u64) -> Option<String> {
    match expires_at?.saturating_sub(now_seconds).div_ceil(DAY_SECONDS) {
        0 => Some("has expired".to_owned()),
        1 => Some("expires within a day".to_owned()),
        days => (days <= WARNING_DAYS).then(|| format!("expires within {days} days")),
    }
}
