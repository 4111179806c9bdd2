//! One pass through a bucket, in pages. It reads only below the prefixes of the enabled rules.

use bytes::Bytes;
use skep_placement::chunk::hash;
use skep_placement::ids::{DatasourceId, EntryId, RecordId};

use crate::keys::{KeptKey, MultipartKey};
use crate::query::{Found, list_keys};
use crate::state::access::reach::Sight;
use crate::state::ages::Ages;
use crate::state::buckets::expiry::{self, Deadline, ExpiringBucket};
use crate::state::buckets::hold;
use crate::state::buckets::object::ObjectName;
use crate::state::files::{path, tree};
use crate::state::implicit::NamedFolders;
use crate::state::limits::EXPIRY_PAGE_ROWS;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::system_view::SystemView;
use crate::wire::meta::v1::expire_object::What;
use crate::wire::meta::v1::expiry_rule::Expiration;
use crate::wire::meta::v1::{
    Actor, Command, CurrentRecord, ExpireObject, ExpiredUpload, ExpiryFilter, ExpiryRule,
    ExpiryRules, KeyCommand, KeysQuery, ListedKey, TreeCommand, command, key_command, tree_command,
};

/// The name under which the audit log and the feed show an expiry.
const ACTOR: &str = "skep:lifecycle";
/// The attribute of a workspace that was created as a bucket.
const BUCKET_MARK: &str = "S3_BUCKET";

/// A range of rows, with the place at which its next page begins.
#[derive(Debug)]
enum Scan {
    Keys { prefix: String, after: String },
    Kept { prefix: String, wanted: KeptRows, from: Option<KeptKey> },
    Uploads { from: MultipartKey },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KeptRows {
    Noncurrent,
    TopMarkers,
}

#[derive(Debug)]
pub(super) struct Pass {
    pub(super) rules: ExpiryRules,
    pub(super) began_at: u64,
    /// The stamp of the bucket's last change before the pass.
    pub(super) tree_changed_at: u64,
    /// The earliest deadline of a current version, even if it has passed.
    pub(super) first_key_due_at: u64,
    /// The earliest of all deadlines that lay ahead.
    pub(super) next_due_at: u64,
    /// The scans that are left, with the next one last.
    scans: Vec<Scan>,
}

impl Pass {
    pub(super) fn new(rules: ExpiryRules, tree_changed_at: u64, began_at: u64) -> Self {
        let kept = |wanted| move |prefix| Scan::Kept { prefix, wanted, from: None };
        let keys = |prefix| Scan::Keys { prefix, after: String::new() };
        let ends_keys = |rule: &ExpiryRule| {
            matches!(rule.expiration, Some(Expiration::Days(_) | Expiration::Date(_)))
        };
        // Markers are searched last, because the other scans may leave them alone on their keys.
        let mut scans = Vec::new();
        scans
            .extend(prefixes(&rules, |it| it.expiration.is_some()).map(kept(KeptRows::TopMarkers)));
        scans.extend(prefixes(&rules, ExpiryRule::ends_noncurrent).map(kept(KeptRows::Noncurrent)));
        scans.extend(prefixes(&rules, ends_keys).map(keys));
        if rules.enabled().any(|rule| rule.upload_days != 0) {
            let from = MultipartKey { owner: RecordId::default(), upload: RecordId::default() };
            scans.push(Scan::Uploads { from });
        }
        let never = u64::MAX;
        Self {
            rules,
            began_at,
            tree_changed_at,
            first_key_due_at: never,
            next_due_at: never,
            scans,
        }
    }

    /// Leaves out the current versions, whose first deadline is known.
    pub(super) fn skip_keys(&mut self, due_at: u64) {
        self.scans.retain(|scan| !matches!(scan, Scan::Keys { .. }));
        self.first_key_due_at = due_at;
        self.next_due_at = due_at;
    }

    /// Ends the pass, and lets the next one skip nothing.
    pub(super) fn abandon(&mut self) {
        self.scans.clear();
        self.first_key_due_at = 0;
    }

    pub(super) fn is_finished(&self) -> bool {
        self.scans.is_empty()
    }

    pub(super) fn page(&mut self, search: &Search<'_>) -> Result<Vec<Command>, StateError> {
        let due = match self.scans.pop() {
            Some(Scan::Keys { prefix, after }) => self.keys(search, prefix, after)?,
            Some(Scan::Kept { prefix, wanted, from }) => self.kept(search, prefix, wanted, from)?,
            Some(Scan::Uploads { from }) => self.uploads(search, &from)?,
            None => Vec::new(),
        };
        Ok(due.into_iter().map(command_of).collect())
    }

    fn keys(
        &mut self,
        search: &Search<'_>,
        prefix: String,
        after: String,
    ) -> Result<Vec<ExpireObject>, StateError> {
        let bucket = &search.bucket;
        let root = Some(path::of_id(bucket.root));
        let query =
            KeysQuery { root, prefix, after, limit: EXPIRY_PAGE_ROWS, ..KeysQuery::default() };
        let mut due = Vec::new();
        let Found::Keys(page) = list_keys::list(&Sight::new(bucket.state, None), &query)? else {
            return Ok(due);
        };
        if let Some(last) = page.keys.last().filter(|_| page.more) {
            self.scans.push(Scan::Keys { prefix: query.prefix, after: last.key.clone() });
        }
        for ListedKey { key, current, .. } in page.keys {
            let Some(current) = current else { continue };
            let Some(deadline) = bucket.of_current(&key, &current)? else { continue };
            self.first_key_due_at = self.first_key_due_at.min(deadline.due_at(&search.ages));
            if self.is_due(search, deadline) {
                due.extend(search.expire_current(&key, &current)?);
            }
        }
        Ok(due)
    }

    fn kept(
        &mut self,
        search: &Search<'_>,
        prefix: String,
        wanted: KeptRows,
        from: Option<KeptKey>,
    ) -> Result<Vec<ExpireObject>, StateError> {
        let ExpiringBucket { state, root, .. } = search.bucket;
        let from = from.unwrap_or_else(|| ObjectName { root, key: prefix.clone() }.kept(u64::MAX));
        let mut due = Vec::new();
        for (count, row) in (0..).zip(read::rows_from(state, &[&root], &from)) {
            let (key, kept) = row?;
            if !key.key.0.starts_with(&prefix) {
                break;
            }
            if count == EXPIRY_PAGE_ROWS {
                self.scans.push(Scan::Kept { prefix, wanted, from: Some(key) });
                break;
            }
            if (kept.superseded_at == 0) == (wanted == KeptRows::TopMarkers)
                && search.bucket.of_kept(&key, &kept)?.is_some_and(|it| self.is_due(search, it))
            {
                let name = ObjectName { root, key: key.key.0 };
                if !hold::is_held(state, &name, key.id.0, search.ages.now())? {
                    due.push(search.expire(&name.key, What::Kept(key.id.0)));
                }
            }
        }
        Ok(due)
    }

    fn uploads(
        &mut self,
        search: &Search<'_>,
        from: &MultipartKey,
    ) -> Result<Vec<ExpireObject>, StateError> {
        let mut due = Vec::new();
        let mut rows = 0;
        for row in read::rows_from(search.bucket.state, &[], from) {
            let (key, upload) = row?;
            if rows >= u64::from(EXPIRY_PAGE_ROWS) {
                self.scans.push(Scan::Uploads { from: key });
                break;
            }
            rows += 1;
            if upload.workspace == search.workspace.0.as_slice()
                && search.bucket.of_upload(&upload).is_some_and(|it| self.is_due(search, it))
            {
                // The command releases every part.
                rows += upload.parts;
                let named =
                    ExpiredUpload { owner: key.owner.0.to_vec().into(), id: upload.id.clone() };
                due.push(search.expire(expiry::key_of(&upload), What::Upload(named)));
            }
        }
        Ok(due)
    }

    /// Returns true if a deadline has passed, and otherwise remembers it.
    fn is_due(&mut self, search: &Search<'_>, deadline: Deadline<'_>) -> bool {
        let due_at = deadline.due_at(&search.ages);
        let is_ahead = due_at > search.ages.now();
        if is_ahead {
            self.next_due_at = self.next_due_at.min(due_at);
        }
        !is_ahead
    }
}

/// Returns the fewest prefixes that cover the chosen rules.
fn prefixes(
    rules: &ExpiryRules,
    is_chosen: fn(&ExpiryRule) -> bool,
) -> impl Iterator<Item = String> {
    let chosen = rules.enabled().filter(|rule| is_chosen(rule));
    let all = chosen.map(|rule| rule.filter.as_ref().map_or("", ExpiryFilter::prefix));
    // No key has a NUL, and no row can be sought by one.
    let mut all: Vec<&str> = all.filter(|prefix| !prefix.contains('\0')).collect();
    all.sort_unstable();
    all.dedup_by(|later, earlier| later.starts_with(*earlier));
    all.into_iter().map(str::to_owned)
}

/// A bucket, as one page sees it.
pub(super) struct Search<'a> {
    pub(super) bucket: ExpiringBucket<'a>,
    ages: Ages,
    workspace: RecordId,
    has_bin: bool,
    named: NamedFolders<'a>,
}

impl<'a> Search<'a> {
    /// Returns `None` if the folder is no bucket any more. Nobody could change its rules then.
    pub(super) fn of(
        state: &'a dyn ReadState,
        view: &'a SystemView,
        datasource: DatasourceId,
        root: EntryId,
        clock: u64,
    ) -> Result<Option<Self>, StateError> {
        let Some(bucket) = ExpiringBucket::at(state, root)? else { return Ok(None) };
        for workspace in view.workspaces_at(datasource, root)? {
            if let Some(record) = view.workspace(workspace)?
                && record.owner.is_empty()
                && record.attributes.contains_key(BUCKET_MARK)
            {
                let named = NamedFolders::of(view, datasource, workspace)?;
                let ages = Ages::read(state, clock)?;
                let has_bin = !record.skip_recycle;
                return Ok(Some(Self { bucket, ages, workspace, has_bin, named }));
            }
        }
        Ok(None)
    }

    fn expire(&self, key: &str, what: What) -> ExpireObject {
        ExpireObject {
            path: Some(expiry::path_of(self.bucket.root, key)),
            key: key.to_owned(),
            what: Some(what),
            ..ExpireObject::default()
        }
    }

    /// Returns `None` for a folder that must keep its shares and rights.
    fn expire_current(
        &self,
        key: &str,
        current: &CurrentRecord,
    ) -> Result<Option<ExpireObject>, StateError> {
        let entry = read::stored_id(&current.entry, "an entry id")?;
        let Some(located) = path::locate(self.bucket.state, entry)? else { return Ok(None) };
        if located.is_folder() && self.named.contains(&current.entry)? {
            return Ok(None);
        }
        let parents = located.chain.into_iter().rev().take_while(|it| *it != self.bucket.root);
        let mut expire = self.expire(key, What::Current(current.changed_at));
        expire.removable = self.named.removable(parents.map(tree::bytes_of))?;
        expire.is_restricted = self.named.closes_name(&current.entry)?;
        if self.has_bin {
            let unique = [entry.0.as_slice(), &self.ages.now().to_be_bytes()].concat();
            expire.bin = Bytes::copy_from_slice(&hash(&unique)).slice(..16);
        }
        Ok(Some(expire))
    }
}

fn command_of(expire: ExpireObject) -> Command {
    let what =
        tree_command::What::Key(KeyCommand { what: Some(key_command::What::Expire(expire)) });
    Command {
        actor: Some(Actor { login: ACTOR.to_owned(), ..Actor::default() }),
        what: Some(command::What::Tree(TreeCommand { what: Some(what) })),
        ..Command::default()
    }
}
