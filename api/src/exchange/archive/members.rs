//! Plans the archive of many members of one folder.
//!
//! All members share the folder's proof, so each costs no more memory than in an archive of the
//! whole folder.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{Archive, DownloadProof, audit_withheld};
use crate::app::Caller;
use crate::auth::rights::ReadContent;
use crate::service::content::unrestored;
use crate::service::files::tree::{StatRequest, entry_id, is_folder};
use crate::service::files::tree_walk::TreeWalk;
use crate::service::paths::user_path::UserPath;

/// Lists the named members and everything below them.
pub(crate) async fn plan(
    caller: &Caller,
    folder: &UserPath,
    names: &BTreeSet<&str>,
) -> Result<Archive, Failure> {
    let proof = caller.at::<ReadContent>(folder)?;
    if proof.subject().is_top_level() {
        // Each root has rights of its own.
        let roots = names.iter().map(|name| folder.child(name)).collect::<Result<Vec<_>, _>>()?;
        return Archive::plan(caller, &roots).await;
    }
    if names.is_empty() {
        return Err(Failure::new(ErrorCode::BadRequest, "names: select at least one item"));
    }
    let proof_of = |name: &str| -> Result<DownloadProof, Failure> {
        proof.also_in_part(caller.view(), &folder.child(name)?)
    };
    let service = caller.service();
    let mut archive = Archive::empty(caller)?;
    let mut subfolders = Vec::new();
    for name in names {
        let mut member = proof_of(name)?;
        let context = caller.context().continued();
        let entry = service.stat_if_exists(&mut member, StatRequest::default(), &context).await?;
        let entry =
            entry.ok_or_else(|| Failure::not_found(&member.subject().path().to_string()))?;
        archive.add(vec![(*name).to_owned()], &entry)?;
        if is_folder(&entry) {
            archive.memory.add_entry(&entry, &[])?;
            subfolders.push((*name, entry));
        } else if member.reach().is_some() {
            // A restriction on downloading it would otherwise break the archive half way.
            let version = VersionId::try_from(entry.version.as_ref()).unwrap_or_default();
            service.open_listed(member, (entry_id(&entry), version), &context).await?;
        }
    }
    let mut stamps = BTreeMap::new();
    for (name, entry) in subfolders {
        let member = proof_of(name)?;
        let datasource = member.subject().datasource();
        let stamp = match stamps.get(&datasource) {
            Some(stamp) => *stamp,
            None => service.last_stamp(datasource).await?,
        };
        stamps.insert(datasource, stamp);
        let mut walk = TreeWalk::pinned(member, &entry, stamp);
        while walk.has_more() {
            for mut found in walk.next_page(caller).await? {
                if !found.is_of_bin() {
                    found.names.insert(0, name.to_owned());
                    archive.add(found.names, &found.entry.unwrap_or_default())?;
                }
            }
        }
        audit_withheld(caller, &walk);
    }
    archive.selected.push((proof, String::new()));
    archive.check_names_differ()?;
    unrestored::check_all(service)?;
    Ok(archive)
}
