//! Records downloads and other reads in the audit log.
//!
//! A video player asks for one file many times, so a node writes one line for each user, address
//! and version within [`limits::AUDITED_READ_WINDOW`].

use std::collections::{HashSet, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::PoisonError;

use skep_metadata::wire::meta::v1::{AuditReads, AuditRecord, Entry, VersionRecord};
use tokio::time::Instant;

use crate::auth::rights::{Action, Authorized};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::paths::place::Place;

/// The kind of a read.
#[derive(Clone, Copy, Debug)]
pub(crate) enum AuditedRead<'a> {
    Stat,
    List,
    Content(&'a VersionRecord),
}

/// The reads that already have a line, stored as hashes that are keyed with a secret. If one is
/// evicted early, the only effect is a duplicate line.
#[derive(Debug, Default)]
pub(crate) struct RecentReads {
    hasher: RandomState,
    known: HashSet<u64>,
    oldest_first: VecDeque<(Instant, u64)>,
}

impl RecentReads {
    fn forget_old(&mut self, now: Instant) {
        while let Some((since, read)) = self.oldest_first.front().copied()
            && (now >= since + limits::AUDITED_READ_WINDOW
                || self.known.len() >= limits::AUDITED_READS_REMEMBERED)
        {
            self.known.remove(&read);
            self.oldest_first.pop_front();
        }
    }
}

impl Service {
    /// Queues the line for a read, if the settings ask for one.
    pub(crate) fn audit_read<A: Action>(
        &self,
        proof: &Authorized<A, Place>,
        entry: &Entry,
        read: AuditedRead<'_>,
        context: &RequestContext,
    ) {
        let who = proof.who().identity();
        let (action, version) = match (read, context.audited_reads()) {
            (_, AuditReads::None) => return,
            // A link visitor's download is audited by the command that counts it.
            (AuditedRead::Content(_), _) if proof.who().link_session().is_some() => return,
            // The pictures of a public bucket would crowd out the lines about people.
            (AuditedRead::Content(_), reads) if who.link && reads != AuditReads::All => return,
            (AuditedRead::Content(version), _) if proof.is_preview() => ("preview", Some(version)),
            (AuditedRead::Content(version), _) => ("download", Some(version)),
            (AuditedRead::Stat, AuditReads::All) => ("read", None),
            (AuditedRead::List, AuditReads::All) => ("list", None),
            _ => return,
        };
        let (group, number) = (proof.subject().group(), version.map(|version| version.number));
        let mut recent = self.recent_reads.lock().unwrap_or_else(PoisonError::into_inner);
        let key = (who.user.0, context.remote, action, group.0, &entry.entry, number);
        let (key, now) = (recent.hasher.hash_one(key), Instant::now());
        recent.forget_old(now);
        if recent.known.contains(&key) {
            return;
        }
        let path = proof.subject().path().to_string();
        let line = AuditRecord {
            subject: path[..path.floor_char_boundary(limits::REFUSAL_TEXT_BYTES)].to_owned(),
            entry: bytes::Bytes::copy_from_slice(&entry.entry),
            bytes: version.map_or(0, |version| version.size),
            detail: number.map(|number| format!("version {number}")).unwrap_or_default(),
            ..self.audit_line(proof, action, context)
        };
        if self.audit_queue.add(group, line) {
            recent.known.insert(key);
            recent.oldest_first.push_back((now, key));
        }
    }
}
