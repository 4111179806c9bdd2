//! Copies the older versions of a file that moves to another datasource, several at a time.
//!
//! They are read regardless of the user's rights, because the move would otherwise destroy those
//! that a rule hides from its user.

use std::collections::BTreeSet;

use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::wire::meta::v1::{
    Attachments, CarriedVersion, ContentQuery, Entry, EntryPath, VersionPage, VersionRecord,
    VersionsQuery, answer, query,
};
use skep_ports::error_code::Failure;

use super::content::is_committed;
use super::{FILES_AT_ONCE, StagedCopy};
use crate::limits;
use crate::service::jobs::transfer::duplicates::by_id;
use crate::service::jobs::unrestricted::Unrestricted;

/// The maximum number of one file's versions that are copied concurrently.
const VERSIONS_AT_ONCE: usize = limits::JOB_COMMANDS / FILES_AT_ONCE;
/// Their maximum total size, unless there is only one. Small ones mostly wait for their commits.
const BYTES_AT_ONCE: u64 = 8 << 20;

impl StagedCopy<'_> {
    /// Adds the versions that the staged file lacks.
    pub(super) async fn copy_older_versions(
        &self,
        names: &[String],
        file: &Entry,
    ) -> Result<(), Failure> {
        let Attachments { places, stays, .. } = self.source_side().past_of(&file.entry).await?;
        let carried = &CarriedVersion { record: None, is_older: true, places, stays };
        let mut before = file.version_number;
        loop {
            let staged = versions(self.target_side(), self.built_path(names), before).await?;
            // An earlier owner of the job has begun to catch up with a later state of this path.
            if staged.entry.is_none_or(|it| it.entry != self.id_for(names, file).as_slice()) {
                return Ok(());
            }
            let staged: BTreeSet<u64> = staged.versions.iter().map(|it| it.number).collect();
            let page = versions(self.source_side(), by_id(&file.entry), before).await?;
            before = page.versions.last().map_or(before, |oldest| oldest.number);
            let mut copies: Vec<BoxFuture<'_, Result<(), Failure>>> = Vec::new();
            let mut largest = 1;
            for version in page.versions.iter().filter(|it| !staged.contains(&it.number)) {
                largest = version.size.max(largest);
                copies.push(Box::pin(async move {
                    let mut tries = 0;
                    loop {
                        let copied = self.copy_older(names, file, version, carried).await;
                        if is_committed(copied, &mut tries).await? {
                            return Ok(());
                        }
                    }
                }));
            }
            let fitting = usize::try_from(BYTES_AT_ONCE / largest).unwrap_or(usize::MAX);
            let at_once = fitting.clamp(1, VERSIONS_AT_ONCE);
            stream::iter(copies).buffer_unordered(at_once).try_collect::<()>().await?;
            if !page.more {
                return Ok(());
            }
        }
    }

    async fn copy_older(
        &self,
        names: &[String],
        file: &Entry,
        version: &VersionRecord,
        carried: &CarriedVersion,
    ) -> Result<(), Failure> {
        let question = query::What::Content(ContentQuery {
            path: Some(by_id(&file.entry)),
            version: version.version.clone(),
            chunks_max: limits::CHUNKS_PER_PAGE,
            ..ContentQuery::default()
        });
        // The version may just have been pruned or deleted.
        let Some(answer::What::Content(mut opened)) = self.source_side().ask(question).await?
        else {
            return Ok(());
        };
        let place = opened.version.as_mut().and_then(|it| it.ended_in.as_mut());
        if let Some(place) = place.filter(|place| place.datasource == 0) {
            place.datasource = self.source_side().datasource.0;
        }
        self.running.work().add(version.size);
        self.copy_version(names, file, opened, Some(carried.clone())).await
    }
}

/// Returns a page of the versions below the number `before`. It is empty if the file is gone.
async fn versions(
    side: Unrestricted<'_>,
    file: EntryPath,
    before: u64,
) -> Result<VersionPage, Failure> {
    let question = VersionsQuery {
        path: Some(file),
        before,
        limit: limits::PAGE_ENTRIES,
        ..Default::default()
    };
    Ok(match side.ask(query::What::Versions(question)).await? {
        Some(answer::What::Versions(page)) => page,
        _ => VersionPage::default(),
    })
}
