//! Opens a file as a listing of the same request has shown it, whatever its name is by now.

use skep_metadata::wire::meta::v1::{ContentQuery, EntryPath, answer, query};
use skep_placement::ids::{EntryId, VersionId};
use skep_ports::error_code::Failure;

use super::{OpenFile, OpenRequest};
use crate::auth::rights::{Authorized, ReadContent, Subject};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::{Service, id_bytes, required};

impl Service {
    /// Opens the version of the file that was listed at the proof's place. The ids must come from
    /// that listing, and never from a client.
    pub(crate) async fn open_listed(
        &self,
        proof: Authorized<ReadContent, Place>,
        (file, version): (EntryId, VersionId),
        context: &RequestContext,
    ) -> Result<OpenFile, Failure> {
        let asked = OpenRequest::default();
        if proof.subject().instant() != 0 {
            return self.open_file(proof, asked, context).await;
        }
        let mut proof = proof.into_reading();
        let question = query::What::Content(ContentQuery {
            path: Some(EntryPath::new(id_bytes(file.0), Vec::new())),
            version: id_bytes(version.0),
            chunks_max: limits::CHUNKS_PER_PAGE,
            was_listed: true,
            ..ContentQuery::default()
        });
        let answer::What::Content(first) = self.ask(&mut proof, question, context).await? else {
            return Err(Failure::not_found(&proof.subject().shown()));
        };
        let entry = required(first.entry.clone(), "entry")?;
        let version = required(first.version.clone(), "version")?;
        Ok(OpenFile { service: self.clone(), proof, first, asked, entry, version })
    }
}
