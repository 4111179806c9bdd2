//! The one table of all that Skep does differently for a program, by its user agent.
//! `docs/reference/client-quirks.md` lists it for users.
//!
//! Anybody can send any user agent, so no quirk may give a right.

use skep_metadata::wire::meta::v1::RequestFacts;

/// A behaviour of some programs that needs another answer than everybody else gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Quirk {
    /// It removes what a listing lacks, together with unsent changes.
    MirrorsListings,
    /// It knows a file by `oc:id`, so it cannot have stored the hashed numbers of `oc:fileid`.
    LastingFileIds,
    /// It may end its whole sync if one download gets 503.
    StopsWhenUnavailable,
    /// It can sign in by OAuth. Others that get the offer no longer ask for a password.
    OAuthOffer,
    /// If a local folder is gone that it may not delete, it deletes the members instead.
    EmptiesKeptFolders,
    /// It sends some saves as a deletion and an upload.
    DeletesBeforeSaving,
    /// Its users report that it connects very slowly if it is told the free space.
    NoFreeSpace,
    /// It takes a folder for a file unless it is redirected, which not all others would follow.
    FolderRedirect,
    /// Its sync lists one level at a time, and deletes whatever it finds.
    SyncsByLevels,
    /// It mirrors a folder by removing whatever its source lacks, even if it never had that.
    RemovesUnknownFiles,
    /// It deletes the path after a failed upload.
    DeletesAfterFailure,
    /// It creates folders that may exist, without saying so.
    CreatesExistingFolders,
    /// It exits with success even if its copy job has failed.
    IgnoresFailedCopies,
    /// It repeats a failed upload with only the bytes that it had not yet read.
    RetriesWithTail,
    /// It refuses an answer with a field that Cells lacks.
    OnlyCellsFields,
}

/// The way to recognise a program in a user agent.
enum Mark {
    Prefix(&'static str),
    AnyOf(&'static [&'static str]),
    AllOf(&'static [&'static str]),
}

struct KnownClient {
    mark: Mark,
    quirks: &'static [Quirk],
}

const CLIENTS: &[KnownClient] = &[
    // Nextcloud's and ownCloud's desktop clients.
    KnownClient {
        mark: Mark::AnyOf(&["mirall"]),
        quirks: &[Quirk::MirrorsListings, Quirk::LastingFileIds, Quirk::StopsWhenUnavailable],
    },
    KnownClient {
        mark: Mark::AllOf(&["mirall/", "ownCloud"]),
        quirks: &[Quirk::OAuthOffer, Quirk::EmptiesKeptFolders],
    },
    KnownClient { mark: Mark::AnyOf(&["owncloudcmd"]), quirks: &[Quirk::EmptiesKeptFolders] },
    KnownClient {
        mark: Mark::AnyOf(&[
            "Nextcloud-android",
            "Nextcloud-iOS",
            "ownCloud-android",
            "ownCloud-iOS",
            "ownCloudApp/",
        ]),
        quirks: &[Quirk::LastingFileIds],
    },
    // Finder.
    KnownClient {
        mark: Mark::AnyOf(&["WebDAVFS"]),
        quirks: &[Quirk::DeletesBeforeSaving, Quirk::NoFreeSpace],
    },
    KnownClient { mark: Mark::AnyOf(&["davfs2"]), quirks: &[Quirk::DeletesBeforeSaving] },
    KnownClient {
        mark: Mark::Prefix("lftp"),
        quirks: &[Quirk::FolderRedirect, Quirk::RemovesUnknownFiles],
    },
    KnownClient {
        mark: Mark::AnyOf(&["rclone"]),
        quirks: &[Quirk::SyncsByLevels, Quirk::RemovesUnknownFiles, Quirk::DeletesAfterFailure],
    },
    // `cec`, Cells' command line client.
    KnownClient {
        mark: Mark::AnyOf(&["cells-client"]),
        quirks: &[
            Quirk::CreatesExistingFolders,
            Quirk::IgnoresFailedCopies,
            Quirk::RetriesWithTail,
        ],
    },
    // Cells' Android app, and other programs that are built on its Java SDK.
    KnownClient {
        mark: Mark::AnyOf(&["com.pydio.", "PydioCells", "CellsJava", "Cells SDK Java"]),
        quirks: &[Quirk::OnlyCellsFields],
    },
];

impl Quirk {
    /// Returns true if the program that sent a request has this quirk.
    pub(crate) fn applies(self, facts: &RequestFacts) -> bool {
        self.applies_to(&facts.user_agent)
    }

    pub(crate) fn applies_to(self, user_agent: &str) -> bool {
        CLIENTS.iter().any(|client| client.quirks.contains(&self) && client.mark.is_in(user_agent))
    }
}

impl Mark {
    fn is_in(&self, user_agent: &str) -> bool {
        match self {
            Self::Prefix(word) => user_agent.starts_with(word),
            Self::AnyOf(words) => words.iter().any(|word| user_agent.contains(word)),
            Self::AllOf(words) => words.iter().all(|word| user_agent.contains(word)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_has_the_quirks_of_every_row_that_matches() {
        let owncloud = "Mozilla/5.0 (Linux) mirall/5.3.1 (ownCloud, debian)";
        let nextcloud = "Mozilla/5.0 (Linux) mirall/3.7.3 (Nextcloud, debian)";
        assert!(Quirk::MirrorsListings.applies_to(owncloud));
        assert!(Quirk::OAuthOffer.applies_to(owncloud));
        assert!(!Quirk::OAuthOffer.applies_to(nextcloud));
        assert!(!Quirk::OAuthOffer.applies_to("ownCloud-android/4.2"));
        assert!(Quirk::FolderRedirect.applies_to("lftp/4.9.2"));
        assert!(!Quirk::FolderRedirect.applies_to("curlftpfs"));
    }

    #[test]
    fn the_manual_has_a_row_for_each_quirk_of_each_mark() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/client-quirks.md");
        let page = std::fs::read_to_string(page).unwrap();
        let mut rows = page.lines().filter(|line| line.starts_with("| ")).skip(1);
        for client in CLIENTS {
            let words = match &client.mark {
                Mark::Prefix(word) => std::slice::from_ref(word),
                Mark::AnyOf(words) | Mark::AllOf(words) => words,
            };
            let first = rows.next().unwrap();
            assert!(words.iter().all(|word| first.contains(&format!("`{word}`"))), "{first}");
            for quirk in &client.quirks[1..] {
                assert!(rows.next().unwrap().starts_with("| | |"), "{quirk:?}");
            }
        }
        assert_eq!(rows.next(), None);
    }
}
