//! Reads keys in byte order, across the roots of a bucket, and the versions of a key.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    CurrentRecord, Entry, KeyPage, KeysQuery, VersionRecord, VersionsQuery, answer, query,
};
use skep_placement::ids::VersionId;
use skep_ports::error_code::Failure;

use super::{ObjectPath, scoped};
use crate::app::Caller;
use crate::auth::rights::{Authorized, ReadTree};
use crate::service::audit::reads::AuditedRead;
use crate::service::paths::place::Place;

/// A root of a workspace, with the key that it has in a bucket.
pub(crate) struct KeyRoot {
    pub(crate) proof: Authorized<ReadTree, Place>,
    pub(super) key: String,
    /// The folders that lead to the caller's scopes, if those do not cover the whole root.
    pub(super) ways: Vec<Bytes>,
}

impl KeyRoot {
    /// Names a root by its path, without the first `skipped` names.
    pub(crate) fn new(proof: Authorized<ReadTree, Place>, skipped: usize) -> Self {
        let mut key = proof.subject().path().names().get(skipped..).unwrap_or_default().join("/");
        if !key.is_empty() && proof.subject().is_root_folder() {
            key.push('/');
        }
        Self { proof: proof.browsing(), key, ways: Vec::new() }
    }
}

/// Answers a query for all roots together. It asks only those that can have keys of the page.
pub(crate) async fn list(
    caller: &Caller,
    mut roots: Vec<KeyRoot>,
    mut wanted: KeysQuery,
) -> Result<KeyPage, Failure> {
    roots.retain(|KeyRoot { key, .. }| {
        key.starts_with(&wanted.prefix) || wanted.prefix.starts_with(key.as_str())
    });
    if !caller.identity().scopes.is_empty() {
        roots = Box::pin(scoped::permitted(caller, roots, &wanted.prefix)).await?;
    }
    roots.retain(|KeyRoot { key, .. }| {
        *key > wanted.after || wanted.after.starts_with(key.as_str())
    });
    roots.sort_by(|one, other| one.key.cmp(&other.key));
    // The top of a spread datasource appears once for each part, and any of them lists all.
    roots.dedup_by(|one, other| one.key == other.key);
    let mut keys = Vec::new();
    for KeyRoot { mut proof, key, ways } in roots {
        let page =
            ask(caller, &mut proof, KeysQuery { root_key: key, ways, ..wanted.clone() }).await?;
        let root = Entry { entry: proof.subject().root().base, ..Entry::default() };
        caller.service().audit_read(&proof, &root, AuditedRead::List, caller.context());
        if let Some(last) = page.keys.last() {
            wanted.after.clone_from(&last.key);
            wanted.limit -= u32::try_from(page.keys.len()).unwrap_or(wanted.limit);
        }
        keys.extend(page.keys);
        if page.more {
            return Ok(KeyPage { keys, more: true });
        }
    }
    Ok(KeyPage { keys, more: false })
}

/// Returns the record of a key, or `None` if a listing would not show it.
pub(crate) async fn current(
    caller: &Caller,
    object: &ObjectPath,
) -> Result<Option<CurrentRecord>, Failure> {
    const OWN: &str = "/";
    let mut proof = caller.at::<ReadTree>(&object.path)?;
    if proof.subject().is_top_level() {
        return Ok(None);
    }
    let wanted = KeysQuery { root_key: OWN.to_owned(), limit: 1, ..KeysQuery::default() };
    let first = ask(caller, &mut proof, wanted).await?.keys.pop().filter(|first| first.key == OWN);
    Ok(first.and_then(|own| own.current).filter(|record| record.kind() == object.kind()))
}

async fn ask(
    caller: &Caller,
    proof: &mut Authorized<ReadTree, Place>,
    wanted: KeysQuery,
) -> Result<KeyPage, Failure> {
    let asked = query::What::Keys(KeysQuery { root: Some(proof.subject().entry()), ..wanted });
    let context = caller.context().continued();
    Ok(match caller.service().query_creating_home(proof, asked, &context).await?.what {
        Some(answer::What::Keys(page)) => page,
        _ => KeyPage::default(),
    })
}

/// Returns up to `most` versions of a file that are older than `after`, newest first. If there is
/// no such version, they begin before the current one.
pub(crate) async fn older_versions(
    caller: &Caller,
    object: &ObjectPath,
    after: Option<VersionId>,
    most: usize,
) -> Result<Vec<VersionRecord>, Failure> {
    let mut proof = caller.at::<ReadTree>(&object.path)?;
    let mut asked = VersionsQuery { path: Some(proof.subject().entry()), ..Default::default() };
    asked.before_version = after.map(|after| after.0.to_vec().into()).unwrap_or_default();
    asked.limit = u32::try_from(most + 1).unwrap_or(0);
    let mut older = Vec::new();
    loop {
        let question = query::What::Versions(asked.clone());
        let found =
            caller.service().ask(&mut proof, question, &caller.context().continued()).await?;
        let answer::What::Versions(page) = found else { return Ok(older) };
        let current = page.entry.unwrap_or_default().version;
        asked.before_version.clear();
        for version in page.versions {
            asked.before = version.number;
            if version.version != current && older.len() < most {
                older.push(version);
            }
        }
        if !page.more || older.len() == most {
            return Ok(older);
        }
    }
}
