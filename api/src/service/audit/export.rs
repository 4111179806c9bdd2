//! Exports audit lines as CSV or XLSX, oldest first.
//!
//! Invariants: the export is in the audit log before its first byte is sent. A failure aborts the
//! download, so that a partial export never looks complete.

use std::collections::BTreeMap;

use bytes::Bytes;
use futures_util::{Stream, StreamExt, stream};
use rust_xlsxwriter::{Format, Workbook, XlsxError};
use skep_admission::Limit;
use skep_convert::text::BOM;
use skep_metadata::state::audit::event;
use skep_metadata::wire::meta::v1::{AuditRecord, AuditSearch, NoteRefusal};
use skep_placement::ids::{GroupId, RecordId, Stamp};
use skep_ports::error_code::{ErrorCode, Failure};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::reader::{AuditCursor, AuditReader};
use super::{names, queue, syntax};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::audit::OversightProof;

const HEADER: &str = "Time,MsgId,UserName,Action,NodePath,Outcome,Detail,Rule,Count,TransferSize,\
    RemoteAddress,UserAgent,RequestMethod,RequestURI,Profile,UserUuid,NodeUuid,WsUuid,\
    SpanUuid,Node,Protocol,Person,Item,Workspace";
/// The number of rows that fit below the header of a sheet.
const SHEET_ROWS: u32 = 1_048_575;
/// The columns that hold numbers.
const NUMBERS: [&str; 4] = ["MsgId", "Count", "TransferSize", "Node"];
/// A spreadsheet counts time in days, and this is its number for 1 January 1970.
const UNIX_EPOCH_DAY: f64 = 25_569.0;
const MICROS_PER_DAY: f64 = 86_400e6;
/// The width of a column in characters. A date that does not fit is shown as `###`.
const COLUMN_WIDTH: u8 = 24;

/// An audit line as it is exported.
struct ExportRow {
    stamp: u64,
    /// The texts in the order of [`HEADER`].
    cells: [String; 24],
}

impl Service {
    /// Records the export itself in the audit log, and returns a reader for the lines that were
    /// written before that record.
    pub(crate) async fn export_audit(
        &self,
        proof: OversightProof,
        query: &str,
        context: &RequestContext,
    ) -> Result<AuditReader, Failure> {
        let search = syntax::parse(query)?;
        if search.since == 0 {
            let why = "Query: an export needs a period, such as +Ts:>1700000000";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let noted = note(self, &proof, "export-audit", query.to_owned(), context).await?;
        // Without an end, the export of a busy cluster might never finish.
        let until = search.until.min(noted.0 + limits::AUDIT_EXPORT_LEEWAY_MICROS);
        let search = AuditSearch { oldest_first: true, until, ..search };
        self.read_audit(proof, search, &AuditCursor::default(), context).await
    }
}

/// Writes the audit line of an export, and returns its stamp.
pub(crate) async fn note(
    service: &Service,
    proof: &OversightProof,
    action: &str,
    subject: String,
    context: &RequestContext,
) -> Result<Stamp, Failure> {
    let refusals = vec![AuditRecord { subject, ..service.audit_line(proof, action, context) }];
    let what = queue::note(NoteRefusal { refusals, is_bulk: false });
    Ok(service.propose(proof, GroupId::SYSTEM, what, &context.once()).await?.stamp)
}

/// Streams the lines as CSV.
pub(crate) fn as_csv(reader: AuditReader) -> impl Stream<Item = Result<Bytes, Failure>> + Send {
    stream::iter([Ok(csv_head(HEADER))]).chain(stream::try_unfold(reader, next_csv))
}

/// Returns the first line of a CSV file. Without the byte order mark, Excel would misread accents.
pub(crate) fn csv_head(header: &str) -> Bytes {
    Bytes::from(format!("{BOM}{header}\n"))
}

/// Writes rows of CSV in which no cell runs as a formula.
pub(crate) fn csv_rows<const COLUMNS: usize>(
    rows: impl Iterator<Item = [String; COLUMNS]>,
) -> Result<Bytes, Failure> {
    let mut writer = csv::Writer::from_writer(Vec::new());
    for cells in rows {
        writer.write_record(cells.map(harmless)).map_err(failed)?;
    }
    Ok(writer.into_inner().map_err(failed)?.into())
}

async fn next_csv(mut reader: AuditReader) -> Result<Option<(Bytes, AuditReader)>, Failure> {
    let lines = next_rows(&mut reader).await?;
    if lines.is_empty() {
        return Ok(None);
    }
    Ok(Some((csv_rows(lines.into_iter().map(|line| line.cells))?, reader)))
}

/// Builds a workbook. The compressed result is in memory.
///
/// Public: the reader holds the proof.
pub(crate) async fn as_xlsx(mut reader: AuditReader) -> Result<Vec<u8>, Failure> {
    static BUILDING: Semaphore = Semaphore::const_new(limits::AUDIT_WORKBOOKS_AT_ONCE);
    let _turn = BUILDING.try_acquire().map_err(|_taken| {
        Failure::overloaded(
            Limit::AuditExports,
            "other exports are running on this node; try again",
        )
    })?;
    let (store, rows_max) = match reader.service.node().disk_key() {
        Some(_) => (RowStore::Memory, limits::AUDIT_WORKBOOK_ROWS_IN_MEMORY),
        None => (RowStore::TemporaryFiles, limits::AUDIT_WORKBOOK_ROWS),
    };
    let mut sheets =
        spawn_blocking(move || Sheets::new(store)).await.map_err(failed)?.map_err(failed)?;
    let mut rows = 0;
    while !reader.is_finished() {
        let lines = next_rows(&mut reader).await?;
        rows += lines.len();
        if rows > rows_max {
            let why = "there are too many lines for XLSX; choose CSV or a shorter period";
            return Err(Failure::new(ErrorCode::TooLarge, why));
        }
        sheets =
            spawn_blocking(move || sheets.with(lines)).await.map_err(failed)?.map_err(failed)?;
    }
    spawn_blocking(move || sheets.workbook.save_to_buffer()).await.map_err(failed)?.map_err(failed)
}

/// The place where the rows of a workbook wait.
#[derive(Clone, Copy)]
enum RowStore {
    /// The library writes these itself, so they cannot be encrypted.
    TemporaryFiles,
    Memory,
}

struct Sheets {
    store: RowStore,
    workbook: Workbook,
    count: usize,
    last_row: u32,
}

impl Sheets {
    fn new(store: RowStore) -> Result<Self, XlsxError> {
        let mut sheets = Self { store, workbook: Workbook::new(), count: 0, last_row: 0 };
        sheets.add_sheet()?;
        Ok(sheets)
    }

    fn add_sheet(&mut self) -> Result<(), XlsxError> {
        let sheet = match self.store {
            RowStore::TemporaryFiles => self.workbook.add_worksheet_with_constant_memory()?,
            RowStore::Memory => self.workbook.add_worksheet(),
        };
        for (column, _) in (0..).zip(HEADER.split(',')) {
            sheet.set_column_width(column, COLUMN_WIDTH)?;
        }
        sheet.set_freeze_panes(1, 0)?;
        sheet.write_row_with_format(0, 0, HEADER.split(','), &Format::new().set_bold())?;
        (self.count, self.last_row) = (self.count + 1, 0);
        Ok(())
    }

    fn with(mut self, lines: Vec<ExportRow>) -> Result<Self, XlsxError> {
        let date = Format::new().set_num_format("yyyy-mm-dd hh:mm:ss \"UTC\"");
        for line in lines {
            if self.last_row == SHEET_ROWS {
                self.add_sheet()?;
            }
            self.last_row += 1;
            let sheet = self.workbook.worksheet_from_index(self.count - 1)?;
            let day = UNIX_EPOCH_DAY + line.stamp as f64 / MICROS_PER_DAY;
            sheet.write_number_with_format(self.last_row, 0, day, &date)?;
            let cells = HEADER.split(',').zip(line.cells);
            for (column, (heading, text)) in (0..).zip(cells).skip(1) {
                match text.parse::<f64>().ok().filter(|_| NUMBERS.contains(&heading)) {
                    Some(number) => sheet.write_number(self.last_row, column, number)?,
                    None => sheet.write_string(self.last_row, column, text)?,
                };
            }
        }
        Ok(self)
    }
}

async fn next_rows(reader: &mut AuditReader) -> Result<Vec<ExportRow>, Failure> {
    let lines = reader.next_lines(limits::AUDIT_PAGE_LINES, u64::MAX).await?;
    let texts: Vec<String> = lines.iter().flat_map(|line| texts_with_ids(&line.record)).collect();
    let known = reader.names_in(&texts)?;
    let row_of =
        |record: AuditRecord| ExportRow { stamp: record.stamp, cells: cells_of(record, &known) };
    Ok(lines.into_iter().map(|line| row_of(line.record)).collect())
}

fn texts_with_ids(record: &AuditRecord) -> [String; 4] {
    let (actor, origin) = (record.actor.as_ref(), record.origin.as_ref());
    [
        actor.map(|actor| actor.login.clone()).unwrap_or_default(),
        actor.map(|actor| uuid_text(&actor.user)).unwrap_or_default(),
        origin.map(|origin| uuid_text(&origin.workspace)).unwrap_or_default(),
        record.subject.clone(),
    ]
}

/// Returns the recorded facts of a line, followed by the present names for its ids.
fn cells_of(record: AuditRecord, known: &BTreeMap<String, String>) -> [String; 24] {
    let item = names::item_of(&record, known);
    let detail = event::detail(&record);
    let (message_id, protocol) = (event::message_id(&record), event::protocol(&record));
    let (actor, origin) = (record.actor.unwrap_or_default(), record.origin.unwrap_or_default());
    let facts = origin.facts.unwrap_or_default();
    let time = OffsetDateTime::from_unix_timestamp_nanos(i128::from(record.stamp) * 1_000);
    let person = names::person_of(&actor.login, &uuid_text(&actor.user), known);
    [
        time.ok().and_then(|time| time.format(&Rfc3339).ok()).unwrap_or_default(),
        message_id.map(|id| id.to_string()).unwrap_or_default(),
        actor.login,
        record.action,
        record.subject,
        record.outcome,
        detail,
        record.rule,
        record.count.max(1).to_string(),
        record.bytes.to_string(),
        record.from,
        facts.user_agent,
        facts.method,
        facts.path,
        origin.profile,
        uuid_text(&actor.user),
        uuid_text(&record.entry),
        uuid_text(&origin.workspace),
        record.request_id,
        origin.node.to_string(),
        protocol.to_owned(),
        person,
        item,
        known.get(&uuid_text(&origin.workspace)).cloned().unwrap_or_default(),
    ]
}

/// Keeps a spreadsheet from running a text as a formula. This matters because anonymous clients can
/// choose some of the logged texts.
fn harmless(mut text: String) -> String {
    // Some spreadsheets split CSV at these characters too, so a formula could also begin after one
    // of them, in the middle of a text.
    for separator in [';', '\t', '\r', '\n'] {
        if text.contains(separator) {
            for start in ['=', '+', '-', '@', '"'] {
                text =
                    text.replace(&format!("{separator}{start}"), &format!("{separator}'{start}"));
            }
        }
    }
    if text.starts_with(['=', '+', '-', '@', '\t', '\r', '\n']) { format!("'{text}") } else { text }
}

/// Formats an id, or returns an empty text if the line has none.
pub(crate) fn uuid_text(id: &[u8]) -> String {
    RecordId::try_from(id).map(|id| id.to_string()).unwrap_or_default()
}

fn failed(error: impl std::fmt::Display) -> Failure {
    Failure::new(ErrorCode::Internal, format!("the export cannot be written: {error}"))
}
