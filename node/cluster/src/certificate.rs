//! Renews this node's certificate before it expires, and whenever peers would refuse it. Renewal
//! uses only the data folder and the master key, so it needs no quorum.
//!
//! A new certificate is presented before it is stored, so that a full or hung disk does not shut
//! the node out. If the process dies in between, the next one renews it again.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use skep_raft::handle::Metadata;
use time::OffsetDateTime;
use tokio_util::sync::CancellationToken;

use crate::join::service::{AuthorityError, open_authority};
use crate::master_key::MasterKey;
use crate::tls::{Authority, NodeCredentials, NodeTls, TlsError, authority_file, renewal};

/// The clock can be stepped at any time, and no new connection works until the next check.
const INTERVAL: Duration = Duration::from_secs(2);
const ERROR_LOG_INTERVAL: Duration = Duration::from_secs(60);

/// Loads the cluster's current certificate authority.
type OpenAuthority = Box<dyn Fn() -> Result<Authority, AuthorityError> + Send + Sync>;

/// An error while renewing the certificate.
#[derive(Debug, thiserror::Error)]
enum RenewalError {
    /// The certificate authority cannot be loaded.
    #[error(transparent)]
    Authority(#[from] AuthorityError),
    /// A certificate or key cannot be read, created or written.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// The task that renews a node's certificate.
pub struct CertificateRenewal {
    authority: OpenAuthority,
    /// The credentials in the data folder.
    credentials: NodeCredentials,
    tls: Arc<NodeTls>,
    data_folder: PathBuf,
}

impl fmt::Debug for CertificateRenewal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Renewal").field("tls", &self.tls).finish_non_exhaustive()
    }
}

impl CertificateRenewal {
    /// Creates the task for `credentials`, which are stored in `data_folder`.
    pub fn new(
        metadata: Metadata,
        master: MasterKey,
        credentials: NodeCredentials,
        tls: Arc<NodeTls>,
        data_folder: PathBuf,
    ) -> Self {
        let folder = data_folder.clone();
        let certificate = credentials.authority.clone();
        let authority = Box::new(move || {
            open_authority(&metadata.system_stale(), &master)
                .or_else(|error| authority_file::open(&folder, &certificate, &master).ok_or(error))
        });
        Self { authority, credentials, tls, data_folder }
    }

    /// Periodically renews the certificate if it is due, until `stop` is cancelled.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut logged_at: Option<Instant> = None;
        loop {
            let now = OffsetDateTime::now_utc();
            if self.is_due(now) {
                let renewing = tokio::task::spawn_blocking(move || (self.renew_if_due(now), self));
                let (result, renewal) = renewing.await.expect("a renewal does not panic");
                self = renewal;
                if let Err(why) = result
                    && logged_at.is_none_or(|at| at.elapsed() > ERROR_LOG_INTERVAL)
                {
                    logged_at = Some(Instant::now());
                    tracing::error!(
                        %now,
                        "the node's certificate could not be renewed: {why}; retrying. Check this \
                         machine's clock and data folder"
                    );
                }
            }
            if stop.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_none() {
                return;
            }
        }
    }

    fn is_due(&self, now: OffsetDateTime) -> bool {
        renewal::is_due(&self.credentials.certificate, now).unwrap_or(true)
            || renewal::verify(&self.credentials, now).is_err()
    }

    /// Blocks on the data folder.
    fn renew_if_due(&mut self, now: OffsetDateTime) -> Result<(), RenewalError> {
        if !self.is_due(now) {
            return Ok(());
        }
        let authority = (self.authority)()?;
        let renewed = renewal::renew(&self.credentials, &authority, now)?;
        renewal::verify(&renewed, now)?;
        self.tls.replace(&renewed)?;
        renewed.store_certificates(&self.data_folder)?;
        self.credentials = renewed;
        tracing::info!("the node's certificate was renewed");
        Ok(())
    }
}

/// Writes the [`authority_file`] once the local replica has the key, if it is missing or damaged.
pub async fn copy_authority(metadata: Metadata, folder: PathBuf, stop: CancellationToken) {
    let sealed_key = loop {
        if let Ok(Some(cluster)) = metadata.system_stale().cluster() {
            break cluster.ca_key_sealed;
        }
        if stop.run_until_cancelled(tokio::time::sleep(INTERVAL)).await.is_none() {
            return;
        }
    };
    let storing = tokio::task::spawn_blocking(move || authority_file::store(&folder, &sealed_key));
    if let Ok(Err(error)) = storing.await {
        tracing::warn!(%error, "cannot copy the authority's sealed key; the next start retries");
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;
    use crate::tls::testing::{CLUSTER, authority, credentials, now};
    use time::Duration as Days;

    /// A fixture that counts attempts to load the authority. The first `failing` attempts fail.
    struct RenewalFixture {
        renewal: CertificateRenewal,
        asked: Arc<AtomicUsize>,
        folder: tempfile::TempDir,
    }

    fn rig(issued_days_ago: i64, failing: usize) -> RenewalFixture {
        let authority = authority();
        let credentials = credentials(&authority, CLUSTER, 4, now() - Days::days(issued_days_ago));
        let folder = tempfile::tempdir().unwrap();
        let data_folder = folder.path().join("node");
        std::fs::create_dir(&data_folder).unwrap();
        credentials.store(&data_folder, None).unwrap();
        let (certificate, key, asked) =
            (authority.certificate().clone(), authority.key_pkcs8(), Arc::new(AtomicUsize::new(0)));
        let counted = Arc::clone(&asked);
        let authority: OpenAuthority =
            Box::new(move || match counted.fetch_add(1, Ordering::Relaxed) {
                nth if nth < failing => Err(AuthorityError::NoCluster),
                _later => Ok(Authority::from_parts(&certificate, &key)?),
            });
        let tls = Arc::new(NodeTls::new(&credentials).unwrap());
        RenewalFixture {
            renewal: CertificateRenewal { authority, credentials, tls, data_folder },
            asked,
            folder,
        }
    }

    impl RenewalFixture {
        fn shown(&self) -> Vec<u8> {
            self.renewal.tls.certificate().to_vec()
        }

        fn stored(&self) -> Vec<u8> {
            NodeCredentials::load(&self.folder.path().join("node"), None)
                .unwrap()
                .certificate
                .to_vec()
        }
    }

    #[test]
    fn a_fresh_certificate_is_kept() {
        let mut rig = rig(59, 0);
        let before = rig.shown();
        rig.renewal.renew_if_due(now()).unwrap();
        assert_eq!((rig.shown() == before, rig.stored() == before), (true, true));
        assert_eq!(
            rig.asked.load(Ordering::Relaxed),
            0,
            "the authority's key is not decrypted needlessly"
        );
    }

    #[test]
    fn an_expiring_certificate_is_renewed_once() {
        let mut rig = rig(61, 0);
        let (before, name) = (rig.shown(), rig.renewal.credentials.name().unwrap());
        rig.renewal.renew_if_due(now()).unwrap();
        let after = rig.shown();
        assert_ne!(after, before, "a new certificate is presented");
        assert_eq!(rig.stored(), after, "the new certificate is stored");
        let left = renewal::ends_at(&rig.renewal.tls.certificate()).unwrap() - now();
        assert!(left > Days::days(80), "too little validity is left: {left}");
        assert_eq!(rig.renewal.credentials.name().unwrap(), name, "it names the same node");
        let stored = NodeCredentials::load(&rig.folder.path().join("node"), None).unwrap();
        assert!(NodeTls::new(&stored).is_ok(), "certificate and key match at the next start");
        rig.renewal.renew_if_due(now()).unwrap();
        assert_eq!(rig.shown(), after, "it is renewed only once");
    }

    #[test]
    fn renewal_is_retried_if_the_authority_is_unavailable() {
        let mut rig = rig(61, 1);
        let before = rig.shown();
        assert!(matches!(
            rig.renewal.renew_if_due(now()),
            Err(RenewalError::Authority(AuthorityError::NoCluster))
        ));
        assert_eq!((rig.shown() == before, rig.stored() == before), (true, true));
        rig.renewal.renew_if_due(now()).unwrap();
        assert_ne!(rig.shown(), before, "the next try renews it");
    }

    #[test]
    fn a_certificate_that_cannot_be_stored_is_used_and_stored_later() {
        let mut rig = rig(61, 0);
        let before = rig.shown();
        let data_folder = rig.renewal.data_folder.clone();
        std::fs::write(rig.folder.path().join("file"), "").unwrap();
        rig.renewal.data_folder = rig.folder.path().join("file");
        assert!(matches!(rig.renewal.renew_if_due(now()), Err(RenewalError::Tls(_))));
        assert_ne!(rig.shown(), before);
        rig.renewal.data_folder = data_folder;
        rig.renewal.renew_if_due(now()).unwrap();
        assert_eq!(rig.stored(), rig.shown());
    }

    #[test]
    fn a_renewal_under_a_wrong_clock_leaves_a_valid_certificate() {
        let to_1970 = (OffsetDateTime::UNIX_EPOCH - now()).whole_days();
        for days in [365, -365, to_1970, 200 * 365] {
            let mut rig = rig(0, 0);
            let before = rig.shown();
            rig.renewal.renew_if_due(now() + Days::days(days)).unwrap();
            assert_ne!(rig.shown(), before);
            assert!(!rig.renewal.is_due(now()), "{days}");
        }
    }

    #[test]
    fn a_certificate_that_begins_in_1969_is_replaced() {
        let mut rig = rig(0, 0);
        let authority = (rig.renewal.authority)().unwrap();
        crate::tls::testing::backdate_to_1969(&mut rig.renewal.credentials, &authority);
        renewal::verify(&rig.renewal.credentials, now()).unwrap_err();
        rig.renewal.renew_if_due(now()).unwrap();
        renewal::verify(&rig.renewal.credentials, now()).unwrap();
    }

    #[test]
    fn an_expired_certificate_is_renewed() {
        let mut rig = rig(91, 0);
        let before = rig.shown();
        rig.renewal.renew_if_due(now()).unwrap();
        assert_ne!(rig.shown(), before, "a node that was off for months comes back by itself");
    }
}
