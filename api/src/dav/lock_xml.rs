//! The XML of lock requests and responses. Source: RFC 4918, section 14.

use std::collections::BTreeMap;

use roxmltree::Node;
use skep_metadata::query::path_bytes;
use skep_metadata::wire::meta::v1::LockRecord;
use skep_ports::error_code::Failure;

use super::path::Mount;
use super::xml::{DAV, bad, elements, escaped, is_dav, standalone};
use crate::limits;
use crate::request::conditions::shown;
use crate::service::files::locks::SeenLock;
use crate::service::paths::user_path::UserPath;

/// The placeholder for a token that the caller may not see. Source: RFC 4918, section 10.4.8.
const NO_TOKEN: &str = "DAV:no-lock";

/// The content of `supportedlock`.
pub(super) const SUPPORTED: &str = "<D:lockentry><D:lockscope><D:exclusive/></D:lockscope>\
    <D:locktype><D:write/></D:locktype></D:lockentry><D:lockentry><D:lockscope><D:shared/>\
    </D:lockscope><D:locktype><D:write/></D:locktype></D:lockentry>";

/// The parsed body of a LOCK request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LockInfo {
    pub(super) shared: bool,
    /// The `owner` element as XML, or empty if there is none.
    pub(super) owner: String,
}

impl LockInfo {
    pub(super) fn of(root: Node<'_, '_>) -> Result<Self, Failure> {
        if !is_dav(root, "lockinfo") {
            return Err(bad("LOCK needs a lockinfo element"));
        }
        let child = |name: &str| elements(root).find(|node| is_dav(*node, name));
        let has = |parent: Option<Node<'_, '_>>, name: &str| {
            parent.is_some_and(|node| elements(node).any(|node| is_dav(node, name)))
        };
        if !has(child("locktype"), "write") {
            return Err(bad("locktype must be write"));
        }
        let (shared, exclusive) =
            (has(child("lockscope"), "shared"), has(child("lockscope"), "exclusive"));
        if shared == exclusive {
            return Err(bad("lockscope must be either exclusive or shared"));
        }
        Ok(Self { shared, owner: child("owner").map(standalone).unwrap_or_default() })
    }
}

/// Renders a lock as an `activelock` element for `lockdiscovery`.
pub(super) fn active(seen: &SeenLock, mount: &Mount, now_micros: u64) -> String {
    active_for(
        &seen.lock,
        &mount.href(&seen.path),
        seen.lock.expires_at.saturating_sub(now_micros).div_ceil(1_000_000),
    )
}

/// Renders the response body for a successful LOCK.
pub(super) fn lock_response_xml(lock: &LockRecord, root: &str) -> String {
    let active = active_for(lock, root, lock.lifetime_seconds);
    format!(
        "<?xml version=\"1.0\" encoding=\"utf-8\"?>\n<D:prop xmlns:D=\"{DAV}\">\
         <D:lockdiscovery>{active}</D:lockdiscovery></D:prop>\n"
    )
}

fn active_for(lock: &LockRecord, root: &str, seconds: u64) -> String {
    let scope = if lock.shared { "shared" } else { "exclusive" };
    let depth = if lock.deep { "infinity" } else { "0" };
    let token = if lock.token.is_empty() { NO_TOKEN.to_owned() } else { shown(&lock.token) };
    let login = lock.owner.as_ref().map_or("", |owner| owner.login.as_str());
    let owner = if lock.owner_xml.is_empty() {
        format!("<D:owner>{}</D:owner>", escaped(login))
    } else {
        lock.owner_xml.clone()
    };
    format!(
        "<D:activelock><D:lockscope><D:{scope}/></D:lockscope><D:locktype><D:write/></D:locktype>\
         <D:depth>{depth}</D:depth>{owner}<D:timeout>Second-{seconds}</D:timeout><D:locktoken>\
         <D:href>{token}</D:href></D:locktoken><D:lockroot><D:href>{}</D:href></D:lockroot>\
         </D:activelock>",
        escaped(root)
    )
}

/// The locks that cover a folder or its members, read once at the start of a listing.
#[derive(Debug, Default)]
pub(super) struct ListingLocks {
    at: BTreeMap<UserPath, Vec<SeenLock>>,
    /// The deep locks that cover the folder and all its members.
    over_all: Vec<SeenLock>,
    /// True if the group had more locks than it could list.
    pub(super) is_truncated: bool,
}

impl ListingLocks {
    /// Keeps the locks that cover `path` or its direct members, and drops the rest.
    pub(super) fn of(path: &UserPath, seen: Vec<SeenLock>) -> Self {
        let mut locks = Self::default();
        for seen in seen {
            if seen.lock.deep && path.is_within(&seen.path) {
                locks.over_all.push(seen);
            } else if seen.path == *path || seen.path.parent().as_ref() == Some(path) {
                locks.at.entry(seen.path.clone()).or_default().push(seen);
            }
        }
        locks
    }

    /// Estimates the memory that the locks take.
    pub(super) fn bytes(&self) -> usize {
        let all = self.over_all.iter().chain(self.at.values().flatten());
        all.map(bytes_of).sum()
    }

    /// Returns true if `path` may have more locks than the `shown` ones.
    pub(super) fn has_more(&self, path: &UserPath, shown: &[SeenLock]) -> bool {
        self.is_truncated
            || shown.len() < self.at.get(path).map_or(0, Vec::len) + self.over_all.len()
    }

    /// Returns the locks that cover `path`, which is the listed folder or one of its members. A
    /// listing repeats them for each member, so their size is limited. The entry's own come first.
    pub(super) fn covering(&self, path: &UserPath) -> Vec<SeenLock> {
        let mut bytes = 0;
        let has_room = |seen: &&SeenLock| {
            let had_room = bytes < limits::LOCKS_SHOWN_BYTES;
            bytes += bytes_of(seen);
            had_room
        };
        let own = self.at.get(path).into_iter().flatten();
        own.chain(&self.over_all).take_while(has_room).cloned().collect()
    }
}

fn bytes_of(seen: &SeenLock) -> usize {
    size_of_val(seen) + seen.lock.owner_xml.len() + path_bytes(seen.path.names())
}

#[cfg(test)]
mod tests {
    use roxmltree::Document;
    use skep_metadata::wire::meta::v1::{Actor, LockRecord};

    use super::{ListingLocks, LockInfo, lock_response_xml};
    use crate::service::files::locks::SeenLock;
    use crate::service::paths::user_path::UserPath;

    fn info(text: &str) -> Option<LockInfo> {
        LockInfo::of(Document::parse(text).expect("good XML").root_element()).ok()
    }

    #[test]
    fn a_lock_shows_the_owner_that_was_sent_or_else_the_login() {
        let sent = "<x:lockinfo xmlns:x=\"DAV:\"><x:lockscope><x:shared/></x:lockscope>\
            <x:locktype><x:write/></x:locktype><x:owner>\
            <o:name xmlns:o=\"urn:o\" o:a=\"&lt;\">A &amp; B</o:name></x:owner></x:lockinfo>";
        let info = info(sent).expect("a lockinfo");
        let owner = Actor { login: "ana".to_owned(), ..Actor::default() };
        let mut lock = LockRecord {
            shared: info.shared,
            owner_xml: info.owner,
            owner: Some(owner),
            token: vec![7; 16].into(),
            ..LockRecord::default()
        };
        let root = "ws/ü.txt".parse().expect("a path");
        let answer = lock_response_xml(&lock, &super::Mount::of("/dav").href(&root));
        let document = Document::parse(&answer).expect("good XML");
        let has = |namespace: &str, name: &str, text: &str| {
            document
                .descendants()
                .any(|node| node.has_tag_name((namespace, name)) && node.text() == Some(text))
        };
        assert!(
            has("urn:o", "name", "A & B") && has("DAV:", "href", "/dav/ws/%C3%BC.txt"),
            "{answer}"
        );
        assert!(
            has("DAV:", "href", "opaquelocktoken:07070707-0707-0707-0707-070707070707"),
            "{answer}"
        );
        lock.owner_xml.clear();
        lock.token.clear();
        let answer = lock_response_xml(&lock, &super::Mount::of("/dav").href(&root));
        assert!(
            answer.contains("<D:owner>ana</D:owner>") && answer.contains("DAV:no-lock"),
            "{answer}"
        );
    }

    #[test]
    fn incomplete_lockinfo_is_rejected() {
        for bad in [
            "<lockinfo/>",
            "<lockinfo xmlns=\"DAV:\"/>",
            "<lockinfo xmlns=\"DAV:\"><lockscope><exclusive/></lockscope></lockinfo>",
            "<lockinfo xmlns=\"DAV:\"><lockscope><exclusive/><shared/></lockscope><locktype>\
             <write/></locktype></lockinfo>",
        ] {
            assert_eq!(info(bad), None, "{bad}");
        }
    }

    #[test]
    fn only_deep_locks_cover_descendants() {
        let path = |text: &str| -> UserPath { text.parse().expect("a path") };
        let seen = |text: &str, deep, fence| {
            let lock = LockRecord { deep, fence, ..LockRecord::default() };
            SeenLock { lock, path: path(text), own: false }
        };
        let all = [
            seen("ws", true, 1),
            seen("ws/a", true, 2),
            seen("ws/a", false, 3),
            seen("ws/a/m", false, 4),
            seen("ws/a/m/x", true, 5),
        ];
        let listed = ListingLocks::of(&path("ws/a"), all.to_vec());
        let covering = |text| {
            listed.covering(&path(text)).iter().map(|seen| seen.lock.fence).collect::<Vec<_>>()
        };
        assert_eq!(
            (covering("ws/a"), covering("ws/a/m"), covering("ws/a/n")),
            (vec![3, 1, 2], vec![4, 1, 2], vec![1, 2])
        );
        let mut large = seen("ws", true, 6);
        large.lock.owner_xml = "x".repeat(4_000);
        let many = ListingLocks::of(&path("ws"), vec![large; 192]);
        assert!((10..20).contains(&many.covering(&path("ws/a")).len()));
        assert!(many.has_more(&path("ws/a"), &many.covering(&path("ws/a"))));
    }
}
