//! The failures of commands on a backup target.

use std::path::PathBuf;

use skep_devices::durable_file::FileError;
use skep_metadata::store::StateError;
use skep_placement::ids::ClusterId;
use skep_ports::outside::ExchangeFault;

use crate::backup::BackupError;

/// A failure of a command on a backup target.
#[derive(Debug, thiserror::Error)]
pub(crate) enum OffsiteError {
    #[error(
        "there are no S3 credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, in the \
         environment or in the file of --credentials, or ask for this machine's role with \
         --instance-credentials"
    )]
    NoCredentials,
    #[error("line {line} of the credentials {why}")]
    CredentialsLine { line: usize, why: &'static str },
    #[error("the S3 setting {name} {why}")]
    Setting { name: String, why: &'static str },
    #[error("cannot {action} {place}: {}", root_cause(source))]
    Store { action: &'static str, place: String, source: Box<object_store::Error> },
    #[error("cannot use the target: {0}")]
    Exchange(#[from] ExchangeFault),
    #[error("the listing of {0} does not end")]
    EndlessListing(String),
    #[error(
        "the target's answers about {0} contradict each other; check its server and any proxy, and \
         repeat the command"
    )]
    Contradiction(String),
    #[error("{0} does not answer")]
    Silent(String),
    #[error("{0} is not a backup target; is its name right, and its disk mounted?")]
    NoTarget(String),
    #[error("{0} holds other files; name an empty folder or prefix")]
    Foreign(String),
    #[error("the target has format {0}, which needs a newer version of skep")]
    Format(u32),
    #[error("{0} is damaged; it holds no data, so delete it and repeat the command")]
    Label(String),
    #[error("the server does not answer like S3; AWS_ENDPOINT_URL must name its API, not a page")]
    NotS3,
    #[error(
        "the key or recovery sheet does not open this target: it belongs to cluster {key}, and \
         the target to cluster {target}. After a restore with --new-key, old backups need the old \
         sheet (--sheet), and new ones an empty target"
    )]
    WrongKey { key: ClusterId, target: String },
    #[error("the target holds no complete backup; `skep backup run` continues an unfinished one")]
    NoBackup,
    #[error("there is no backup {0}; `skep backup list` shows the backups")]
    UnknownBackup(String),
    #[error("the manifest of backup {0} is damaged; `skep backup list` shows the others")]
    DamagedManifest(String),
    #[error("metadata of this backup is damaged or missing; `skep backup verify` checks them all")]
    MissingPage,
    #[error(
        "nothing was removed, because backup {0} is damaged; run `skep backup verify` and a new \
         backup, which copies again what it can, and give up the rest with --remove ID"
    )]
    KeepsDamaged(String),
    #[error("nothing was removed, because no backup would be left")]
    KeepsNothing,
    #[error(
        "a `skep backup {0}` is using the target; wait for it, or if it was killed, run `skep \
         backup unlock`"
    )]
    Locked(&'static str),
    #[error("this command has lost its lock on the target; repeat it")]
    LockLost,
    #[error("chunk {0} was damaged on its way from the node; repeat the command")]
    WrongChunk(String),
    #[error("the backup has no {path:?}; a path begins with one of: {}", known.join(", "))]
    NoSuchPath { path: String, known: Vec<String> },
    #[error(
        "the backup has no {0:?}. If that was deleted before, look in the folder `recycle_bin` of \
         its workspace or home, or choose an older backup from `skep backup list` with --backup"
    )]
    NoSuchFile(String),
    #[error("{} is not empty, and nothing is ever overwritten; use an empty folder", .0.display())]
    NotEmpty(PathBuf),
    #[error(
        "{} is not empty: it is a device, which may hold newer files than the backup. If only its \
         node's data folder is lost, `skep backup DIR --offline` can save them. Otherwise use an \
         empty folder",
        .0.display()
    )]
    HoldsDevice(PathBuf),
    #[error(
        "this node holds an earlier restore with another master key. To continue that one, use \
         --new-key only if it did. To give up its data, move {} to a safe place, empty \
         {folders}, and repeat this command",
        key_file.display()
    )]
    OtherRestore { key_file: PathBuf, folders: String },
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    State(#[from] StateError),
}

/// Returns the innermost cause, such as a refused connection or an S3 server's own message.
pub(super) fn root_cause(mut cause: &dyn std::error::Error) -> String {
    while let Some(inner) = cause.source() {
        cause = inner;
    }
    let text = cause.to_string();
    match (element(&text, "Code"), element(&text, "Message")) {
        (Some(code), Some(message)) => format!("{message} ({code})"),
        _ => text.replace(char::is_control, " "),
    }
}

pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    let (_, rest) = xml.split_once(format!("<{name}>").as_str())?;
    rest.split('<').next()
}
