//! Tests that only the account that exceeds its share has to wait.

use std::sync::mpsc;

use futures_util::FutureExt;

use super::*;

const EVE: RecordId = RecordId([1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2]);
const BOB: RecordId = RecordId([1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 3]);
const HOUR: u64 = 3_600_000_000_000;
const TURN: Duration = Duration::from_millis(10);

/// Charges threads that were all busy for the same ten seconds, and returns true if that is more
/// than the account's share. The work ends now, so this takes no time.
fn exceeds(shares: &FairShares, threads: u64, kind: WorkKind) -> bool {
    let (share, now) = (shares.of(EVE), shares.now());
    for _ in 0..threads {
        shares.charge_between(&share, now - 10_000_000_000..now, kind);
    }
    !shares.debt(&share).is_zero()
}

fn contended() -> FairShares {
    let shares = FairShares::for_processors(8, HOUR);
    shares.note_active(BOB);
    shares.note_active(EVE);
    shares
}

#[test]
fn the_share_is_smaller_while_others_are_active() {
    let alone = || FairShares::for_processors(8, HOUR);
    assert!(!exceeds(&alone(), 7, WorkKind::Poll));
    assert!(exceeds(&alone(), 9, WorkKind::Poll));
    assert!(!exceeds(&alone(), 100, WorkKind::Blocking));
    assert!(!exceeds(&contended(), 3, WorkKind::Blocking));
    assert!(exceeds(&contended(), 4, WorkKind::Blocking));
}

#[test]
fn strangers_and_connections_give_way_even_to_a_single_account() {
    let beside_bob = || {
        let shares = FairShares::for_processors(8, HOUR);
        Meter::of_account(&shares, BOB).measure(|| ());
        shares
    };
    assert!(exceeds(&FairShares::for_processors(8, HOUR), 4, WorkKind::Stranger));
    assert!(!exceeds(&beside_bob(), 3, WorkKind::Stranger));
    assert!(exceeds(&beside_bob(), 4, WorkKind::Stranger));
    assert!(exceeds(&beside_bob(), 4, WorkKind::Frames));
    let alone = FairShares::for_processors(8, HOUR);
    // `exceeds` charges the share `EVE`, which holds the frames of this account.
    Meter::of_account(&alone, RecordId(EVE.0.map(|byte| byte ^ 0x55))).measure(|| ());
    assert!(!exceeds(&alone, 7, WorkKind::Frames), "frames do not give way to their own account");
}

#[tokio::test]
async fn only_the_account_in_debt_pauses() {
    let shares = contended();
    assert!(exceeds(&shares, 8, WorkKind::Poll));
    let (eve, bob) = (Meter::of_account(&shares, EVE), Meter::of_account(&shares, BOB));
    assert!(eve.clone().run(pause()).now_or_never().is_none());
    assert!(eve.measure(|| inherit(pause())).now_or_never().is_none());
    assert!(bob.run(pause()).now_or_never().is_some());
    assert!(pause().now_or_never().is_some(), "the cluster's own work never pauses");
    eve.run(pause_within(Some(Instant::now()))).await;
}

#[test]
fn polls_are_charged_even_before_the_account_is_known() {
    let shares = FairShares::for_processors(1, HOUR);
    let meter = Meter::new(&shares);
    meter.0.uncharged_nanos.store(HOUR / 2, Relaxed);
    assert!(!meter.is_in_debt());
    assert_eq!(meter.measure(|| admit(EVE)), Ok(()));
    assert!(meter.is_in_debt());
}

#[tokio::test]
async fn a_stranger_who_hangs_up_delays_the_next_one_from_that_network() {
    let shares = FairShares::for_processors(1, HOUR);
    let cancelled = Meter::of_network(&shares, EVE);
    cancelled.0.uncharged_nanos.store(HOUR / 2, Relaxed);
    drop(cancelled);
    let next = |network| Meter::of_network(&shares, network).run(pause_as_stranger());
    assert!(next(EVE).now_or_never().is_none());
    assert!(next(BOB).now_or_never().is_some());
}

#[tokio::test]
async fn settling_in_full_leaves_no_debt() {
    let shares = FairShares::for_processors(1, HOUR);
    let meter = ConnectionMeter::of_network(&shares, EVE, StrangerWork::Serving);
    assert!(exceeds(&shares, 2, WorkKind::Stranger) && meter.is_in_debt());
    meter.settle().await;
    assert!(shares.debt(&shares.of(EVE)) < limits::ACCOUNT_PAUSE_MAX / 2);
    assert!(!shares.is_contended(), "a stranger slows down no account");
}

#[test]
fn many_networks_together_are_limited_too() {
    let shares = FairShares::for_processors(8, HOUR);
    let of = |host, work| ConnectionMeter::of_network(&shares, RecordId([host; 16]), work);
    let flood = |host| (0..800).for_each(|_| of(host, StrangerWork::Serving).charge(TURN));
    flood(1);
    assert!(of(1, StrangerWork::Serving).is_in_debt());
    assert!(!of(1, StrangerWork::Opening).is_in_debt(), "a user in that network can sign in");
    assert!(!of(0, StrangerWork::Serving).is_in_debt(), "one network delays no other");
    (2..20).for_each(flood);
    assert!(of(0, StrangerWork::Serving).is_in_debt());
    assert!(!of(0, StrangerWork::Opening).is_in_debt());
}

#[test]
fn a_connection_does_not_pay_for_the_requests_that_it_polls() {
    let shares = FairShares::for_processors(1, HOUR);
    let connection = ConnectionMeter::of_network(&shares, EVE, StrangerWork::Serving);
    let work = || {
        let began = std::time::Instant::now();
        while began.elapsed() < 2 * limits::ACCOUNT_BURST {
            std::thread::yield_now();
        }
    };
    connection.measure(|| Meter::of_account(&shares, BOB).measure(work));
    assert!(!connection.is_in_debt());
    connection.measure(work);
    assert!(connection.is_in_debt());
}

#[test]
fn requests_in_flight_are_limited_for_each_account() {
    let shares = FairShares::default();
    let request = |account| {
        let meter = Meter::new(&shares);
        meter.measure(|| admit(account)).map(|()| meter)
    };
    let mut open: Vec<_> = (0..limits::ACCOUNT_REQUESTS_MAX).flat_map(|_| request(EVE)).collect();
    assert_eq!(request(EVE).err(), Some(TooManyRequests));
    assert!(request(BOB).is_ok());
    open.pop();
    assert!(request(EVE).is_ok());
}

#[tokio::test]
async fn abandoned_work_keeps_only_its_own_accounts_threads() {
    let shares = FairShares::for_processors(1, 0);
    let mut ends = Vec::new();
    for _ in 0..limits::ACCOUNT_THREADS_MIN {
        let (end, ended) = mpsc::channel::<()>();
        let work = Meter::of_account(&shares, EVE).run(run_blocking(move || ended.recv()));
        assert!(work.now_or_never().is_none());
        ends.push(end);
    }
    assert_eq!(shares.of(EVE).threads.available_permits(), 0);
    Meter::of_account(&shares, BOB).run(run_blocking(|| ())).await.expect("no panic");
    drop(ends);
    Meter::of_account(&shares, EVE).run(run_blocking(|| ())).await.expect("no panic");
}

#[tokio::test]
async fn a_request_that_reads_much_must_let_others_run() {
    let (shares, half) = (contended(), limits::POLL_READS_MAX / 2 + 1);
    let meter = || Meter::of_account(&shares, EVE);
    let read_twice = || count_reads(half).and_then(|()| count_reads(half));
    assert_eq!(meter().run(async { read_twice() }).await, Err(TooManyReads));
    assert_eq!(read_twice(), Ok(()), "the cluster's own work has no limit");
    let with_pause = async {
        count_reads(half)?;
        pause().await;
        count_reads(half)
    };
    assert_eq!(meter().run(with_pause).await, Ok(()));
    let of_admin = async {
        allow_all_reads();
        read_twice()
    };
    assert_eq!(meter().run(of_admin).await, Ok(()));
}

#[tokio::test]
async fn futures_that_are_not_polled_block_no_queue() {
    let shares = contended();
    assert!(exceeds(&shares, 8, WorkKind::Poll));
    let eve = Meter::of_account(&shares, EVE);
    let short_pause = || pause_within(Some(Instant::now())).boxed();
    let work = || run_blocking(|| ()).map(Result::unwrap).boxed();
    let stalled = std::iter::repeat_with(work).take(8).chain([short_pause()]);
    let mut stalled: Vec<_> = stalled.map(|future| Box::pin(eve.clone().run(future))).collect();
    assert!(stalled.iter_mut().all(|future| future.now_or_never().is_none()));
    for later in [short_pause(), work()] {
        let ended = tokio::time::timeout(Duration::from_secs(30), eve.clone().run(later)).await;
        ended.expect("the queue moves");
    }
}

#[global_allocator]
static ALLOCATOR: skep_heap::Allocator = skep_heap::Allocator;

/// A request that has allocated memory and now waits.
struct Waiting {
    meter: Meter,
    _block: Vec<u8>,
}

impl Waiting {
    fn new(shares: &FairShares, account: Option<RecordId>, kib: usize) -> Self {
        let meter = Meter::of_network(shares, RecordId::default());
        if let Some(account) = account {
            meter.measure(|| admit(account)).expect("the account has room");
        }
        Self { _block: meter.measure(|| vec![0; kib << 10]), meter }
    }

    fn is_ended(&self) -> bool {
        self.meter.run_while_it_fits(std::future::pending::<()>()).now_or_never().is_some()
    }
}

fn with_memory(mib: usize) -> FairShares {
    let shares = FairShares::default();
    shares.limit_memory(mib << 20);
    shares
}

#[test]
fn the_account_that_holds_the_most_loses_its_largest_requests() {
    let shares = with_memory(20);
    let of_eve = [3, 5, 4, 2, 2].map(|mib| Waiting::new(&shares, Some(EVE), mib << 10));
    assert!(!of_eve.iter().any(Waiting::is_ended));
    let of_bob = Waiting::new(&shares, Some(BOB), 10 << 10);
    assert_eq!(of_eve.each_ref().map(Waiting::is_ended), [false, true, true, false, false]);
    assert!(!of_bob.is_ended(), "the largest request is not that of the largest account");
}

#[test]
fn strangers_count_together_and_ordinary_requests_not_at_all() {
    let shares = with_memory(4);
    let ordinary: Vec<_> = (0..200).map(|_| Waiting::new(&shares, None, 60)).collect();
    let of_bob = Waiting::new(&shares, Some(BOB), 1_532);
    let greedy: Vec<_> = (0..100).map(|_| Waiting::new(&shares, None, 232)).collect();
    assert!(!of_bob.is_ended() && !ordinary.iter().any(Waiting::is_ended));
    let left = greedy.iter().filter(|it| !it.is_ended()).count();
    assert!((18..=21).contains(&left), "{left} are left");
}

#[test]
fn a_response_that_nobody_polls_loses_its_connection() {
    let (shares, closer) = (with_memory(4), CancellationToken::new());
    let Waiting { meter, _block } = Waiting::new(&shares, Some(EVE), 2 << 10);
    let streaming = meter.for_response(&closer);
    drop(meter);
    let _more = streaming.measure(|| vec![0_u8; 1 << 20]);
    assert!(!closer.is_cancelled());
    let _of_bob = Waiting::new(&shares, Some(BOB), 2 << 10);
    assert!(closer.is_cancelled());
}

#[tokio::test]
async fn a_waiting_request_is_woken_when_the_result_of_its_blocking_work_does_not_fit() {
    let request = Waiting::new(&with_memory(4), Some(EVE), 0);
    let work = async {
        let _held = run_blocking(|| vec![0_u8; 5 << 20]).await;
        std::future::pending::<()>().await;
    };
    let ended =
        tokio::time::timeout(Duration::from_secs(60), request.meter.run_while_it_fits(work));
    assert_eq!(ended.await, Ok(Err(OutOfMemory)));
}

#[test]
fn accounts_that_fill_the_node_together_pause_but_a_modest_one_does_not() {
    const STEP: u64 = 10_000_000;
    for accounts in [4_u8, 16] {
        let shares = contended();
        let (now, modest) = (shares.now(), shares.of(BOB));
        let busy: Vec<_> = (0..accounts).map(|id| shares.of(RecordId([id; 16]))).collect();
        // For the last three seconds, they have shared all eight processors equally.
        for end in (0..300).rev().map(|steps| now - steps * STEP) {
            for share in &busy {
                let length = 8 * STEP / u64::from(accounts);
                shares.charge_length(share, length, end - STEP..end, WorkKind::Poll);
            }
            shares.charge_length(&modest, STEP / 50, end - STEP..end, WorkKind::Poll);
        }
        assert!(busy.iter().all(|share| !shares.debt(share).is_zero()), "{accounts} accounts");
        assert!(shares.debt(&modest).is_zero());
    }
}
