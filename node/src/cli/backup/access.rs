//! The arguments with which commands open a backup target.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use clap::Args;
use skep_cluster::master_key::MasterKey;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;

use crate::backup::offsite::credentials::BucketCredentials;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::target::{BackupTarget, IfNew};
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, DEFAULT_CONFIG};

const FILE_BYTES_MAX: u64 = 64 << 10;

/// The options of every command on a target.
#[derive(Debug, Args)]
pub(in crate::cli) struct TargetOptions {
    /// A file with AWS_ACCESS_KEY_ID=…, AWS_SECRET_ACCESS_KEY=…, and if needed AWS_REGION=… and
    /// AWS_ENDPOINT_URL=…. Without it, they are read from the environment.
    #[arg(long, value_name = "FILE")]
    credentials: Option<PathBuf>,
    /// Asks the cloud's metadata service for the credentials of this machine or container.
    #[arg(long)]
    instance_credentials: bool,
    /// The folder for a temporary copy of the metadata [default: the data folder for a run or a
    /// fill, and otherwise $TMPDIR or /var/tmp].
    #[arg(long, value_name = "DIR")]
    pub(super) scratch: Option<PathBuf>,
    /// Prints the result as JSON, and no lines of progress.
    #[arg(long)]
    pub(in crate::cli) json: bool,
}

impl TargetOptions {
    pub(super) fn credentials(&self, of: &TargetLocation) -> Result<BucketCredentials, CliError> {
        let mut credentials = match (of, &self.credentials) {
            (TargetLocation::Folder(_), _) => BucketCredentials::default(),
            (_, Some(file)) => BucketCredentials::parse(&read_text(file)?)?,
            (_, None) => BucketCredentials::from_environment(),
        };
        credentials.from_instance = self.instance_credentials;
        Ok(credentials)
    }

    pub(super) async fn open(
        &self,
        location: &TargetLocation,
        master: &MasterKey,
        if_new: IfNew,
    ) -> Result<BackupTarget, CliError> {
        Ok(BackupTarget::open(location, &self.credentials(location)?, master, if_new).await?)
    }

    /// Avoids /tmp, which is often kept in memory.
    pub(super) fn scratch_or_temporary(&self) -> PathBuf {
        let chosen = self.scratch.clone().or_else(|| std::env::var_os("TMPDIR").map(From::from));
        chosen.unwrap_or_else(|| PathBuf::from("/var/tmp"))
    }
}

/// A target and its key, for the commands that need no cluster.
#[derive(Debug, Args)]
pub(super) struct TargetAccess {
    /// A folder, or s3://BUCKET/PREFIX.
    target: TargetLocation,
    /// A file with the text of the recovery sheet.
    #[arg(long, value_name = "FILE")]
    sheet: Option<PathBuf>,
    /// A node's configuration file, whose master key is used if there is no --sheet.
    #[arg(long, value_name = "FILE", env = "SKEP_CONFIG", hide_env_values = true)]
    config: Option<PathBuf>,
    #[command(flatten)]
    pub(super) options: TargetOptions,
}

impl TargetAccess {
    pub(super) async fn open(&self) -> Result<BackupTarget, CliError> {
        let master = match (&self.sheet, self.config.clone()) {
            (Some(sheet), _) => read_sheet(sheet)?,
            (None, config) if config.is_some() || Path::new(DEFAULT_CONFIG).exists() => {
                let source = ConfigSource { config, set: Vec::new() };
                MasterKey::load(&source.load()?.node.master_key_file)?
            }
            (None, _) => {
                return Err(CliError::usage("backups are encrypted: give --sheet or --config"));
            }
        };
        self.options.open(&self.target, &master, IfNew::Refuse).await
    }
}

pub(super) fn read_sheet(file: &Path) -> Result<MasterKey, CliError> {
    let text = zeroize::Zeroizing::new(read_text(file)?);
    Ok(MasterKey::parse(text.as_bytes(), &file.display().to_string())?)
}

fn read_text(file: &Path) -> Result<String, CliError> {
    let bytes = durable_file::read(file, FILE_BYTES_MAX)?;
    let bytes = bytes.ok_or_else(|| FileError::at("read", file)(ErrorKind::NotFound.into()))?;
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| CliError::usage(format!("{} is not text in UTF-8", file.display())))
}
