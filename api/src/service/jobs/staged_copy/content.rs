//! Stages a file in another datasource by copying its bytes and verifying their checksum.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use skep_metadata::wire::meta::v1::{
    ContentQuery, Entry, Precondition, PutFile, Query, StatQuery, VersionRecord, answer, query,
};
use skep_placement::ids::VersionId;
use tokio::time::Instant;

use super::StagedCopy;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::ports::{ByteStream, ContentWriteRequest, ReadRequest, Written};
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::{id_bytes, required};

impl StagedCopy<'_> {
    /// Copies one file's bytes. A commit is never proposed twice: after a transient failure, the
    /// content is written again.
    pub(super) async fn copy_bytes(&self, names: &[String], entry: &Entry) -> Result<(), Failure> {
        let mut tries = 0;
        while !self.is_built(names).await? {
            let (written, version) = self.write_copy(names, entry).await?;
            match self.commit(names, entry, written, version).await {
                Err(failure) if is_transient(&failure) && tries < limits::JOB_TRIES => {
                    tries += 1;
                    tokio::time::sleep(Duration::from_secs(1)).await;
                }
                other => return other,
            }
        }
        Ok(())
    }

    async fn write_copy(
        &self,
        names: &[String],
        entry: &Entry,
    ) -> Result<(Written, VersionRecord), Failure> {
        let (read, version) = self.open(names, entry).await?;
        let context = self.running.context();
        let service = self.running.service();
        let length = read.length;
        let body = if length == 0 {
            Box::pin(stream::empty()) as ByteStream
        } else {
            service.chunks().read(read)
        };
        let body = self.running.work().counted(body);
        let writing = ContentWriteRequest {
            datasource: self.endpoints.target.subject().datasource(),
            actor: self.endpoints.target.actor(),
            account: crate::request::account::bytes(),
            expected_length: Some(length),
            want_md5: entry.md5.len() == 16,
            is_part: false,
            request_id: context.request_id.to_string(),
            from: context.remote.to_string(),
            rights_index: self.endpoints.target.index(),
        };
        Ok((service.chunks().write(writing, body).await?, version))
    }

    async fn commit(
        &self,
        names: &[String],
        entry: &Entry,
        written: Written,
        version: VersionRecord,
    ) -> Result<(), Failure> {
        if written.size != version.size || written.blake3.as_slice() != version.blake3.as_ref() {
            let why = format!(
                "{}: the bytes read do not match the stored checksum, so the copy was \
                 discarded; the source is unchanged. Try again; if it happens again, this \
                 version is damaged",
                self.shown(names)
            );
            return Err(Failure::new(ErrorCode::ChecksumMismatch, why));
        }
        // Copying may have taken a long time, so recheck the rights.
        let target = self.fresh_target().await?;
        let about = names.join("/");
        let put = PutFile {
            path: Some(self.built_path(names)),
            entry: id_bytes(self.id_for(names, entry)),
            version: id_bytes(self.derived("version", about.as_bytes())),
            size: written.size,
            blake3: Bytes::copy_from_slice(&written.blake3),
            md5: written.md5.map(|md5| Bytes::copy_from_slice(&md5)).unwrap_or_default(),
            mtime: entry.mtime,
            media_type: version.media_type,
            condition: Some(Precondition { must_not_exist: true, ..Precondition::default() }),
            ..Default::default()
        };
        let context = self.running.context().until(Instant::now() + limits::JOB_STEP_WAIT);
        match self.running.service().commit_content(target, put, written, &context).await {
            // An earlier attempt already staged the file.
            Err(failure) if failure.code == ErrorCode::PreconditionFailed => Ok(()),
            other => other.map(|_done| ()),
        }
    }

    /// Prepares to read a file, pinned to the version in `entry`.
    async fn open(
        &self,
        names: &[String],
        entry: &Entry,
    ) -> Result<(ReadRequest, VersionRecord), Failure> {
        let place = self.endpoints.source.subject();
        let question = ContentQuery {
            path: Some(self.source_path(names)),
            version: VersionId::try_from(entry.version.as_ref())
                .map(|version| id_bytes(version.0))
                .unwrap_or_default(),
            chunks_max: limits::CHUNKS_PER_PAGE,
            at: self.source_instant,
            ..Default::default()
        };
        let question = self.endpoints.source.query(query::What::Content(question));
        let deadline = self.running.context().deadline();
        let answer =
            self.running.service().metadata().query(place.group(), question, deadline).await?;
        match answer.what {
            Some(answer::What::Content(first)) => {
                let version = required(first.version.clone(), "version")?;
                let reader = crate::request::account::bytes();
                Ok((
                    ReadRequest {
                        datasource: place.datasource(),
                        reader,
                        connection: None,
                        first,
                        offset: 0,
                        length: version.size,
                    },
                    version,
                ))
            }
            Some(answer::What::Absence(absence)) if absence.pruned => {
                Err(self.running.service().pruned(place))
            }
            other => Err(absent_or_fault(place, other)),
        }
    }

    async fn is_built(&self, names: &[String]) -> Result<bool, Failure> {
        let question = Query {
            what: Some(query::What::Stat(StatQuery {
                path: Some(self.built_path(names)),
                ..Default::default()
            })),
            reach: None,
        };
        let group = self.endpoints.target.subject().group();
        let answer = self
            .running
            .service()
            .metadata()
            .query(group, question, self.running.context().deadline())
            .await?;
        Ok(matches!(answer.what, Some(answer::What::Entry(_))))
    }

    async fn fresh_target(&self) -> Result<Authorized<WriteTree, Place>, Failure> {
        let view =
            self.running.service().metadata().system(self.running.context().deadline()).await?;
        let who = SignedIn::of_job(&view, &self.running.job)?;
        let who = Arc::new(who);
        let _still_readable: Authorized<ReadContent, Place> =
            Authorized::decide(&view, Arc::clone(&who), self.endpoints.source.subject().clone())?;
        Authorized::decide(&view, who, self.endpoints.target.subject().clone())
    }

    /// Formats a source path for messages.
    fn shown(&self, names: &[String]) -> String {
        let mut shown = self.endpoints.source.subject().path().to_string();
        for name in names {
            shown.push('/');
            shown.push_str(name);
        }
        shown
    }
}

/// Returns true if the commit may succeed after the file is written again.
fn is_transient(failure: &Failure) -> bool {
    matches!(failure.code, ErrorCode::Unavailable | ErrorCode::TooBusy | ErrorCode::Unknown)
}
