//! Records the read ids and commands of a future, from the metrics that count them. A sole voter
//! counts a read id in the reader's own task, so background work is left out.

use std::cell::RefCell;
use std::sync::{Arc, Once};

use metrics::{
    Counter, CounterFn, Gauge, Histogram, Key, KeyName, Metadata, Recorder, SharedString, Unit,
};
use skep_raft::metrics::{COMMANDS_TOTAL, READ_IDS_TOTAL};

tokio::task_local! {
    static CALLS: RefCell<String>;
}

/// Installs the recorder, for the nodes that start afterwards.
pub(crate) fn install() {
    static INSTALLED: Once = Once::new();
    INSTALLED.call_once(|| {
        assert!(metrics::set_global_recorder(CallRecorder).is_ok(), "no other recorder");
    });
}

/// Returns the output of `work` and its calls, in the letters of `round_trips.txt`.
pub(crate) async fn record<T>(work: impl Future<Output = T>) -> (T, String) {
    CALLS.scope(RefCell::default(), async { (work.await, CALLS.with(RefCell::take)) }).await
}

struct Letter(char);

impl CounterFn for Letter {
    fn increment(&self, _value: u64) {
        let _is_recording = CALLS.try_with(|calls| calls.borrow_mut().push(self.0)).is_ok();
    }

    fn absolute(&self, _value: u64) {}
}

struct CallRecorder;

impl Recorder for CallRecorder {
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        let letter = match key.name() {
            READ_IDS_TOTAL if key.labels().any(|group| group.value() == "0") => 's',
            READ_IDS_TOTAL => 'd',
            COMMANDS_TOTAL => 'C',
            _ => return Counter::noop(),
        };
        Counter::from_arc(Arc::new(Letter(letter)))
    }

    fn register_gauge(&self, _: &Key, _: &Metadata<'_>) -> Gauge {
        Gauge::noop()
    }

    fn register_histogram(&self, _: &Key, _: &Metadata<'_>) -> Histogram {
        Histogram::noop()
    }
}
