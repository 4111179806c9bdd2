//! A microbenchmark case: an unmeasured setup step and the work to measure.

use std::any::Any;
use std::fmt;
use std::hint::black_box;

/// Prepared work. It returns its output, so that dropping the output is not measured.
pub(crate) type PreparedWork = Box<dyn FnMut() -> WorkOutput>;

/// The output of the work, if any.
pub(crate) type WorkOutput = Option<Box<dyn Any>>;

/// The amount that one run of a case processes, used to report throughput.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Amount {
    /// A number of bytes.
    Bytes(u64),
    /// A number of items, such as keys, commands or rows.
    Things(u64),
}

/// A piece of work that is measured.
pub struct Case {
    pub(crate) name: &'static str,
    pub(crate) amount: Amount,
    pub(crate) is_used_up: bool,
    prepare: Box<dyn Fn() -> PreparedWork>,
}

impl Case {
    /// Creates a case that calls `prepare` once and reuses the work for every run. The name has the
    /// form `group/work`.
    pub fn repeated<W: FnMut() + 'static>(
        name: &'static str,
        amount: Amount,
        prepare: impl Fn() -> W + 'static,
    ) -> Self {
        let prepare = move || {
            let mut work = prepare();
            let again = move || {
                work();
                None
            };
            Box::new(again) as PreparedWork
        };
        Self { name, amount, is_used_up: false, prepare: Box::new(prepare) }
    }

    /// Creates a case that calls `prepare` before every run, for work that consumes or grows its
    /// input. The output is dropped outside the measurement.
    ///
    /// # Panics
    /// If the prepared work is run twice, which [`run`](crate::run()) never does.
    pub fn once<L: 'static, W: FnOnce() -> L + 'static>(
        name: &'static str,
        amount: Amount,
        prepare: impl Fn() -> W + 'static,
    ) -> Self {
        let prepare = move || {
            let mut work = Some(prepare());
            let once = move || {
                let left = work.take().expect("the work is prepared before each run")();
                Some(Box::new(black_box(left)) as Box<dyn Any>)
            };
            Box::new(once) as PreparedWork
        };
        Self { name, amount, is_used_up: true, prepare: Box::new(prepare) }
    }

    pub(crate) fn prepare(&self) -> PreparedWork {
        (self.prepare)()
    }
}

impl fmt::Debug for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Case")
            .field("name", &self.name)
            .field("amount", &self.amount)
            .finish_non_exhaustive()
    }
}
