//! Refuses restores to instants at which a wrong clock dated the changes in the future.
//!
//! Stamps never decrease, so they stay ahead after the clock has been corrected. A restore to such
//! an instant would also undo changes that were made before it.

use skep_metadata::wire::meta::v1::{TimeGapsQuery, answer, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::service::Service;
use crate::service::paths::instant::{check_past, show};

impl Service {
    /// Fails if the datasource's stamps are ahead, unless `at` is from before they jumped or is
    /// itself one of those stamps.
    ///
    /// Public: a stamp reveals nothing about any entry.
    pub(crate) async fn refuse_misdated_instant(
        &self,
        datasource: DatasourceId,
        at: u64,
    ) -> Result<(), Failure> {
        let found =
            self.query_as_cluster(datasource, query::What::TimeGaps(TimeGapsQuery {})).await?;
        let Some(answer::What::TimeGaps(record)) = found.what else { return Ok(()) };
        let now = self.now_micros();
        let is_ahead = |stamp| check_past(stamp, now).is_err();
        let jump = record.gaps.iter().find(|gap| gap.until > now).or_else(|| record.gaps.last());
        match jump {
            Some(jump) if is_ahead(found.stamp) && !is_ahead(at) && at > jump.from => {
                let why = format!(
                    "a wrong clock has dated all changes since {} in the future, so this restore \
                     would undo too much; restore to that time or earlier, or to the date that \
                     the history shows for a change",
                    show(jump.from)
                );
                Err(Failure::new(ErrorCode::Conflict, why))
            }
            _ => Ok(()),
        }
    }
}
