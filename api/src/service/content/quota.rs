//! Early quota checks and usage reports. Quotas are enforced at commit; checking early only avoids
//! reading a body needlessly.
//!
//! Invariants: a place without quotas costs no query. A write that is refused here would also be
//! refused at commit, with two exceptions: space is freed in the meantime, or the quota is a
//! datasource's and the bytes are already stored.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Answer, DatasourceRecord, FolderSums, GroupTotals, Query, QuotaLimit, StatQuery, TotalsQuery,
    answer, query,
};
use skep_placement::ids::{GroupId, PoolId};
use skep_placement::profile::{Code, FailureDomain, Profile};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{BodyError, ByteStream};
use tokio::time::Instant;

use crate::auth::rights::{Action, Authorized, ReadTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;

/// The time for which a report of usage waits for the other parts of a spread datasource.
const OTHER_PARTS_WAIT: Duration = Duration::from_secs(1);
/// The maximum length of a chunk.
const CHUNK_LENGTH_BYTES_MAX: u64 = skep_placement::limits::CHUNK_LENGTH_BYTES_MAX as u64;

/// The amount by which a write would increase usage.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    /// The size of the new version, if known.
    pub(crate) bytes: Option<u64>,
    /// The size of the version that it replaces.
    pub(crate) replaced: u64,
    /// The number of entries that it creates.
    pub(crate) entries: u64,
}

/// The usage of a byte quota.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The bytes that count against the quota.
    pub used: u64,
    /// The bytes that can still be written.
    pub available: u64,
}

/// A datasource that has a quota, with the erasure code that determines its storage overhead.
struct DatasourceQuota {
    record: DatasourceRecord,
    code: Option<Code>,
}

/// The effect of a write on one counter, in bytes or in entries.
#[derive(Clone, Copy)]
struct UsageChange {
    used: u64,
    added: u64,
    freed: u64,
}

impl Service {
    /// Refuses a write that would exceed any of the place's quotas.
    pub(crate) async fn refuse_over_quota<A: Action>(
        &self,
        proof: &mut Authorized<A, Place>,
        growth: Growth,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        self.refuse_over_folder_quota(proof, growth, context).await?;
        if let Some(limited) = self.limited(proof.subject(), growth.bytes)? {
            let totals = self.totals_of(proof, context).await?;
            if let Err(failure) = limited.fits(&totals, growth) {
                return Err(self.refusal_with_bin(proof, failure, context).await?);
            }
        }
        Ok(())
    }

    /// Like [`Service::refuse_over_quota`], but ignores the datasource's quota.
    pub(in crate::service) async fn refuse_over_folder_quota<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        growth: Growth,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        for quota in proof.quotas() {
            let sums = self.sums_of(proof, &quota, context).await?;
            if let Err(failure) = fits(&quota, &sums, growth) {
                return Err(self.refusal_with_bin(proof, failure, context).await?);
            }
        }
        Ok(())
    }

    /// Like [`refusal`], and says how much the recycle bin takes, which most clients do not show.
    async fn refusal_with_bin<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        mut failure: Failure,
        context: &RequestContext,
    ) -> Result<Failure, Failure> {
        let mut bin = proof.subject().root();
        bin.names.push(crate::service::paths::place::RECYCLE_BIN.to_owned());
        let found = self.entries_at(proof.subject(), &[bin], context).await?.pop().flatten();
        if let Some(bin) = found.filter(|it| it.is_bin() && it.size != 0) {
            failure.detail =
                format!("{}; the recycle bin takes {} bytes", failure.detail, bin.size);
        }
        Ok(refusal(proof, failure))
    }

    /// Wraps a body of unknown length so that it fails once its size alone exceeds a quota, so that
    /// it cannot fill the disks. A body that fits into one chunk is not cut off, because the
    /// commit's refusal is more helpful: it reports the usage and the limit.
    pub(in crate::service) fn within_quota<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        growth: Growth,
        body: ByteStream,
    ) -> Result<ByteStream, Failure> {
        let datasource = self.limited(proof.subject(), None)?.map(|of| of.record.quota_bytes);
        let quotas = proof.quotas().into_iter().map(|quota| quota.bytes_max).chain(datasource);
        let Some(least) = quotas.filter(|bytes| *bytes != 0).min() else { return Ok(body) };
        let mut left = least.max(growth.replaced).max(CHUNK_LENGTH_BYTES_MAX);
        Ok(Box::pin(body.map(move |piece| {
            let piece = piece?;
            left = left.checked_sub(piece.len() as u64).ok_or(BodyError::OverQuota)?;
            Ok(piece)
        })))
    }

    /// Returns the usage of the byte quota with the least room left, or `None` if there is no byte
    /// quota.
    ///
    /// # Errors
    /// [`ErrorCode::Unavailable`].
    pub async fn usage(
        &self,
        mut proof: Authorized<ReadTree, Place>,
        context: &RequestContext,
    ) -> Result<Option<Usage>, Failure> {
        if proof.subject().is_top_level() {
            return Ok(None);
        }
        let mut usages = Vec::new();
        for quota in proof.quotas().into_iter().filter(|quota| quota.bytes_max != 0) {
            let sums = self.sums_of(&proof, &quota, context).await?;
            usages.push(Usage {
                used: sums.bytes,
                available: quota.bytes_max.saturating_sub(sums.bytes),
            });
        }
        if let Some(limited) =
            self.limited(proof.subject(), None)?.filter(|limited| limited.record.quota_bytes != 0)
        {
            let totals = self.totals_of_all_parts(&proof, context).await?;
            let left = limited.record.quota_bytes.saturating_sub(totals.stored_bytes);
            usages.push(Usage { used: totals.logical_bytes, available: limited.logical(left) });
        }
        let mut usage = usages.into_iter().min_by_key(|usage| usage.available);
        if let Some(usage) = usage.as_mut().filter(|_| proof.reach().is_some()) {
            // The quota also counts files that the caller may not see.
            let seen = self.stat_if_exists(&mut proof, StatRequest::default(), context).await?;
            usage.used = seen.map_or(0, |entry| entry.size);
        }
        Ok(usage)
    }

    /// Estimates how many bytes of files still fit on the devices of a place's datasource.
    pub(crate) fn free_bytes(
        &self,
        proof: &Authorized<ReadTree, Place>,
    ) -> Result<Option<u64>, Failure> {
        let (view, datasource) = (self.metadata().system_stale(), proof.subject().datasource());
        let Some(record) = view.datasource(datasource)? else { return Ok(None) };
        let overhead = DatasourceQuota { code: code_of(&view, &record, u64::MAX)?, record };
        Ok(self.chunks().room_bytes(datasource).map(|stored| overhead.logical(stored)))
    }

    /// Reads the counters that a quota limits, even if they belong to a folder that the caller may
    /// not see.
    async fn counters(
        &self,
        place: &Place,
        what: query::What,
        context: &RequestContext,
    ) -> Result<Answer, Failure> {
        let question = Query { what: Some(what), reach: None };
        Ok(self.metadata().query(place.group(), question, context.deadline()).await?)
    }

    async fn sums_of<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        quota: &QuotaLimit,
        context: &RequestContext,
    ) -> Result<FolderSums, Failure> {
        let question = StatQuery { path: quota.root.clone(), ..StatQuery::default() };
        let answer = self.counters(proof.subject(), query::What::Stat(question), context).await?;
        match answer.what {
            Some(answer::What::Entry(entry)) => Ok(entry.sums.unwrap_or_default().for_quota()),
            // A folder that does not exist yet uses nothing.
            _ => Ok(FolderSums::default()),
        }
    }

    async fn totals_of<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<GroupTotals, Failure> {
        match self
            .counters(proof.subject(), query::What::Totals(TotalsQuery {}), context)
            .await?
            .what
        {
            Some(answer::What::Totals(totals)) => Ok(totals),
            _ => Err(Failure::new(
                ErrorCode::Internal,
                format!(
                    "{}: the metadata query returned an unexpected type of answer",
                    proof.subject().path()
                ),
            )),
        }
    }

    /// Adds up the bytes of a datasource. A report leaves out other parts that do not answer.
    async fn totals_of_all_parts(
        &self,
        proof: &Authorized<ReadTree, Place>,
        context: &RequestContext,
    ) -> Result<GroupTotals, Failure> {
        let (mut all, own) = (self.totals_of(proof, context).await?, proof.subject().datasource());
        let deadline = context.deadline().min(Instant::now() + OTHER_PARTS_WAIT);
        let mut asked = Vec::new();
        for part in self.metadata().system_stale().parts_of(own)? {
            if part.id != own.0 {
                let question =
                    Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
                asked.push(self.metadata().query(GroupId(part.id), question, deadline));
            }
        }
        for found in join_all(asked).await.into_iter().flatten() {
            if let Some(answer::What::Totals(totals)) = found.what {
                all.stored_bytes += totals.stored_bytes;
                all.logical_bytes += totals.logical_bytes;
            }
        }
        Ok(all)
    }

    /// Returns the place's datasource if it has a quota. A stale view suffices, because the
    /// datasource's group enforces the quota.
    fn limited(
        &self,
        place: &Place,
        bytes: Option<u64>,
    ) -> Result<Option<DatasourceQuota>, Failure> {
        let view = self.metadata().system_stale();
        let record = view
            .shared_datasource(place.datasource())?
            .filter(|record| record.quota_bytes != 0 || record.quota_entries != 0);
        let Some(record) = record else { return Ok(None) };
        let code = code_of(&view, &record, bytes.unwrap_or(u64::MAX))?;
        let quota_bytes = place.raised_quota(record.quota_bytes);
        let record = DatasourceRecord { quota_bytes, ..record.as_ref().clone() };
        Ok(Some(DatasourceQuota { record, code }))
    }
}

/// Names the place in a refusal, and leaves out the figures if the caller sees only some files.
fn refusal<A: Action>(proof: &Authorized<A, Place>, mut failure: Failure) -> Failure {
    if proof.reach().is_some() {
        "the quota is used up".clone_into(&mut failure.detail);
    }
    failure.at(&proof.subject().path().to_string())
}

/// Returns the erasure code used for the chunks of a file of this size.
fn code_of(
    view: &SystemView,
    record: &DatasourceRecord,
    bytes: u64,
) -> Result<Option<Code>, Failure> {
    let profile = view.pool(PoolId(record.pool))?.and_then(|pool| pool.profile);
    let code = profile.and_then(|profile| profile.code).and_then(|code| {
        let (data, parity) = (u8::try_from(code.data).ok()?, u8::try_from(code.parity).ok()?);
        Code::new(data, parity).ok()
    });
    let domain = FailureDomain::default();
    Ok(code
        .map(|code| Code::for_chunk(Profile { code, domain }, bytes.min(CHUNK_LENGTH_BYTES_MAX))))
}

impl DatasourceQuota {
    /// Converts logical bytes to stored bytes.
    fn stored(&self, bytes: u64) -> u64 {
        self.code
            .map_or(bytes, |code| scaled(bytes, u64::from(code.total()), u64::from(code.data())))
    }

    /// Converts stored bytes to logical bytes.
    fn logical(&self, stored: u64) -> u64 {
        self.code
            .map_or(stored, |code| scaled(stored, u64::from(code.data()), u64::from(code.total())))
    }

    /// Checks the datasource's quotas. A replaced version frees nothing, because the versioning
    /// policy may keep it.
    fn fits(&self, totals: &GroupTotals, growth: Growth) -> Result<(), Failure> {
        let adds = growth.bytes.map_or(0, |bytes| self.stored(bytes));
        check_limit(
            "the datasource",
            "stored bytes",
            UsageChange { used: totals.stored_bytes, added: adds, freed: 0 },
            self.record.quota_bytes,
        )?;
        check_limit(
            "the datasource",
            "entries",
            UsageChange { used: totals.entries, added: growth.entries, freed: 0 },
            self.record.quota_entries,
        )
    }
}

fn scaled(bytes: u64, above: u64, below: u64) -> u64 {
    u64::try_from(u128::from(bytes) * u128::from(above) / u128::from(below.max(1)))
        .unwrap_or(u64::MAX)
}

fn fits(quota: &QuotaLimit, sums: &FolderSums, growth: Growth) -> Result<(), Failure> {
    if let Some(bytes) = growth.bytes {
        check_limit(
            &quota.name,
            "bytes",
            UsageChange { used: sums.bytes, added: bytes, freed: growth.replaced },
            quota.bytes_max,
        )?;
    }
    check_limit(
        &quota.name,
        "entries",
        UsageChange {
            used: sums.files.saturating_add(sums.folders),
            added: growth.entries,
            freed: 0,
        },
        quota.entries_max,
    )
}

/// Refuses a change that increases usage beyond `most`. A limit of 0 means unlimited.
fn check_limit(whose: &str, what: &str, change: UsageChange, most: u64) -> Result<(), Failure> {
    let UsageChange { used, added, freed } = change;
    let would_hold = used.saturating_sub(freed).saturating_add(added);
    if most == 0 || would_hold <= most || would_hold <= used {
        return Ok(());
    }
    let why = format!(
        "the quota is used up ({whose} would hold {would_hold} {what}; its quota is {most}, of \
         which {used} are used); delete something or ask for more"
    );
    Err(Failure::new(ErrorCode::QuotaExceeded, why))
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{DatasourceRecord, FolderSums, GroupTotals, QuotaLimit};
    use skep_placement::profile::Code;

    use super::{DatasourceQuota, Growth, fits};
    use skep_ports::error_code::ErrorCode;

    #[test]
    fn growth_beyond_a_quota_is_refused_but_shrinking_is_allowed() {
        let quota = QuotaLimit {
            bytes_max: 100,
            entries_max: 3,
            name: "the workspace plans".to_owned(),
            ..QuotaLimit::default()
        };
        let sums = FolderSums { bytes: 90, files: 2, folders: 1, ..FolderSums::default() };
        let growth = |bytes, replaced, entries| Growth { bytes: Some(bytes), replaced, entries };
        assert_eq!(fits(&quota, &sums, growth(20, 10, 0)), Ok(()), "exactly full");
        let failure = fits(&quota, &sums, growth(21, 10, 0)).expect_err("refused");
        assert!(
            failure.code == ErrorCode::QuotaExceeded
                && failure.detail.contains("plans would hold 101 bytes"),
            "{failure}"
        );
        assert!(
            fits(&quota, &sums, growth(1, 0, 1)).expect_err("refused").detail.contains("4 entries")
        );
        let over = FolderSums { bytes: 500, ..sums };
        assert_eq!(
            fits(&quota, &over, growth(5, 6, 0)),
            Ok(()),
            "usage above the quota may shrink"
        );
        assert_eq!(
            fits(&quota, &sums, Growth::default()),
            Ok(()),
            "an unknown size is not refused"
        );
        assert_eq!(fits(&QuotaLimit::default(), &over, growth(9_000, 0, 9)), Ok(()), "no limit");
    }

    #[test]
    fn a_datasource_counts_what_is_stored() {
        let record = DatasourceRecord { quota_bytes: 1_000, ..DatasourceRecord::default() };
        let limited = DatasourceQuota { record, code: Code::new(2, 1).ok() };
        let totals = GroupTotals { stored_bytes: 400, ..GroupTotals::default() };
        let growth = |bytes| Growth { bytes: Some(bytes), replaced: 10_000, entries: 1 };
        assert_eq!(limited.fits(&totals, growth(400)), Ok(()));
        assert_eq!(
            limited.fits(&totals, growth(401)).expect_err("refused").code,
            ErrorCode::QuotaExceeded
        );
        assert_eq!(limited.logical(600), 400);
    }
}
