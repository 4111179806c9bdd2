//! `/a/skep/share/report`: all shares of the cluster, for administrators and auditors.

use axum::body::Body;
use axum::response::IntoResponse;
use http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use serde::{Deserialize, Serialize};
use skep_metadata::state::rights::bits;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::{bad, scope_named};
use crate::app::Caller;
use crate::auth::duties::oversee;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::service::people::identity::{by_login, record_id};
use crate::service::sharing::report::{self, ShareFilter, ShareKind, ShareRow};

/// The conditions that a share must all meet.
#[derive(Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = skepShareReportRequest)]
struct ShareReportRequest {
    /// ANY, CELLS, or LINKS, which include public buckets.
    share_type: String,
    /// The login of the owner.
    owner: String,
    /// Selects the links without a password.
    no_password: bool,
    /// Selects the shares without an end.
    no_end: bool,
    /// Selects the cells with external members.
    with_externals: bool,
    /// The `Cursor` of an earlier answer. An export takes none.
    cursor: String,
    /// The maximum number of shares, up to 200. An export takes none.
    limit: usize,
}

/// Shares, newest first.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepShareReport)]
struct ShareReport {
    shares: Vec<ShareRowMessage>,
    /// The position of older shares. It is absent at the end; a short page is not the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
}

/// A kind of share.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = skepShareKind)]
enum ShareKindName {
    Link,
    Cell,
    Bucket,
}

/// A link, a cell or a public bucket. Times are in seconds since the Unix epoch.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepShareRow)]
struct ShareRowMessage {
    uuid: String,
    kind: ShareKindName,
    label: String,
    /// The login of the owner, or empty if that account is gone.
    owner: String,
    owner_name: String,
    /// The paths of the items, as the owner writes them.
    paths: Vec<String>,
    /// The rights of the visitors, or those that any member has.
    rights: Vec<&'static str>,
    has_password: bool,
    /// The logins of a cell's people, and the quoted names of its groups and teams.
    members: Vec<String>,
    /// The logins of its external users, also of those in its groups and teams.
    external_members: Vec<String>,
    created_at: u64,
    /// The end, or 0 if there is none.
    ends_at: u64,
    /// True if the end has passed, or all items were deleted.
    ended: bool,
}

/// Lists everybody's shares, without the addresses of links. For administrators and auditors.
#[utoipa::path(
    post, path = "/a/skep/share/report", tag = "sharing", request_body = ShareReportRequest,
    responses((status = 200, body = ShareReport), (status = "4XX", body = RestError))
)]
pub(crate) async fn report_shares(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (sent, filter) = parsed(&caller, &request)?;
    let count = match sent.limit {
        0 => limits::SHARES_LISTED,
        limit => limit.min(limits::SHARES_LISTED),
    };
    let (rows, cursor) = report::page(&caller, filter, sent.cursor.parse()?, count).await?;
    let shares = rows.into_iter().map(message_of).collect();
    Ok(answer(ShareReport { shares, cursor: cursor.map(|cursor| cursor.to_string()) }))
}

/// Exports all shares that pass the filters as a CSV file. The export is audited.
#[utoipa::path(
    post, path = "/a/skep/share/report/export", tag = "sharing", request_body = ShareReportRequest,
    responses(
        (status = 200, description = "the file", content((String = "text/csv"))),
        (status = "4XX", body = RestError)
    )
)]
pub(crate) async fn export_shares(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (sent, filter) = parsed(&caller, &request)?;
    if !sent.cursor.is_empty() || sent.limit != 0 {
        return Err(bad("Cursor and Limit: an export has all shares that pass the filters").into());
    }
    let headers = [
        (CONTENT_TYPE, "text/csv; charset=utf-8"),
        (CONTENT_DISPOSITION, "attachment; filename=\"shares.csv\""),
        (CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, Body::from_stream(report::export(caller, filter).await?)).into_response())
}

fn parsed(
    caller: &Caller,
    request: &RestRequest,
) -> Result<(ShareReportRequest, ShareFilter), Failure> {
    // This comes first, so that nobody else learns whether the owner exists.
    let _may_oversee = oversee(caller)?;
    let sent: ShareReportRequest = request.json()?;
    let owner = Some(sent.owner.as_str()).filter(|login| !login.is_empty());
    let owner = owner.map(|login| by_login(caller.view(), login)).transpose()?;
    let filter = ShareFilter {
        scope: scope_named(&sent.share_type)?,
        owner: owner.map(|user| record_id(&user.id)),
        without_password: sent.no_password,
        without_end: sent.no_end,
        with_externals: sent.with_externals,
    };
    Ok((sent, filter))
}

fn message_of(row: ShareRow) -> ShareRowMessage {
    ShareRowMessage {
        uuid: row.id.to_string(),
        kind: match row.kind {
            ShareKind::Link => ShareKindName::Link,
            ShareKind::Cell => ShareKindName::Cell,
            ShareKind::Bucket => ShareKindName::Bucket,
        },
        label: row.label,
        owner: row.owner,
        owner_name: row.owner_name,
        paths: row.paths,
        rights: bits::names(row.rights),
        has_password: row.has_password,
        members: row.members,
        external_members: row.externals,
        created_at: seconds(row.created_at),
        ends_at: seconds(row.ends_at),
        ended: row.has_ended,
    }
}
