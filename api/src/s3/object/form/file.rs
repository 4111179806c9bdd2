//! Cuts the file out of a form's body as it arrives.
//!
//! Invariant: the stream ends with an error, so that nothing is committed, unless the file is whole
//! and has a permitted length.

use std::ops::RangeInclusive;

use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt, TryStreamExt, stream};
use s3s::S3ErrorCode as Code;

use super::fields::{AfterFields, Delimiter, malformed, not_one_file};
use crate::limits::S3_FORM_FIELDS_BYTES;
use crate::s3::body::CheckedBytes;
use crate::s3::failure::{S3Result, refuse};

/// The file of a form whose fields have been read.
pub(in crate::s3) struct FormFile {
    delimiter: Delimiter,
    /// The bytes that have arrived, but have not been passed on.
    waiting: BytesMut,
    length: u64,
    pub(super) permitted: RangeInclusive<u64>,
}

impl FormFile {
    pub(super) fn new(delimiter: Delimiter, start: &[u8]) -> Self {
        Self { delimiter, waiting: start.into(), length: 0, permitted: 0..=u64::MAX }
    }

    /// Returns the file's bytes, given the unread rest of the body.
    pub(in crate::s3) fn cut_from(self, rest: CheckedBytes) -> CheckedBytes {
        let pieces = stream::try_unfold((self, rest), |(mut file, mut rest)| async move {
            let piece = file.next_piece(&mut rest).await;
            piece.map(|piece| piece.map(|piece| (piece, (file, rest))))
        });
        pieces.boxed()
    }

    async fn next_piece(&mut self, rest: &mut CheckedBytes) -> S3Result<Option<Bytes>> {
        loop {
            let certain = match self.delimiter.split(&self.waiting).map(|(file, _)| file.len()) {
                Some(0) => return self.finish(rest).await.map(|()| None),
                Some(length) => length,
                // The last bytes may begin a delimiter.
                None => self.waiting.len().saturating_sub(self.delimiter.length()),
            };
            self.length += certain as u64;
            if self.length > *self.permitted.end() {
                let why = format!("the policy allows at most {} bytes", self.permitted.end());
                return refuse(Code::EntityTooLarge, why);
            }
            if certain > 0 {
                return Ok(Some(self.waiting.split_to(certain).freeze()));
            }
            let Some(piece) = rest.try_next().await? else {
                return malformed("it ends within the file");
            };
            self.waiting.extend_from_slice(&piece);
        }
    }

    /// Checks what follows the file. Text fields are ignored there, but a second file is refused.
    async fn finish(&mut self, rest: &mut CheckedBytes) -> S3Result<()> {
        if self.length < *self.permitted.start() {
            let why = format!("the policy demands at least {} bytes", self.permitted.start());
            return refuse(Code::EntityTooSmall, why);
        }
        while self.waiting.len() <= S3_FORM_FIELDS_BYTES
            && let Some(piece) = rest.try_next().await?
        {
            self.waiting.extend_from_slice(&piece);
        }
        self.waiting.truncate(S3_FORM_FIELDS_BYTES);
        match self.delimiter.parts(self.delimiter.after_first(&self.waiting))?.1 {
            AfterFields::EndOfForm => Ok(()),
            AfterFields::File { .. } => not_one_file(),
            AfterFields::EndOfInput => malformed("its last boundary does not follow the file soon"),
        }
    }
}
