//! The names and addresses of all users, teams and user groups, prepared for searches. Each node
//! keeps one copy, and builds it again after any of them has changed.
//!
//! Invariant: the directory only suggests ids. Callers read each with the viewer's rights.

mod audience;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use memchr::memmem::Finder;
use skep_metadata::state::people::RoleHolder;
use skep_metadata::state::resource_policy::Subjects;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use self::audience::{Audience, CircleMembers};
use crate::search::folded_words;
use crate::service::Service;

/// The directory that this node has built last.
#[derive(Default)]
pub(in crate::service) struct DirectoryCache(Mutex<Option<Arc<Directory>>>);

/// All contacts at one revision, in the order of their positions.
#[derive(Default)]
pub(crate) struct Directory {
    revision: u64,
    entries: Vec<DirectoryEntry>,
    /// The searchable texts of all entries, one after another.
    text: String,
    /// The offset of each entry in `text`.
    starts: Vec<usize>,
    /// The indexes of the entries that each audience might see, in ascending order.
    by_audience: BTreeMap<Audience, Vec<usize>>,
}

pub(crate) struct DirectoryEntry {
    pub(crate) id: RecordId,
    /// The key by which contacts are sorted and paged.
    pub(crate) position: String,
    /// The searchable form of the name and the login.
    names: String,
    /// The searchable form of the address.
    address_words: String,
    /// The address in lower case.
    address: String,
}

/// The terms that a contact must all contain, in any order and regardless of case and accents.
pub(crate) struct NameSearch {
    terms: Vec<String>,
    covers_addresses: bool,
}

/// Returns the directory of a view. It may read all people, so call it on a blocking thread.
pub(crate) fn of(service: &Service, view: &SystemView) -> Result<Arc<Directory>, Failure> {
    let revision = view.holders_revision()?;
    // Requests that arrive during a build wait for it, instead of repeating it.
    let mut cached = service.directory.0.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(directory) = cached.as_ref().filter(|it| it.revision == revision) {
        return Ok(Arc::clone(directory));
    }
    // It outlives the request, and belongs to no account.
    let directory = skep_heap::uncounted(|| build(view, revision))?;
    Ok(Arc::clone(cached.insert(Arc::new(directory))))
}

impl Directory {
    /// Returns the matching contacts whose positions come after `after`.
    pub(crate) fn find<'a>(
        &'a self,
        search: &'a NameSearch,
        after: &str,
        viewer: &Subjects,
    ) -> impl Iterator<Item = &'a DirectoryEntry> {
        let first = self.entries.partition_point(|entry| entry.position.as_str() <= after);
        let everybody = viewer.circles().is_empty().then(|| self.candidates(search, first));
        let mut near = Vec::new();
        for audience in Audience::all_with(viewer).filter(|_| !viewer.circles().is_empty()) {
            let indexes = self.by_audience.get(&audience).into_iter().flatten().copied();
            near.extend(indexes.filter(|index| *index >= first));
        }
        near.sort_unstable();
        near.dedup();
        let near = near.into_iter().map(|index| &self.entries[index]);
        everybody.into_iter().flatten().chain(near).filter(move |entry| search.matches(entry))
    }

    /// Returns the entries from `first` on that have the longest term. One pass over adjacent texts
    /// is many times quicker than a look at each entry.
    fn candidates<'a>(
        &'a self,
        search: &'a NameSearch,
        first: usize,
    ) -> impl Iterator<Item = &'a DirectoryEntry> {
        let term = search.terms.iter().max_by_key(|term| term.len());
        let finder = Finder::new(term.map_or("", String::as_str));
        let mut next = first;
        std::iter::from_fn(move || {
            let from = *self.starts.get(next)?;
            let found = from + finder.find(&self.text.as_bytes()[from..])?;
            next = self.starts.partition_point(|start| *start <= found);
            self.entries.get(next - 1)
        })
    }

    fn push(&mut self, entry: DirectoryEntry) {
        self.starts.push(self.text.len());
        self.text.extend([entry.names.as_str(), entry.address_words.as_str()]);
        self.entries.push(entry);
    }

    /// Returns the users who have this address, whether or not they have confirmed it.
    pub(crate) fn users_at(&self, address: &str) -> impl Iterator<Item = RecordId> {
        let address = address.to_lowercase();
        let owners = self.entries.iter().filter(move |entry| entry.address == address);
        owners.filter(|entry| !entry.address.is_empty()).map(|entry| entry.id)
    }
}

impl NameSearch {
    /// Returns a search in names and logins.
    pub(crate) fn new(text: &str) -> Self {
        let pieces = text.split(|letter: char| letter.is_whitespace() || letter == ',');
        let term = |piece: &str| match folded_words(piece).trim_start() {
            "" => piece.to_lowercase(),
            words => words.to_owned(),
        };
        let terms = pieces.filter(|piece| !piece.is_empty()).map(term).collect();
        Self { terms, covers_addresses: false }
    }

    pub(crate) fn with_addresses(self) -> Self {
        Self { covers_addresses: true, ..self }
    }

    /// Returns true if these texts together contain all terms.
    pub(crate) fn is_in<'a>(&self, texts: impl IntoIterator<Item = &'a String>) -> bool {
        let words: String = texts.into_iter().map(|text| searchable(text)).collect();
        self.terms.iter().all(|term| words.contains(term.as_str()))
    }

    fn matches(&self, entry: &DirectoryEntry) -> bool {
        self.terms.iter().all(|term| {
            entry.names.contains(term.as_str())
                || (self.covers_addresses && entry.address_words.contains(term.as_str()))
        })
    }
}

fn build(view: &SystemView, revision: u64) -> Result<Directory, Failure> {
    let members = CircleMembers::read(view)?;
    let users = view.each_user().map(|user| user.map(RoleHolder::User));
    let roles = view.each_role().map(|role| role.map(RoleHolder::Role));
    let groups = view.user_groups()?.into_iter().map(RoleHolder::Group).map(Ok);
    let mut found = Vec::new();
    for holder in users.chain(roles).chain(groups) {
        let holder = holder?;
        found.push((entry_of(&holder), members.audiences_of(&holder)));
    }
    found.sort_unstable_by(|(left, _), (right, _)| left.position.cmp(&right.position));
    let mut directory = Directory { revision, ..Directory::default() };
    for (entry, audiences) in found {
        for audience in audiences {
            directory.by_audience.entry(audience).or_default().push(directory.entries.len());
        }
        directory.push(entry);
    }
    Ok(directory)
}

fn entry_of(holder: &RoleHolder) -> DirectoryEntry {
    let mut entry = DirectoryEntry {
        id: holder.id(),
        position: format!("{}  {}", holder.label().to_lowercase(), holder.id()),
        names: searchable(holder.label()),
        address_words: String::new(),
        address: String::new(),
    };
    if let RoleHolder::User(user) = holder {
        if user.login != holder.label() {
            entry.names.push_str(&searchable(&user.login));
        }
        entry.address_words = searchable(&user.email);
        entry.address = user.email.to_lowercase();
    }
    entry
}

/// Returns a line with the folded words, and one with the signs that are no part of a word.
fn searchable(text: &str) -> String {
    let signs = text.chars().filter(|letter| !letter.is_alphanumeric() && !letter.is_whitespace());
    format!("{}\n{}\n", folded_words(text), signs.collect::<String>())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use skep_metadata::wire::meta::v1::UserRecord;

    use super::*;

    fn person(name: &str) -> DirectoryEntry {
        entry_of(&RoleHolder::User(UserRecord {
            login: "u0815".to_owned(),
            display_name: name.to_owned(),
            email: "Post.Box@example.org".to_owned(),
            ..UserRecord::default()
        }))
    }

    #[test]
    fn names_match_word_by_word() {
        for (name, search, expected) in [
            ("Anna Müller", "muller", true),
            ("Anna Müller", "MÜLLER,anna", true),
            ("Anna Mu\u{308}ller", " müll  an ", true),
            ("Anna Müller", "0815 anna", true),
            ("Anna Müller", "muller bert", false),
            ("Anna Müller", "-", false),
            ("Søren Groß", "gross soren", true),
            ("Seán O’Neill", "o'neill", true),
            ("山田 太郎", "山田太郎", true),
            ("山田太郎", "太郎　山田", true),
            ("R & D 🐝", "🐝 &", true),
        ] {
            assert_eq!(NameSearch::new(search).matches(&person(name)), expected, "{search}");
        }
    }

    #[test]
    fn addresses_match_only_on_request() {
        let search = NameSearch::new("post.box@example");
        assert!(!search.matches(&person("Anna")));
        assert!(search.with_addresses().matches(&person("Anna")));
        assert!(!NameSearch::new("post@example.org").with_addresses().matches(&person("Anna")));
    }

    proptest! {
        #[test]
        fn the_candidates_include_every_match_once(
            names in prop::collection::vec("[abü ]{0,4}", 0..8),
            text in "[abu ]{0,4}",
            first in 0..9_usize,
        ) {
            let mut directory = Directory::default();
            for name in &names {
                directory.push(person(name));
            }
            let search = NameSearch::new(&text);
            let matching = |entry| search.matches(entry).then_some(std::ptr::from_ref(entry));
            let found: Vec<_> = directory.candidates(&search, first).filter_map(matching).collect();
            let all: Vec<_> = directory.entries.iter().skip(first).filter_map(matching).collect();
            prop_assert_eq!(found, all);
        }

        #[test]
        fn a_name_finds_its_person_in_any_order(
            words in prop::collection::vec("[a-zA-ZäÖßéłσ山田.&'-]{1,6}", 1..4),
        ) {
            let reversed: Vec<_> = words.iter().rev().map(String::as_str).collect();
            let has_letters = |word: &&str| word.chars().any(char::is_alphanumeric);
            prop_assume!(reversed.iter().all(has_letters));
            prop_assert!(NameSearch::new(&reversed.join(" ")).matches(&person(&words.join(" "))));
        }
    }
}
