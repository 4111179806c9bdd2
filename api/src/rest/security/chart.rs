//! `/a/log/audit/chartdata`: counts audit lines by hour, day, week, month or year, in UTC.

use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{AuditClause, AuditField, AuditTerm};
use time::{Duration, OffsetDateTime};
use utoipa::ToSchema;

use super::{auditor, bad};
use crate::auth::duties::oversee;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::service::audit::syntax;

/// Each unit, the number of its buckets in a chart, and the most hours that one bucket can have.
const UNITS: [(&str, usize, i64); 5] =
    [("H", 24, 1), ("D", 30, 24), ("W", 13, 7 * 24), ("M", 12, 31 * 24), ("Y", 10, 366 * 24)];

/// A request for the numbers of a chart.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
#[schema(as = logTimeRangeRequest)]
pub(crate) struct ChartRequest {
    /// The event to count. Without one, all are counted.
    msg_id: String,
    /// Further filters, as in a search.
    query: String,
    /// The length of a bucket: `H`, `D`, `W`, `M` or `Y`.
    time_range_type: String,
    /// A time in the last bucket, in Unix seconds. The default is now.
    ref_time: u32,
}

/// The buckets of a chart, oldest first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restTimeRangeResultCollection)]
pub(crate) struct Chart {
    results: Vec<ChartBucket>,
    links: Vec<ChartLink>,
    /// False if there were too many lines, so that the older counts are too low.
    complete: bool,
}

/// The number of lines from `Start` until just before `End`.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ChartBucket {
    name: String,
    start: u64,
    end: u64,
    count: u64,
    /// The percentage of the bucket that has already passed.
    relevance: u64,
}

/// The `RefTime` of the previous or the next chart.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ChartLink {
    rel: &'static str,
    ref_time: u64,
    count: usize,
}

/// Counts audit lines for a chart.
#[utoipa::path(
    post,
    path = "/a/log/audit/chartdata",
    tag = "audit",
    request_body = ChartRequest,
    responses((status = 200, body = Chart), (status = 400, body = RestError))
)]
pub(crate) async fn chart_audit(request: RestRequest) -> RestResult {
    let caller = auditor(&request).await?;
    let asked: ChartRequest = request.json()?;
    let now = seconds(caller.facts().now_micros);
    let time = if asked.ref_time == 0 { now } else { u64::from(asked.ref_time) };
    let mut results = buckets(&asked.time_range_type, time)
        .ok_or_else(|| bad("TimeRangeType must be H, D, W, M or Y, and RefTime after 1980"))?;
    let count = results.len();
    let (start, end) = (results[0].start, results[count - 1].end);
    let mut search = syntax::parse(&asked.query)?;
    syntax::narrow(&mut search, start..end);
    search.bucket_starts = results.iter().map(|bucket| bucket.start * 1_000_000).collect();
    if !asked.msg_id.is_empty() {
        let id: u32 = asked.msg_id.parse().map_err(|_other| bad("MsgId: it must be a number"))?;
        let term = AuditTerm { field: AuditField::MessageId.into(), value: id.to_string() };
        search.clauses.push(AuditClause { terms: vec![term], negated: false });
    }
    let found = caller.service().count_audit(oversee(&caller)?, &search, caller.context()).await?;
    for (bucket, count) in results.iter_mut().zip(found.counts) {
        let passed = now.clamp(bucket.start, bucket.end) - bucket.start;
        (bucket.count, bucket.relevance) = (count, passed * 100 / (bucket.end - bucket.start));
    }
    let mut links = vec![ChartLink { rel: "PREV", ref_time: start.saturating_sub(1), count }];
    if end <= now {
        // Start from the middle of a bucket, because months and years vary in length.
        let middle = results[count - 1].start.midpoint(end);
        links.push(ChartLink { rel: "NEXT", ref_time: middle + (end - start), count });
    }
    Ok(answer(Chart { results, links, complete: found.is_complete }))
}

/// Returns the empty buckets of the chart that ends with `time`.
fn buckets(unit: &str, time: u64) -> Option<Vec<ChartBucket>> {
    let (_, count, hours_max) = UNITS.into_iter().find(|(name, ..)| *name == unit)?;
    let time = OffsetDateTime::from_unix_timestamp(i64::try_from(time).ok()?).ok()?;
    let mut end =
        bucket_start(unit, bucket_start(unit, time)?.checked_add(Duration::hours(hours_max))?)?;
    let mut buckets = Vec::with_capacity(count);
    for _bucket in 0..count {
        let start = bucket_start(unit, end - Duration::SECOND)?;
        let hour = if unit == "H" { format!(" {:02}:00", start.hour()) } else { String::new() };
        buckets.push(ChartBucket {
            name: format!("{}{hour}", start.date()),
            start: u64::try_from(start.unix_timestamp()).ok()?,
            end: u64::try_from(end.unix_timestamp()).ok()?,
            count: 0,
            relevance: 0,
        });
        end = start;
    }
    buckets.reverse();
    Some(buckets)
}

fn bucket_start(unit: &str, time: OffsetDateTime) -> Option<OffsetDateTime> {
    let days_before = match unit {
        "W" => i64::from(time.weekday().number_days_from_monday()),
        "M" => i64::from(time.day()) - 1,
        "Y" => i64::from(time.ordinal()) - 1,
        _ => 0,
    };
    let hour = if unit == "H" { time.hour() } else { 0 };
    Some((time.date() - Duration::days(days_before)).with_hms(hour, 0, 0).ok()?.assume_utc())
}
