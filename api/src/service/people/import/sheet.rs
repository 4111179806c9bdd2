//! Reads a list of people from a workbook, through the converter.

use bytes::Bytes;
use futures_util::stream;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::converter::ConverterTask;
use crate::service::people::malformed;

/// The first visible sheet with content.
#[derive(Debug)]
pub(crate) struct PeopleSheet {
    pub(crate) name: String,
    pub(crate) csv: String,
}

/// Reads XLSX, ODS or XLS.
pub(crate) async fn read(caller: &Caller, workbook: Bytes) -> Result<PeopleSheet, Failure> {
    let _is_admin = caller.administer()?;
    let source = Box::pin(stream::iter([Ok(workbook)]));
    let text = caller.service().node().convert(ConverterTask::FirstSheet, source).await?;
    let text = String::from_utf8_lossy(&text);
    let why = "this workbook is empty, damaged or has a password; save the sheet as CSV";
    let (name, csv) = text.split_once('\n').ok_or_else(|| malformed(why))?;
    Ok(PeopleSheet { name: name.to_owned(), csv: csv.to_owned() })
}
