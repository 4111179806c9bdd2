//! Grants and denials as administrators edit them, and questions about the rights that result.

use skep_metadata::wire::meta::v1::{LocateAnswer, Query, StatQuery, answer, query};
use skep_ports::error_code::Failure;

use super::Service;
use crate::request::context::RequestContext;
use crate::service::files::tree::entry_id;
use crate::service::paths::place::Place;

mod abandoned_locks;
pub(crate) mod acl;
pub(crate) mod acl_rows;
pub(crate) mod closed_names;
pub(crate) mod example_policies;
pub(crate) mod explanation;
pub(crate) mod file_rules;
mod grant_edit;
pub(crate) mod holders;
mod open_alone;
mod policy_row;
pub(crate) mod security;

impl Service {
    /// Finds an entry with its notes and ancestors without checking rights, to see who has access.
    async fn target_at(
        &self,
        place: &Place,
        context: &RequestContext,
    ) -> Result<LocateAnswer, Failure> {
        place.refuse_top_level()?;
        let missing = || Failure::not_found(&place.path().to_string());
        let stat = StatQuery { path: Some(place.entry()), with_meta: true, ..StatQuery::default() };
        let question = Query { what: Some(query::What::Stat(stat)), reach: None };
        let found = self.metadata().query(place.group(), question, context.deadline()).await?;
        let Some(answer::What::Entry(entry)) = found.what else { return Err(missing()) };
        let located = self.located(place.datasource(), entry_id(&entry), context).await?;
        Ok(LocateAnswer { entry: Some(entry), ..located.ok_or_else(missing)? })
    }
}
