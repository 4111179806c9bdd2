//! Conditional requests, with S3's ETags.
//!
//! Invariant: a change is committed only if the version that has met its conditions is still the
//! current one.

use http::HeaderMap;
use s3s::S3ErrorCode as Code;
use skep_metadata::wire::meta::v1::{CurrentRecord, Precondition, RemoveKey};
use skep_placement::ids::VersionId;

use super::etag_of;
use crate::app::Caller;
use crate::exchange::conditions::{ReadDecision, Validators, as_issued, for_read};
use crate::exchange::http_date;
use crate::exchange::wire::seconds;
use crate::s3::call::{header, number, set_header};
use crate::s3::failure::{S3Result, refuse};
use crate::service::objects::{self, ObjectPath};

/// Evaluates the conditional headers whose names begin with `prefix`.
pub(in crate::s3) fn of_read(
    headers: &HeaderMap,
    prefix: &str,
    current: Validators<'_>,
) -> S3Result<ReadDecision> {
    let mut names = headers.keys().filter_map(|name| name.as_str().strip_prefix(prefix));
    if !names.any(|name| name.starts_with("if-")) {
        return Ok(ReadDecision::Proceed);
    }
    let mut plain = HeaderMap::new();
    for name in ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"] {
        match header(headers, &format!("{prefix}{name}")) {
            None | Some("") => {}
            // S3 also takes an ETag without quotes.
            Some(tag) if name.ends_with("match") && !tag.contains(['"', '*']) => {
                set_header(&mut plain, name, &format!("\"{tag}\""));
            }
            Some(value) => set_header(&mut plain, name, value),
        }
    }
    Ok(for_read(&plain, current)?)
}

/// The state that an object must have for a change.
#[derive(Debug, Default, PartialEq)]
pub(in crate::s3) struct ExpectedObject<'a> {
    pub(in crate::s3) etags: Option<&'a str>,
    pub(in crate::s3) etags_not: Option<&'a str>,
    pub(in crate::s3) size: Option<u64>,
    pub(in crate::s3) modified_seconds: Option<u64>,
}

impl<'a> ExpectedObject<'a> {
    pub(in crate::s3) fn of(headers: &'a HeaderMap) -> S3Result<Self> {
        let sent = |name: &str| header(headers, name).filter(|value| !value.is_empty());
        let modified = sent("x-amz-if-match-last-modified-time");
        Ok(Self {
            etags: sent("if-match"),
            etags_not: sent("if-none-match"),
            size: number("x-amz-if-match-size", sent("x-amz-if-match-size"))?,
            modified_seconds: modified.map(|date| http_date::parse(date).unwrap_or(u64::MAX)),
        })
    }

    /// Like [`Self::check`], for a deletion. A version that a versioned bucket knows by its id
    /// never changes, so its deletion needs no condition. Only the name `null` can pass to another
    /// one, so `removal` is pinned to the version that was compared.
    pub(in crate::s3) async fn check_version(
        &self,
        caller: &Caller,
        object: &ObjectPath,
        version: Option<VersionId>,
        removal: &mut RemoveKey,
    ) -> S3Result<Option<Precondition>> {
        if version.is_some()
            && *self != Self::default()
            && let Some(found) = Box::pin(objects::versioned::find(caller, object, version)).await?
        {
            found.record.iter().try_for_each(|record| self.compare(record))?;
            if removal.object_id.is_some() {
                // No version has the highest id.
                removal.object_id = Some(found.version.map_or(u64::MAX, |it| it.id));
                removal.is_exact_id = true;
            }
            return Ok(None);
        }
        self.check(caller, object).await
    }

    fn compare(&self, current: &CurrentRecord) -> S3Result<()> {
        let etag = etag_of(current);
        let lists = |tags: &str| tags == "*" || tags.split(',').any(|it| as_issued(it) == etag);
        if !self.etags.is_none_or(lists)
            || self.etags_not.is_some_and(lists)
            || self.size.is_some_and(|size| size != current.size)
            || self.modified_seconds.is_some_and(|time| time != seconds(current.mtime))
        {
            return failed(&etag);
        }
        Ok(())
    }

    /// Compares the object as it is now, and returns the condition for the commit.
    pub(in crate::s3) async fn check(
        &self,
        caller: &Caller,
        object: &ObjectPath,
    ) -> S3Result<Option<Precondition>> {
        let absent = Precondition { must_not_exist: true, ..Precondition::default() };
        match (self.etags, self.etags_not, self.size.or(self.modified_seconds)) {
            (None, None, None) => return Ok(None),
            (None, Some("*"), None) => return Ok(Some(absent)),
            _ => {}
        }
        let Some(current) = Box::pin(objects::current(caller, object)).await? else {
            if self.etags.is_some() {
                return refuse(Code::NoSuchKey, format!("{} does not exist", object.path));
            }
            return Ok(Some(absent));
        };
        self.compare(&current)?;
        let version = VersionId::try_from(current.version.as_ref()).ok();
        let others = self.etags_not.is_some() || self.size.or(self.modified_seconds).is_some();
        let pinned = version.filter(|_| self.etags != Some("*") || others);
        let etags_any = pinned.iter().map(ToString::to_string).collect();
        Ok(Some(Precondition { must_exist: true, etags_any, ..Precondition::default() }))
    }
}

pub(in crate::s3) fn failed<T>(etag: &str) -> S3Result<T> {
    refuse(Code::PreconditionFailed, format!("a condition does not hold; the ETag is \"{etag}\""))
}
