//! The answer to a hand-over and to its preview.

use std::collections::BTreeSet;

use axum::response::Response;
use serde::Serialize;
use utoipa::ToSchema;

use crate::exchange::wire::answer;
use crate::rest::messages::DoneResponse;
use crate::service::people::identity::record_id;
use crate::service::sharing::hand_over::fates::{Ending, Judged};
use crate::service::sharing::hand_over::restrictions::HeirRestrictions;

/// The result of a hand-over.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepHandOverResponse)]
pub(crate) struct HandOverResponse {
    #[serde(flatten)]
    done: DoneResponse,
    /// The shares that go on working for the heir.
    kept: Vec<ReportedShare>,
    /// The shares that do not work afterwards.
    ended: Vec<ReportedShare>,
    /// In a preview, the logins of those whose desktops should finish syncing first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    synced_by: Vec<String>,
    /// In a preview, the names of the security policies that bind the heir, but not the user. They
    /// will bind the members of the kept shares too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    heir_policies: Vec<String>,
    /// In a preview, the labels of the kept shares in which the heir's grants or denials may leave
    /// the members fewer rights.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(required = false)]
    narrowed: Vec<String>,
}

/// The shares that a hand-over concerns.
#[derive(Default)]
pub(crate) struct SharesReport {
    /// The shares that go on working for the heir.
    pub(crate) kept: Vec<ReportedShare>,
    /// The shares that do not work afterwards.
    pub(crate) ended: Vec<ReportedShare>,
}

/// A cell or link in a hand-over.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepReportedShare)]
pub(crate) struct ReportedShare {
    uuid: String,
    kind: ShareKind,
    label: String,
    /// The login of its owner before the hand-over.
    owner: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<Ending>,
    /// The reason in English.
    #[serde(skip_serializing_if = "Option::is_none")]
    why: Option<String>,
}

#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = skepReportedShareKind)]
enum ShareKind {
    Cell,
    Link,
}

impl SharesReport {
    pub(crate) fn of(shares: &[Judged]) -> Self {
        let (kept, ended) = shares.iter().map(reported).partition(|it| it.reason.is_none());
        Self { kept, ended }
    }
}

pub(crate) fn answer_with(message: &str, shares: &[Judged]) -> Response {
    answer(response_of(message, shares))
}

pub(crate) fn answer_preview(
    shares: &[Judged],
    synced_by: BTreeSet<String>,
    restrictions: HeirRestrictions,
) -> Response {
    let response = response_of("the hand-over is possible; nothing was changed", shares);
    answer(HandOverResponse {
        synced_by: synced_by.into_iter().collect(),
        heir_policies: restrictions.policies,
        narrowed: restrictions.narrowed,
        ..response
    })
}

fn response_of(message: &str, shares: &[Judged]) -> HandOverResponse {
    let SharesReport { kept, ended } = SharesReport::of(shares);
    let done = DoneResponse { success: true, message: message.to_owned() };
    HandOverResponse {
        done,
        kept,
        ended,
        synced_by: Vec::new(),
        heir_policies: Vec::new(),
        narrowed: Vec::new(),
    }
}

fn reported(Judged { share, owner, fate }: &Judged) -> ReportedShare {
    let reason = fate.ending();
    ReportedShare {
        uuid: record_id(&share.id).to_string(),
        kind: if share.link.is_some() { ShareKind::Link } else { ShareKind::Cell },
        label: share.label.clone(),
        owner: owner.clone(),
        reason,
        why: reason.as_ref().map(Ending::to_string),
    }
}
