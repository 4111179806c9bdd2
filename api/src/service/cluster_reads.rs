//! Reads on behalf of the cluster instead of a user, for the search index and thumbnails.
//!
//! The results ignore all rights, so they must not reach a caller unchecked.

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{Answer, ContentQuery, Query, answer, query};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_ports::{ByteStream, ReadRequest};
use tokio::time::Instant;

use super::Service;
use super::content::unrestored;
use crate::limits;

impl Service {
    /// Public: the search index reads everything. Its hits are checked for each caller.
    pub(crate) async fn query_as_cluster(
        &self,
        datasource: DatasourceId,
        what: query::What,
    ) -> Result<Answer, Failure> {
        let question = Query { what: Some(what), reach: None };
        let deadline = Instant::now() + limits::METADATA_WAIT;
        Ok(self.metadata().query(datasource.into(), question, deadline).await?)
    }

    /// Returns the stamp of a datasource's last command. It can be ahead of every clock.
    ///
    /// Public: a stamp reveals nothing about any entry.
    pub(crate) async fn last_stamp(&self, datasource: DatasourceId) -> Result<u64, Failure> {
        Ok(self.query_as_cluster(datasource, query::What::Totals(Default::default())).await?.stamp)
    }

    /// Streams a range, which must lie within the content and not be empty.
    ///
    /// Public: texts and thumbnails are made once, and shown only with the file's proof.
    pub(crate) async fn read_as_cluster(
        &self,
        datasource: DatasourceId,
        wanted: ContentQuery,
    ) -> Result<ByteStream, Failure> {
        let (reader, offset, length) = (Bytes::new(), wanted.offset, wanted.length);
        let wanted = ContentQuery { chunks_max: limits::CHUNKS_PER_PAGE, ..wanted };
        match self.query_as_cluster(datasource, query::What::Content(wanted)).await?.what {
            Some(answer::What::Content(first)) => {
                unrestored::check_range(self, datasource, &first, offset..offset + length).await?;
                let request =
                    ReadRequest { datasource, reader, connection: None, first, offset, length };
                Ok(self.chunks().read(request))
            }
            _ => Err(Failure::not_found("the file's content")),
        }
    }
}
