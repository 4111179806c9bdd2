//! `skep restore-cluster --from`: makes the first node of a cluster from an off-site backup.

use std::path::Path;

use serde_json::json;

use super::access::{TargetOptions, read_sheet};
use super::display::moment;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::manifest::BackupManifest;
use crate::backup::offsite::target::IfNew;
use crate::backup::offsite::work_meter::WorkMeter;
use crate::backup::offsite::{first_node, verify};
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::config::Config;
use crate::encryption::AtRest;
use crate::master_key::MasterKey;

const NEXT_STEPS: &str = "
The metadata is restored. Next:
  1. Start this node.
  2. Add the other nodes with `skep join-token` and `skep join`, and start them.
  3. Run `skep backup fill TARGET`. Until it ends, files above 4 KiB cannot be read.
  4. Unless this is a drill, run `skep backup schedule TARGET` again.";

/// The arguments of a restore from a target.
pub(in crate::cli) struct OffsiteRestore<'a> {
    pub(in crate::cli) location: &'a TargetLocation,
    pub(in crate::cli) backup: Option<&'a str>,
    pub(in crate::cli) sheet: Option<&'a Path>,
    pub(in crate::cli) options: &'a TargetOptions,
    pub(in crate::cli) yes: bool,
    pub(in crate::cli) force: bool,
    pub(in crate::cli) encrypt: bool,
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
        let key = AtRest::encrypted_if(encrypted).key(&master);
        first_node::require_empty(config)?;
        let work = options.watch(&meter, async {
            let catalog = Catalog::load(&target, &options.scratch_or_temporary(), &meter).await?;
            meter.begin("checking the backup", 0);
            let missing = self.check(&catalog, &summary.id).await?;
            if self.yes {
                master.store(key_file)?;
                first_node::restore(config, master.cluster(), key, &catalog, &manifest, &meter)
                    .await?;
            }
            Ok(missing)
        });
        let missing = work.await?;
        let result = json!({
            "backup": summary,
            "missing_chunks": missing,
            "restored": self.yes,
            "encrypted": encrypted,
        });
        options.print(&result, || {
            let (made_at, size) = (moment(summary.made_at), output::bytes(summary.total_bytes));
            output::line(format!("backup {}, made at {made_at}, holds {size}", summary.id));
            output::line(if encrypted {
                "the new cluster is encrypted at rest"
            } else {
                "the new cluster is not encrypted at rest; --encrypt would change that"
            });
            if self.yes {
                output::line(NEXT_STEPS.replace("TARGET", &self.location.to_string()));
            }
        });
        if !self.yes {
            output::note("nothing was changed; to proceed, run the command again with --yes");
        }
        Ok(())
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
