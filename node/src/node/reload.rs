//! Reloads the HTTPS certificate when its files change, and at once on SIGHUP.

use std::sync::Arc;
use std::time::Duration;

use skep_cluster::tls::api::ServedCertificate;
use tokio::signal::unix::Signal;
use tokio_util::sync::CancellationToken;

/// The files are read instead of watched, which also notices a link that now leads elsewhere.
const INTERVAL: Duration = Duration::from_secs(5);

/// Runs until `stop` is cancelled.
pub(super) async fn run(
    served: Arc<ServedCertificate>,
    mut hangup: Signal,
    stop: CancellationToken,
) {
    let mut reported = None;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            () = tokio::time::sleep(INTERVAL) => {}
            _signal = hangup.recv() => reported = None,
        }
        let served = Arc::clone(&served);
        let Ok(result) = tokio::task::spawn_blocking(move || served.reload()).await else { return };
        if matches!(result, Ok(true)) {
            tracing::info!("loaded a new HTTPS certificate");
        }
        let fault = result.err().map(|error| error.to_string());
        if let Some(error) = fault.as_ref().filter(|_| fault != reported) {
            tracing::warn!(%error, "the node keeps its former HTTPS certificate");
        }
        reported = fault;
    }
}
