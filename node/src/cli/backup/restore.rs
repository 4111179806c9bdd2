//! `skep restore-cluster --from`: makes the first node of a cluster from an off-site backup.

use std::path::Path;

use serde_json::json;
use skep_cluster::config::Config;
use skep_cluster::disks::file_system::is_key_in_memory;
use skep_cluster::encryption::AtRest;
use skep_cluster::master_key::MasterKey;

use super::access::{TargetOptions, read_sheet};
use super::display::moment;
use crate::backup::BackupError;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::first_node::RestoredKeys;
use crate::backup::offsite::key_change::{ExposedSecrets, KeyChange};
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::manifest::BackupManifest;
use crate::backup::offsite::target::IfNew;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::backup::offsite::{first_node, new_key, verify};
use crate::cli::errors::CliError;
use crate::cli::output;

const NEXT_STEPS: &str = "
The metadata is restored. Next:
  1. Start this node.
  2. Add the other nodes with `skep join-token` and `skep join`, and start them.
  3. Run `skep backup fill TARGET`. Until it ends, files above 4 KiB cannot be read.
  4. Mail, webhooks and backups are paused. Unless this is a drill, run `skep worker resume NAME`
     for mail, webhooks and backup, and then `skep backup schedule TARGET`.";

const NEXT_STEPS_WITH_NEW_KEY: &str = "
The metadata is restored. Next:
  1. Print the new recovery sheet with `skep key export`, store it safely, and start this node.
  2. Make sure that no other node has the old join secret (rpc.join_secret_file), or it would give
     the new key to whoever knows that secret.
  3. Add the other nodes with `skep join-token` and `skep join`, and start them.
  4. Run `skep backup fill TARGET --sheet OLD_SHEET`. Until then, files above 4 KiB cannot be read.
  5. Mail, webhooks and backups are paused. Unless this is a drill, run `skep worker resume NAME`
     for mail, webhooks and backup.
  6. Run and schedule backups to an empty target. Keep the old sheet until one has succeeded.";

/// The arguments of a restore from a target.
pub(in crate::cli) struct OffsiteRestore<'a> {
    pub(in crate::cli) location: &'a TargetLocation,
    pub(in crate::cli) backup: Option<&'a str>,
    pub(in crate::cli) sheet: Option<&'a Path>,
    pub(in crate::cli) options: &'a TargetOptions,
    pub(in crate::cli) yes: bool,
    pub(in crate::cli) force: bool,
    pub(in crate::cli) encrypt: bool,
    pub(in crate::cli) new_key: bool,
}

impl OffsiteRestore<'_> {
    pub(in crate::cli) async fn run(&self, config: &Config) -> Result<(), CliError> {
        let (options, key_file) = (self.options, &config.node.master_key_file);
        let master = match self.sheet {
            Some(sheet) => read_sheet(sheet)?,
            None => MasterKey::load(key_file)?,
        };
        let target = options.open(self.location, &master, IfNew::Refuse).await?;
        let manifest = BackupManifest::read(&target, self.backup).await?;
        let (summary, meter) = (&manifest.summary, WorkMeter::default());
        let encrypted = self.encrypt || manifest.encrypted;
        first_node::require_empty(config)?;
        if self.encrypt && !manifest.encrypted {
            skep_cluster::encryption::require_key_apart(config).map_err(CliError::usage)?;
        }
        if self.new_key && is_key_in_memory(config) {
            return Err(CliError::usage(format!(
                "nothing was changed, because {} is in memory, so a restart would lose the new \
                 key; set `node.master_key_file` to a disk, at least until its sheet is printed",
                key_file.display()
            )));
        }
        self.check_key(config, &master)?;
        let work = options.watch(&meter, async {
            let catalog = Catalog::load(&target, &options.scratch_or_temporary(), &meter).await?;
            meter.begin("checking the backup", 0);
            let missing = self.check(&catalog, &summary.id).await?;
            if !self.yes {
                return Ok((missing, None));
            }
            let (stored, mut change) = self.store_key(config, &master)?;
            let key = AtRest::encrypted_if(encrypted).key(&stored);
            let keys = RestoredKeys { cluster: stored.cluster(), key, change: change.as_mut() };
            first_node::restore(config, keys, &catalog, &manifest, &meter).await?;
            Ok((missing, change.map(KeyChange::finish)))
        });
        let (missing, exposed) = work.await?;
        let result = json!({
            "backup": summary,
            "missing_chunks": missing,
            "restored": self.yes,
            "encrypted": encrypted,
            "new_key": self.new_key,
            "known_to_old_key": exposed,
        });
        options.print(&result, || {
            let (made_at, size) = (moment(summary.made_at), output::bytes(summary.total_bytes));
            output::line(format!("backup {}, made at {made_at}, holds {size}", summary.id));
            output::line(if encrypted {
                "the new cluster is encrypted at rest"
            } else {
                "the new cluster is not encrypted at rest; --encrypt would change that"
            });
            if self.new_key {
                show_key_change(config, exposed.as_ref());
            }
            if self.yes {
                let steps = if self.new_key { NEXT_STEPS_WITH_NEW_KEY } else { NEXT_STEPS };
                output::line(steps.replace("TARGET", &self.location.to_string()));
            }
        });
        if !self.yes {
            output::note("nothing was changed; to proceed, run the command again with --yes");
        }
        Ok(())
    }

    /// Fails if the key that the cluster will get does not fit what the node already holds.
    fn check_key(&self, config: &Config, of_backup: &MasterKey) -> Result<(), OffsiteError> {
        if !self.new_key {
            return first_node::refuse_other_restore(config, Some(of_backup.cluster()));
        }
        match new_key::drawn_before(config) {
            Err(error @ BackupError::KeyInPlace(_)) => {
                first_node::refuse_other_restore(config, None)?;
                Err(error.into())
            }
            drawn => first_node::refuse_other_restore(config, drawn?.map(|key| key.cluster())),
        }
    }

    /// Stores and returns the master key of the restored cluster.
    fn store_key(
        &self,
        config: &Config,
        of_backup: &MasterKey,
    ) -> Result<(MasterKey, Option<KeyChange>), CliError> {
        if !self.new_key {
            of_backup.store(&config.node.master_key_file)?;
            return Ok((of_backup.clone(), None));
        }
        let new = new_key::store(config)?;
        let change = KeyChange::between(of_backup, &new)?;
        Ok((new, Some(change)))
    }

    /// Returns the number of missing chunks, if the operator has accepted their loss.
    async fn check(&self, catalog: &Catalog, id: &str) -> Result<u64, CliError> {
        let found = verify::trace(catalog, id).await?;
        match found.missing_chunks {
            _ if found.damaged_metadata => Err(OffsiteError::MissingPage.into()),
            count @ 1.. if !self.force => Err(CliError::failed(format!(
                "nothing was changed, because {count} chunks of backup {id} are damaged or \
                 missing; choose another with --backup, or accept the loss with --force"
            ))),
            count => Ok(count),
        }
    }
}

fn show_key_change(config: &Config, exposed: Option<&ExposedSecrets>) {
    output::line("it gets a new id, master key and certificate authority, and new OIDC keys");
    if let Some(file) = &config.rpc.join_secret_file {
        output::line(format!("{} gets a new join secret, for all nodes", file.display()));
    }
    let Some(exposed) = exposed else { return };
    let mut rows = Vec::new();
    for (kind, names) in [
        ("second factor", exposed.second_factors.as_slice()),
        ("S3 key", exposed.s3_keys.as_slice()),
        ("connector", exposed.connectors.as_slice()),
        ("webhook", exposed.webhooks.as_slice()),
        ("mail server", exposed.mail_server.as_slice()),
        ("unsent mail", exposed.unsent_mails.as_slice()),
    ] {
        rows.extend(names.iter().map(|name| vec![kind.to_owned(), name.clone()]));
    }
    output::heading("still valid, and known to whoever has the old key");
    output::table(&["secret", "name"], rows, "none");
}
