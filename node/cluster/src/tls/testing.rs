//! Authorities and nodes for tests.

use rcgen::KeyPair;
use skep_placement::ids::{ClusterId, NodeId};
use time::OffsetDateTime;
use zeroize::Zeroizing;

use super::authority::PublicKeyInfo;
use super::{Authority, NodeCredentials, PeerName};

pub(crate) const CLUSTER: ClusterId = ClusterId([3; 16]);

pub(crate) fn now() -> OffsetDateTime {
    OffsetDateTime::now_utc()
}

pub(crate) fn authority() -> Authority {
    Authority::create(CLUSTER, now()).unwrap()
}

/// Returns credentials for a node, issued at the given time.
pub(crate) fn credentials(
    authority: &Authority,
    cluster: ClusterId,
    node: u64,
    issued: OffsetDateTime,
) -> NodeCredentials {
    let key = KeyPair::generate().unwrap();
    let name = PeerName { cluster, node: NodeId(node) };
    let certificate = authority.issue(name, &PublicKeyInfo::of(&key).unwrap(), issued).unwrap();
    NodeCredentials {
        authority: authority.certificate().clone(),
        certificate,
        key: Zeroizing::new(key.serialize_der()),
    }
}

/// Returns valid credentials for a node of the test cluster.
pub(crate) fn node(authority: &Authority, node: u64) -> NodeCredentials {
    credentials(authority, CLUSTER, node, now())
}

/// Replaces a certificate with the one that release 0.1.1 leaves after a boot in 1970.
pub(crate) fn backdate_to_1969(own: &mut NodeCredentials, authority: &Authority) {
    let key = PublicKeyInfo::of(&own.key_pair().unwrap()).unwrap();
    let start = OffsetDateTime::UNIX_EPOCH - time::Duration::DAY;
    let validity = start..Authority::validity_from(now()).end;
    own.certificate = authority.issue_for(own.name().unwrap(), &key, validity).unwrap();
}
