//! `/a/log/audit` and `/a/skep/audit`: searches, exports and the settings of the audit log.

use std::collections::BTreeMap;

use axum::body::Body;
use axum::response::IntoResponse;
use http::header::{CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_TYPE};
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{AuditReads, AuditSearch, AuditSettings};
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::log_message::LogMessage;
use super::{administrator, auditor, bad};
use crate::app::Caller;
use crate::auth::duties::oversee;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::limits;
use crate::service::audit::{archive, export, names, syntax};

const XLSX_TYPE: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";
const READS: [(&str, AuditReads); 3] =
    [("none", AuditReads::None), ("downloads", AuditReads::Downloads), ("all", AuditReads::All)];

/// A search of the audit log.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(default, rename_all = "PascalCase", deny_unknown_fields)]
#[schema(as = logListLogRequest)]
pub(crate) struct ListLogRequest {
    /// The filters, such as `+UserName:"bob" +Ts:>1700000000 -Outcome:done`.
    query: String,
    /// The number of pages to skip. `Cursor` is cheaper, and is not shifted by new lines.
    page: usize,
    size: usize,
    /// `CSV` or `XLSX`, for an export.
    format: String,
    /// The `Cursor` of an earlier answer, to get older lines.
    cursor: String,
    /// The `Live` of an earlier answer, to get the lines that were written since.
    after: String,
}

/// Audit lines, newest first.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restLogMessageCollection)]
pub(crate) struct LogCollection {
    logs: Vec<LogMessage>,
    /// The position of older lines. It is absent at the end; a short page is not the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    cursor: Option<String>,
    /// The position of newer lines.
    live: String,
    /// The present names of the people, teams, workspaces and shares in these lines, by id.
    names: BTreeMap<String, String>,
}

/// The number of lines that match a query.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct LogCount {
    count: u64,
    /// False if there were too many lines to look at them all.
    complete: bool,
}

/// The settings of the audit log.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct AuditSettingsMessage {
    /// The retention, from 30 to 3650 days.
    days: u32,
    /// The reads that get a line: `none`, `downloads` or `all`.
    reads: String,
}

/// Searches the audit log.
#[utoipa::path(
    post,
    path = "/a/log/audit",
    tag = "audit",
    request_body = ListLogRequest,
    responses((status = 200, body = LogCollection), (status = 400, body = RestError))
)]
pub(crate) async fn search_audit(request: RestRequest) -> RestResult {
    let caller = auditor(&request).await?;
    let asked: ListLogRequest = request.json()?;
    let size = if asked.size == 0 { limits::AUDIT_PAGE_LINES_DEFAULT } else { asked.size };
    if size > limits::AUDIT_PAGE_LINES {
        return Err(bad(format!("Size: at most {} lines", limits::AUDIT_PAGE_LINES)).into());
    }
    let is_live = !asked.after.is_empty();
    if is_live && (asked.page != 0 || !asked.cursor.is_empty()) {
        return Err(bad("After: it cannot be combined with Page or Cursor").into());
    }
    let cursor = if is_live { asked.after.parse()? } else { asked.cursor.parse()? };
    let search = AuditSearch { oldest_first: is_live, ..syntax::parse(&asked.query)? };
    let (service, proof) = (caller.service(), oversee(&caller)?);
    let mut reader = service.read_audit(proof, search, &cursor, caller.context()).await?;
    for _page in 0..asked.page {
        let skipped = reader.next_lines(size, limits::AUDIT_LINES_SEARCHED).await?;
        if reader.is_finished() {
            break;
        }
        if skipped.len() < size {
            return Err(bad("Page: it is too far back; use Cursor, or narrow Ts").into());
        }
    }
    let mut lines = reader.next_lines(size, limits::AUDIT_LINES_SEARCHED).await?;
    let next = reader.cursor().to_string();
    let (cursor, live) = if is_live {
        lines.reverse();
        (None, next)
    } else {
        ((!reader.is_finished()).then_some(next), reader.ends().to_string())
    };
    let logs: Vec<LogMessage> = lines.into_iter().map(Into::into).collect();
    let names = names::names_in(caller.view(), logs.iter().flat_map(LogMessage::texts_with_ids))?;
    Ok(answer(LogCollection { logs, cursor, live, names }))
}

/// Counts the lines that an export with this query would contain.
#[utoipa::path(
    post,
    path = "/a/skep/audit/count",
    tag = "audit",
    request_body = ListLogRequest,
    responses((status = 200, body = LogCount), (status = 400, body = RestError))
)]
pub(crate) async fn count_audit(request: RestRequest) -> RestResult {
    let caller = auditor(&request).await?;
    let asked: ListLogRequest = request.json()?;
    let search = AuditSearch { bucket_starts: vec![0], ..syntax::parse(&asked.query)? };
    let found = caller.service().count_audit(oversee(&caller)?, &search, caller.context()).await?;
    Ok(answer(LogCount { count: found.counts.iter().sum(), complete: found.is_complete }))
}

/// Exports the lines of a period as a CSV or XLSX file. The export is audited.
#[utoipa::path(
    post,
    path = "/a/log/audit/export",
    tag = "audit",
    request_body = ListLogRequest,
    responses(
        (status = 200, description = "the file", content(
            (String = "text/csv"),
            ("application/vnd.openxmlformats-officedocument.spreadsheetml.sheet")
        )),
        (status = 400, body = RestError)
    )
)]
pub(crate) async fn export_audit(request: RestRequest) -> RestResult {
    let caller = auditor(&request).await?;
    let asked: ListLogRequest = request.json()?;
    let (media_type, disposition) = match asked.format.as_str() {
        "CSV" => ("text/csv; charset=utf-8", "attachment; filename=\"audit.csv\""),
        "XLSX" => (XLSX_TYPE, "attachment; filename=\"audit.xlsx\""),
        _ => return Err(bad("Format: choose CSV or XLSX").into()),
    };
    let proof = oversee(&caller)?;
    let reader = caller.service().export_audit(proof, &asked.query, caller.context()).await?;
    let body = if media_type == XLSX_TYPE {
        Body::from(export::as_xlsx(reader).await?)
    } else {
        Body::from_stream(export::as_csv(reader))
    };
    let headers = [
        (CONTENT_TYPE, media_type),
        (CONTENT_DISPOSITION, disposition),
        (CACHE_CONTROL, "no-store"),
    ];
    Ok((headers, body).into_response())
}

/// Returns the settings of the audit log.
#[utoipa::path(
    get,
    path = "/a/skep/audit/settings",
    tag = "audit",
    responses((status = 200, body = AuditSettingsMessage))
)]
pub(crate) async fn audit_settings(request: RestRequest) -> RestResult {
    let settings = administrator(&request).await?.view().audit_settings().map_err(Failure::from)?;
    let named = READS.into_iter().find(|(_, reads)| *reads == settings.reads());
    let reads = named.unwrap_or_default().0.to_owned();
    Ok(answer(AuditSettingsMessage { days: settings.days, reads }))
}

/// Changes the settings of the audit log.
#[utoipa::path(
    put,
    path = "/a/skep/audit/settings",
    tag = "audit",
    request_body = AuditSettingsMessage,
    responses((status = 200, body = AuditSettingsMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_audit_settings(request: RestRequest) -> RestResult {
    let caller = administrator(&request).await?;
    let sent: AuditSettingsMessage = request.json()?;
    let named = READS.into_iter().find(|(name, _)| *name == sent.reads);
    let (_, reads) = named.ok_or_else(|| bad("Reads: choose none, downloads or all"))?;
    let settings = AuditSettings { days: sent.days, reads: reads.into() };
    caller.service().put_audit_settings(caller.administer()?, settings, caller.context()).await?;
    Ok(answer(sent))
}

/// The archive of the audit log.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", deny_unknown_fields)]
pub(crate) struct AuditArchiveMessage {
    /// The folder that gets a CSV file for each day, or empty to archive nothing.
    path: String,
    /// The time in Unix seconds before which all lines are archived. Read-only.
    #[serde(default)]
    archived_until: u64,
}

/// Returns the folder and the progress of the audit log's archive.
#[utoipa::path(
    get, path = "/a/skep/audit/archive", tag = "audit",
    responses((status = 200, body = AuditArchiveMessage))
)]
pub(crate) async fn audit_archive(request: RestRequest) -> RestResult {
    Ok(answer(archive_of(&administrator(&request).await?)?))
}

/// Chooses the folder of the archive. Its files are written with the caller's rights.
#[utoipa::path(
    put, path = "/a/skep/audit/archive", tag = "audit", request_body = AuditArchiveMessage,
    responses((status = 200, body = AuditArchiveMessage), (status = 400, body = RestError))
)]
pub(crate) async fn put_audit_archive(request: RestRequest) -> RestResult {
    let caller = administrator(&request).await?;
    let sent: AuditArchiveMessage = request.json()?;
    archive::choose_folder(&caller, sent.path).await?;
    Ok(answer(archive_of(&caller.refreshed(&caller.context().continued()).await?)?))
}

fn archive_of(caller: &Caller) -> Result<AuditArchiveMessage, Failure> {
    let stored = caller.view().audit_archive()?.unwrap_or_default();
    Ok(AuditArchiveMessage { path: stored.path, archived_until: stored.until / 1_000_000 })
}
