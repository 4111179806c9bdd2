//! Writes versions from bytes that are already stored.

use skep_metadata::wire::meta::v1::{
    NewContent, PutFile, TreeCommand, command, new_content, tree_command,
};
use skep_ports::error_code::Failure;

use super::extras::PutExtras;
use super::upload_pin::UploadPin;
use super::{OpenFile, PutRequest, PutResult};
use crate::auth::rights::{Authorized, WriteContent};
use crate::request::context::RequestContext;
use crate::service::Service;
use crate::service::files::tree::entry_of;
use crate::service::paths::place::Place;

impl Service {
    /// Writes a version as if `source` were downloaded and uploaded, but shares its content. The
    /// target must be in the same datasource.
    pub(crate) async fn put_shared(
        &self,
        proof: Authorized<WriteContent, Place>,
        source: OpenFile,
        request: PutRequest,
        extras: PutExtras,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        let size = source.size();
        let datasource = source.place().datasource();
        assert_eq!(datasource, proof.subject().datasource(), "the id would name another content");
        source.audit_read(context);
        let (blake3, md5) = (source.version.blake3, source.version.md5);
        let put = PutFile {
            size,
            blake3,
            md5,
            ..self.put_command(proof.subject(), UploadPin::AT_COMMIT, &request, extras)?
        };
        let from = new_content::From::Content(source.version.content);
        self.commit_stored(proof, put, from, context).await
    }

    /// Commits a version whose chunks the group already owns, so a refusal frees nothing.
    pub(super) async fn commit_stored(
        &self,
        mut proof: Authorized<WriteContent, Place>,
        mut put: PutFile,
        from: new_content::From,
        context: &RequestContext,
    ) -> Result<PutResult, Failure> {
        self.ensure_home(&mut proof, context).await?;
        put.content = Some(NewContent { from: Some(from), key_version: 0 });
        // Only a version with properties may lack a hash.
        put.properties.get_or_insert_default();
        let place = proof.subject();
        let what =
            command::What::Tree(TreeCommand { what: Some(tree_command::What::PutFile(put)) });
        let proposed = self.propose_stored(&proof, what, context).await;
        let proposed = proposed.map_err(|failure| failure.at(&place.path().to_string()))?;
        Ok(PutResult { created: proposed.done.created, entry: entry_of(proposed, place)? })
    }
}
