//! Wakes the WebSockets whose chat room or inbox may have changed.
//!
//! Each Raft group keeps a small table of stamps. Every new chat message or notice increases the
//! stamp in one slot of that table. All sockets of a node share one read of the table, so a busy
//! group costs each node one query per `SIGNAL_PAUSE`, however many sockets are open.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, Shared};
use skep_metadata::keys::SignalKey;
use skep_metadata::wire::meta::v1::PeopleAnswer;
use skep_metadata::wire::meta::v1::people_query::What;
use skep_placement::ids::DatasourceId;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::task::AbortOnDropHandle;

use crate::limits;
use crate::service::Service;

/// The most recently read copy of each datasource's stamp table.
#[derive(Debug, Default)]
pub(crate) struct Signals(Mutex<BTreeMap<DatasourceId, Arc<SignalReading>>>);

#[derive(Debug)]
struct SignalReading {
    /// The table includes everything that was applied before this time.
    begun: Instant,
    /// The result, which is `None` if the read has failed.
    table: Shared<BoxFuture<'static, Option<Arc<PeopleAnswer>>>>,
}

impl Service {
    /// Returns a read that began after `time`. It has a task of its own and no meter, so that no
    /// account's pause delays the sockets of the others.
    fn reading_after(&self, datasource: DatasourceId, time: Instant) -> Arc<SignalReading> {
        let mut latest = self.signals.0.lock().expect("no holder of this lock panics");
        if let Some(reading) = latest.get(&datasource).filter(|reading| reading.begun > time) {
            return Arc::clone(reading);
        }
        let (service, begun) = (self.clone(), Instant::now());
        let read = async move { service.query_people(datasource, What::Signals(true)).await };
        let task = AbortOnDropHandle::new(tokio::spawn(read));
        let table = task.map(|ended| ended.ok()?.ok().map(Arc::new)).boxed().shared();
        let reading = Arc::new(SignalReading { begun, table });
        latest.insert(datasource, Arc::clone(&reading));
        reading
    }

    /// Waits until a slot differs from `seen`, and returns its value. Keeps waiting while the group
    /// has no leader.
    ///
    /// # Cancel safety
    /// No change is lost if the future is dropped.
    ///
    /// Public: it returns only a counter, which no client sees.
    pub(crate) async fn signal(&self, datasource: DatasourceId, key: SignalKey, seen: u64) -> u64 {
        loop {
            let mut applied = self.metadata().watch_applied(datasource.into());
            if let Some(applied) = &mut applied {
                applied.borrow_and_update();
            }
            let noticed = Instant::now();
            sleep(limits::SIGNAL_PAUSE).await;
            let table = self.reading_after(datasource, noticed).table.clone().await;
            let slot = u32::from(key.slot);
            let stamp = table.map(|table| table.signals.get(&slot).copied().unwrap_or(0));
            match (stamp, applied) {
                (Some(stamp), _) if stamp != seen => return stamp,
                (Some(_), Some(mut applied)) => {
                    let _look_again = timeout(limits::FEED_HEARTBEAT, applied.changed()).await;
                }
                _ => sleep(limits::FEED_POLL_INTERVAL).await,
            }
        }
    }
}
