//! Stages a file in another datasource by copying its bytes and verifying their checksum.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream;
use skep_metadata::wire::meta::v1::{
    CarriedVersion, ContentAnswer, ContentQuery, Entry, Precondition, PutFile, VersionRecord,
    answer, query,
};
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::{ByteStream, ContentWriteRequest, ReadRequest, Written};
use tokio::time::Instant;

use super::StagedCopy;
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Authorized, ReadContent, WriteTree};
use crate::limits;
use crate::service::Service;
use crate::service::content::verdict::verdict_for_copy;
use crate::service::content::{lost, unrestored};
use crate::service::files::tree::absent_or_fault;
use crate::service::paths::place::Place;
use crate::service::{id_bytes, required};

impl StagedCopy<'_> {
    /// Copies one file's bytes and, for a move, those of its older versions.
    pub(super) async fn copy_bytes(&self, names: &[String], entry: &Entry) -> Result<(), Failure> {
        let mut tries = 0;
        while self.target_side().stat(self.built_path(names)).await?.is_none() {
            let opened = self.open(names, entry).await?;
            let carried = self.keeps_versions.then(CarriedVersion::default);
            if is_committed(self.copy_version(names, entry, opened, carried).await, &mut tries)
                .await?
            {
                break;
            }
        }
        if self.keeps_versions && entry.version_number > 1 {
            Box::pin(self.copy_older_versions(names, entry)).await?;
        }
        Ok(())
    }

    /// Copies one version of the file `entry`. With `carried`, the version keeps its record.
    pub(super) async fn copy_version(
        &self,
        names: &[String],
        entry: &Entry,
        opened: ContentAnswer,
        carried: Option<CarriedVersion>,
    ) -> Result<(), Failure> {
        let version = required(opened.version.clone(), "version")?;
        let ends = [self.source_side().datasource, self.target_side().datasource];
        let verdict =
            Box::pin(verdict_for_copy(self.running.service(), ends, entry, &opened)).await?;
        let written = self.write_copy(names, opened, &version).await?;
        let carried = carried.map(|it| CarriedVersion { record: Some(version.clone()), ..it });
        let put = PutFile { carried: carried.map(Box::new), verdict, ..PutFile::default() };
        self.commit(names, entry, written, version, put).await
    }

    async fn write_copy(
        &self,
        names: &[String],
        first: ContentAnswer,
        version: &VersionRecord,
    ) -> Result<Written, Failure> {
        let read = ReadRequest {
            datasource: self.endpoints.source.subject().datasource(),
            reader: crate::request::account::bytes(),
            connection: None,
            first,
            offset: 0,
            length: version.size,
        };
        let context = self.running.context();
        let service = self.running.service();
        let length = read.length;
        lost::check_range(service, read.datasource, &read.first, 0..length, || self.shown(names))
            .await?;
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
            want_md5: version.md5.len() == 16,
            is_part: false,
            request_id: context.request_id.to_string(),
            from: context.remote.to_string(),
            rights_index: self.endpoints.target.index(),
        };
        Ok(service.chunks().write(writing, body).await?)
    }

    async fn commit(
        &self,
        names: &[String],
        entry: &Entry,
        written: Written,
        version: VersionRecord,
        inherited: PutFile,
    ) -> Result<(), Failure> {
        // A file that was uploaded in parts has only the checksums of its chunks, which reading
        // checks.
        let has_hash = !version.blake3.is_empty();
        if written.size != version.size
            || (has_hash && written.blake3.as_slice() != version.blake3.as_ref())
        {
            let why = format!(
                "{}: the bytes read do not match the stored checksum, so the copy was \
                 discarded; the source is unchanged. Try again; if it happens again, its \
                 version {} is damaged",
                self.shown(names),
                version.number
            );
            return Err(Failure::new(ErrorCode::ChecksumMismatch, why));
        }
        // Copying may have taken a long time, so recheck the rights.
        let target = self.fresh_target().await?;
        let is_older = inherited.carried.as_ref().is_some_and(|carried| carried.is_older);
        let put = PutFile {
            path: Some(self.built_path(names)),
            entry: id_bytes(self.id_for(names, entry)),
            version: self.version_for(names, entry),
            size: written.size,
            blake3: Bytes::copy_from_slice(&written.blake3),
            md5: written.md5.map(|md5| Bytes::copy_from_slice(&md5)).unwrap_or_default(),
            mtime: if is_older { version.mtime } else { entry.mtime },
            media_type: version.media_type,
            properties: version.properties,
            condition: Some(Precondition { must_not_exist: !is_older, ..Precondition::default() }),
            ..inherited
        };
        let context = self.running.context().until(Instant::now() + limits::JOB_STEP_WAIT);
        match self.running.service().commit_content(Arc::new(target), put, written, &context).await
        {
            // An earlier attempt already staged the file.
            Err(failure) if failure.code == ErrorCode::PreconditionFailed => Ok(()),
            other => other.map(|_done| ()),
        }
    }

    /// Prepares to read a file, pinned to the version in `entry`.
    async fn open(&self, names: &[String], entry: &Entry) -> Result<ContentAnswer, Failure> {
        let place = self.endpoints.source.subject();
        let question = ContentQuery {
            path: Some(self.source_path(names)),
            version: VersionId::try_from(entry.version.as_ref())
                .map(|version| id_bytes(version.0))
                .unwrap_or_default(),
            chunks_max: limits::CHUNKS_PER_PAGE,
            at: self.source_instant,
            with_hidden: Service::reads_hidden(&self.endpoints.source),
            ..Default::default()
        };
        let question = self.endpoints.source.query(query::What::Content(question));
        let deadline = self.running.context().deadline();
        let answer =
            self.running.service().metadata().query(place.group(), question, deadline).await?;
        match answer.what {
            Some(answer::What::Content(first)) => Ok(first),
            Some(answer::What::Absence(absence)) if absence.pruned => {
                Err(self.running.service().pruned(place))
            }
            other => Err(absent_or_fault(place, other)),
        }
    }

    async fn fresh_target(&self) -> Result<Authorized<WriteTree, Place>, Failure> {
        let view =
            self.running.service().metadata().system(self.running.context().deadline()).await?;
        if let Some(home) = self.endpoints.home_move {
            return home.authorize(&view, home.to, self.endpoints.target.subject().path().clone());
        }
        if self.endpoints.is_former_home() {
            return Authorized::for_hand_over(&view, self.endpoints.target.subject().clone());
        }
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

/// Returns false, after a pause, if a version must be written again. A commit is never proposed
/// twice.
pub(super) async fn is_committed(
    copied: Result<(), Failure>,
    tries: &mut u32,
) -> Result<bool, Failure> {
    match copied {
        Err(failure) if is_transient(&failure) && *tries < limits::JOB_TRIES => {
            *tries += 1;
            tokio::time::sleep(Duration::from_secs(1)).await;
            Ok(false)
        }
        other => other.map(|()| true),
    }
}

/// Returns true if the commit may succeed after the file is written again.
fn is_transient(failure: &Failure) -> bool {
    matches!(failure.code, ErrorCode::Unavailable | ErrorCode::TooBusy | ErrorCode::Unknown)
        && !unrestored::is_refusal(failure)
        && failure.scan.is_none()
}
