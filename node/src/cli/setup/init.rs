//! `skep init`: creates a cluster with this node as its first member.

use std::path::{Path, PathBuf};

use clap::Args;
use skep_cluster::disks::file_system::check_apart;
use skep_cluster::encryption::AtRest;
use skep_cluster::identity::KEY_NOT_EXPORTED_MARK;
use skep_devices::durable_file;
use skep_placement::profile::Profile;
use zeroize::Zeroizing;

use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, output};
use crate::form::{FormOptions, Formed, HomeLayout, form};
use crate::password;

const AFTER_HELP: &str = "\
Creates the cluster's certificate authority and master key, the datasources pydiods1 and
personal, the workspaces common-files and personal-files, and the user admin.

Also prints a recovery sheet with the master key. Keep it secret and store it away from the
cluster's machines: it decrypts all of the cluster's other keys.

Examples:
  skep init
  skep init --admin-password-file /run/secrets/admin
  skep init --profile 4+2 --spread";

/// Creates a cluster with this node as its first member; then start it with `skep node`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct InitArguments {
    #[command(flatten)]
    source: ConfigSource,
    /// Reads the password of the user admin from the first line of this file. If omitted, a
    /// password is generated and printed once.
    #[arg(long, value_name = "FILE")]
    admin_password_file: Option<PathBuf>,
    /// Redundancy profile: auto adapts to the number of nodes; K+M stores K data and M parity
    /// shards; K+M/zone spreads them over zones.
    #[arg(long, default_value = "auto", value_name = "PROFILE", value_parser = profile)]
    profile: ProfileChoice,
    /// Spreads the users' homes over several Raft groups, so that more nodes serve more people. A
    /// batch can then change only one home.
    #[arg(long)]
    spread: bool,
    /// Encrypts all that the cluster stores, also on the nodes that join it. Without the master key
    /// or the recovery sheet, all files are then lost. The key file must not share a file system
    /// with the data folder or a device.
    #[arg(long)]
    encrypt: bool,
    /// Accepts a key beside the data, for a cluster that is only tried out (set by `skep dev`).
    #[arg(long, hide = true)]
    throwaway: bool,
}

/// The value of `--profile`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProfileChoice {
    /// The profile adapts to the number of nodes.
    Auto,
    /// The profile is fixed.
    Fixed(Profile),
}

/// Parses `auto`, `K+M` or `K+M/DOMAIN`.
pub(crate) fn profile(text: &str) -> Result<ProfileChoice, String> {
    match text {
        "auto" => Ok(ProfileChoice::Auto),
        text => text
            .parse()
            .map(ProfileChoice::Fixed)
            .map_err(|error: skep_placement::profile::InvalidProfile| error.to_string()),
    }
}

/// Reads a secret from the first line of a file.
pub(crate) fn read_secret(path: &Path) -> Result<Zeroizing<String>, CliError> {
    let bytes = durable_file::read(path, 64 * 1024)?.map(Zeroizing::new);
    let bytes =
        bytes.ok_or_else(|| CliError::usage(format!("{} does not exist", path.display())))?;
    let text = std::str::from_utf8(&bytes)
        .map_err(|_not_text| CliError::usage(format!("{} is not text", path.display())))?;
    match text.lines().next().unwrap_or_default() {
        "" => Err(CliError::usage(format!("the first line of {} is empty", path.display()))),
        line => Ok(Zeroizing::new(line.to_owned())),
    }
}

pub(crate) fn run(arguments: &InitArguments) -> Result<(), CliError> {
    let config = arguments.source.load()?;
    let devices: Vec<_> = config.devices.iter().map(|device| device.path.as_path()).collect();
    check_apart(&devices).map_err(|refusal| CliError::usage(refusal.to_string()))?;
    if arguments.encrypt && !arguments.throwaway {
        skep_cluster::encryption::require_key_apart(&config).map_err(CliError::usage)?;
    }
    let (admin_password, generated) = match &arguments.admin_password_file {
        Some(path) => (read_secret(path)?, false),
        None => (password::generate(), true),
    };
    crate::telemetry::init_logging(&skep_cluster::config::logging::LoggingOptions {
        filter: "warn".to_owned(),
        ..config.log
    })
    .map_err(|error| CliError::usage(error.to_string()))?;
    let profile = match arguments.profile {
        ProfileChoice::Auto => None,
        ProfileChoice::Fixed(profile) => Some(profile),
    };
    let options = FormOptions {
        admin_password: admin_password.clone(),
        profile,
        homes: if arguments.spread { HomeLayout::Spread } else { HomeLayout::OneGroup },
        at_rest: AtRest::encrypted_if(arguments.encrypt),
    };
    let formed = block_on(async {
        form(&config, options).await.map_err(|error| CliError::failed(error.to_string()))
    })?;
    print_summary(&formed, &config.file, generated.then_some(admin_password.as_str()));
    let remedy =
        "the cluster exists, so run `skep key export`, and later `skep user password admin`";
    if let Err(lost) = output::confirm_secret(remedy) {
        let mark = config.node.data_dir.join(KEY_NOT_EXPORTED_MARK);
        if let Err(error) = durable_file::write(&mark, b"", durable_file::MODE_SECRET) {
            output::note(&format!("cannot record that the sheet is missing: {error}"));
        }
        return Err(lost);
    }
    if arguments.encrypt {
        output::note(
            "the cluster is encrypted: if its key and this sheet are lost, so are all files",
        );
    }
    output::note(&config.lone_node_warning());
    super::config_file::note_file_systems(&config);
    Ok(())
}

fn print_summary(formed: &Formed, file: &Path, generated_password: Option<&str>) {
    output::line(format!("created cluster {} with this node as node 1", formed.cluster));
    if let Some(password) = generated_password {
        output::line(format!(
            "\n\
             administrator: admin\n\
             password:      {password}\n\
             (shown only once; change it with `skep user password admin`)"
        ));
    }
    output::line(
        "\n---- recovery sheet: print it, keep it secret, and store it away from the machines ----",
    );
    output::line(formed.recovery_sheet.trim_end());
    output::line(format!("authority sha256 {}", formed.authority_sha256));
    output::line("---- end of the recovery sheet; `skep key export` prints it again ----\n");
    output::line(format!("start the node with: skep node --config {}", file.display()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_are_read() {
        assert_eq!(profile("auto"), Ok(ProfileChoice::Auto));
        assert_eq!(profile("4+2/zone"), Ok(ProfileChoice::Fixed("4+2/zone".parse().unwrap())));
        assert!(profile("4-2").unwrap_err().contains("k+m"));
    }

    #[test]
    fn a_secret_is_the_first_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("secret");
        assert!(read_secret(&path).unwrap_err().to_string().contains("does not exist"));
        std::fs::write(&path, "\nsecond").unwrap();
        assert!(read_secret(&path).unwrap_err().to_string().contains("empty"));
        std::fs::write(&path, "pass word\r\nsecond").unwrap();
        assert_eq!(read_secret(&path).unwrap().as_str(), "pass word");
    }
}
