//! Tells an administrator which settings each bucket has.
//!
//! Invariant: a group that does not answer leaves only the rules of its own buckets unknown.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use serde::Serialize;
use skep_metadata::wire::meta::v1::{Query, WorkspaceRecord, answer, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use tokio::time::Instant;
use utoipa::ToSchema;

use super::{buckets, public};
use crate::app::Caller;

const GROUP_WAIT: Duration = Duration::from_secs(2);
const QUERIES_PER_GROUP: usize = 16;

/// A workspace that was created as a bucket.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBucket)]
pub(crate) struct BucketSummary {
    name: String,
    /// True if a policy is in effect that lets anybody read or list some of its keys.
    is_public: bool,
    /// Absent if the bucket's part of the datasource does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    rules: Option<BucketRulesSummary>,
}

/// The kinds of rule that a bucket has.
#[derive(Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepBucketRules)]
pub(crate) struct BucketRulesSummary {
    is_versioned: bool,
    /// True if a lifecycle rule is enabled.
    is_expiring: bool,
    /// True if object lock is enabled.
    is_locked: bool,
}

/// Lists all buckets by name, also those in which the administrator has no right.
pub(crate) async fn of_all(caller: &Caller) -> Result<Vec<BucketSummary>, Failure> {
    let _proof = caller.administer()?;
    let mut by_part = BTreeMap::<_, Vec<_>>::new();
    for bucket in caller.view().admin_workspaces()?.into_iter().filter(buckets::is_bucket) {
        by_part.entry(bucket.roots.first().map(|root| root.datasource)).or_default().push(bucket);
    }
    let deadline = Instant::now() + GROUP_WAIT;
    let parts = by_part.into_values().map(|buckets| {
        let summaries = stream::iter(buckets).map(move |bucket| summary(caller, bucket, deadline));
        summaries.buffer_unordered(QUERIES_PER_GROUP).collect::<Vec<_>>()
    });
    let mut all = join_all(parts).await.into_iter().flatten().collect::<Result<Vec<_>, _>>()?;
    all.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(all)
}

async fn summary(
    caller: &Caller,
    bucket: WorkspaceRecord,
    deadline: Instant,
) -> Result<BucketSummary, Failure> {
    let rules = match bucket.roots.first() {
        Some(root) => {
            rules_of(caller, DatasourceId(root.datasource), root.entry.clone(), deadline).await
        }
        None => Some(BucketRulesSummary::default()),
    };
    Ok(BucketSummary { is_public: public::is_open(caller, &bucket)?, name: bucket.slug, rules })
}

async fn rules_of(
    caller: &Caller,
    part: DatasourceId,
    root: Bytes,
    deadline: Instant,
) -> Option<BucketRulesSummary> {
    let query = Query { what: Some(query::What::RootRules(root)), reach: None };
    let found = caller.service().metadata().query(part.into(), query, deadline).await.ok()?;
    let answer::What::RootRules(rules) = found.what? else { return None };
    Some(BucketRulesSummary {
        is_versioned: rules.versioned,
        is_expiring: rules.expiry.iter().flat_map(|it| &it.rules).any(|rule| rule.is_enabled),
        is_locked: rules.lock.is_some(),
    })
}
