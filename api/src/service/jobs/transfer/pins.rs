//! Records which entries the paths of a copy or move name when it is queued.
//!
//! Invariant: a job transfers only those sources, and only into that target folder, even if it is
//! run again much later. Another entry that has taken the name may have other readers.

use std::sync::Arc;

use skep_ports::error_code::Failure;

use crate::auth::rights::{Action, Authorized, WriteTree};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::{StatRequest, entry_id};
use crate::service::jobs::{TransferParameters, TransferSources};
use crate::service::paths::place::Place;

impl Service {
    /// Adds the ids of the sources and of the target's folder to `parameters`, and keeps
    /// those that the client has sent. A missing path gets none, as an earlier job may create it.
    pub(in crate::service::jobs) async fn pin_entries(
        &self,
        target: &Authorized<WriteTree, Place>,
        sources: TransferSources,
        parameters: &mut TransferParameters,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let ids = &mut parameters.node_ids;
        match sources {
            TransferSources::Copy(proofs) => self.pin_sources(proofs, ids, context).await?,
            TransferSources::Move(proofs) => self.pin_sources(proofs, ids, context).await?,
        }
        if !parameters.target_folder.is_empty() {
            return Ok(());
        }
        let place = target.subject();
        let folder = match place.path().parent() {
            _ if parameters.target_parent => place.clone(),
            Some(parent) if !place.is_workspace_root() => place.with_path(parent),
            _ => return Ok(()),
        };
        let view = self.metadata().system(context.continued().deadline()).await?;
        // This can fail, because a scoped token may cover the target but not its parent folder. The
        // folder's id is then not recorded.
        let proof = Authorized::<WriteTree, _>::decide(&view, Arc::clone(target.who()), folder);
        drop(view);
        if let Ok(proof) = proof {
            parameters.target_folder = self.id_at(proof, context).await?;
        }
        Ok(())
    }

    async fn pin_sources<A: Action>(
        &self,
        proofs: Vec<Authorized<A, Place>>,
        ids: &mut Vec<String>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        ids.resize(proofs.len(), String::new());
        for (proof, id) in proofs.into_iter().zip(ids).filter(|(_, id)| id.is_empty()) {
            *id = self.id_at(proof, context).await?;
        }
        Ok(())
    }

    /// Returns the id of the entry at a place, or an empty string if there is none.
    async fn id_at<A: Action>(
        &self,
        mut proof: Authorized<A, Place>,
        context: &RequestContext,
    ) -> Result<String, Failure> {
        let context = context.continued();
        let found = self.stat_if_exists(&mut proof, StatRequest::default(), &context).await?;
        Ok(found.map(|entry| entry_id(&entry).to_string()).unwrap_or_default())
    }
}
