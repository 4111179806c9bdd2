//! The requests by which programs save a file. Only these know the names of temporary files.

use serde::{Deserialize, Serialize};

use super::protocols::{Client, Transfer};
use super::steps::{Content, Pause};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Recipe {
    RenameOver,
    Word,
    /// Word, with a pause after it has written the temporary file.
    SlowWord,
    Vim,
    MacOs,
    /// Keeps the old file as a numbered backup.
    Emacs,
    Finder,
    DeleteAndRename,
    /// A script replaces the file by a draft that has an older version.
    FromDraft,
}

enum Action<'a> {
    Put(&'a str),
    PutEmpty(&'a str),
    Move { from: &'a str, to: &'a str },
    Delete(&'a str),
    Wait,
}

impl Recipe {
    pub(super) const ALL: [Self; 9] = [
        Self::RenameOver,
        Self::Word,
        Self::SlowWord,
        Self::Vim,
        Self::MacOs,
        Self::Emacs,
        Self::Finder,
        Self::DeleteAndRename,
        Self::FromDraft,
    ];

    /// Returns true if the program deletes the file under its own name, which ends its shares.
    pub(super) fn deletes_first(self) -> bool {
        matches!(self, Self::Finder | Self::DeleteAndRename)
    }

    /// Returns true if the manual promises that the file stays itself, and nothing else remains.
    pub(super) fn is_seamless(self) -> bool {
        !matches!(self, Self::SlowWord | Self::Emacs | Self::FromDraft)
    }

    /// Returns the name under which the old file is set aside.
    pub(super) fn backup_name(self, name: &str, Content(number): Content) -> String {
        match self {
            Self::Word => format!("~WRL{number:04}.tmp"),
            Self::Vim => format!("{name}~"),
            Self::MacOs => format!("{name}.sb-{number:08x}-Kq3ZtA"),
            Self::Emacs => format!("{name}.~{number}~"),
            _ => format!("{name}.bak"),
        }
    }

    /// Saves a file, and returns true if all requests were acknowledged. A `draft` takes the place
    /// of the temporary file.
    pub(super) async fn play(
        self,
        mut client: Client<'_>,
        file: &str,
        draft: Option<String>,
        content: Content,
    ) -> bool {
        use Action::{Delete, Move, Put, PutEmpty, Wait};
        let (folder, name) = file.rsplit_once('/').expect("a file is in a workspace");
        let backup = &format!("{folder}/{}", self.backup_name(name, content));
        let new = &draft.unwrap_or_else(|| format!("{folder}/~WRD{:04}.tmp", content.0));

        let set_aside = Move { from: file, to: backup };
        let fill = Move { from: new, to: file };
        let actions = match self {
            Self::RenameOver => vec![Put(new), fill],
            Self::Word | Self::MacOs | Self::FromDraft => {
                vec![Put(new), set_aside, fill, Delete(backup)]
            }
            Self::SlowWord => vec![Put(new), Wait, set_aside, fill, Delete(backup)],
            Self::Vim => vec![set_aside, Put(file), Delete(backup)],
            Self::Emacs => vec![set_aside, Put(file)],
            Self::Finder => vec![Delete(file), PutEmpty(file), Put(file)],
            Self::DeleteAndRename => vec![Put(new), Delete(file), fill],
        };
        if matches!(self, Self::Finder | Self::MacOs) {
            client.agent = "WebDAVFS/3.0.0 (03008000) Darwin/24.1.0 (arm64)";
        }
        for action in actions {
            let is_done = match action {
                Put(path) => client.put(path, &content.text()).await,
                PutEmpty(path) => client.put(path, "").await,
                Move { from, to } => client.transfer(Transfer::Move, from, to).await,
                Delete(path) => client.delete(path).await,
                Wait => {
                    client.world.node.skip_seconds(Pause::SixteenSeconds.seconds()).await;
                    true
                }
            };
            if !is_done {
                return false;
            }
        }
        true
    }
}
