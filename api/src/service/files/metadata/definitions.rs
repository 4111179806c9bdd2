//! Saves or deletes several namespaces at once.
//!
//! Invariant: a refused request changes none of them.

use std::collections::BTreeSet;

use skep_metadata::state::saved_form::SavedForm;
use skep_metadata::wire::meta::v1::workspace_command::What;
use skep_metadata::wire::meta::v1::{
    ChangeNamespaces, DeleteNamespace, NamespaceRecord, PutNamespace, ResourcePolicy,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::value::Definition;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;
use crate::service::revision::{check_revision, check_save};
use crate::service::{Service, is_outdated};

impl Service {
    /// Stores namespaces, each sent with the revision that was read, and returns them as stored.
    pub(crate) async fn put_namespaces(
        &self,
        proof: Authorized<Administer, Cluster>,
        mut sent: Vec<(NamespaceRecord, String)>,
        context: &RequestContext,
    ) -> Result<Vec<NamespaceRecord>, Failure> {
        check_distinct(sent.iter().map(|(record, _)| &record.name))?;
        sent.iter_mut().try_for_each(|(record, _)| complete(record))?;
        loop {
            let view = self.metadata().system(context.deadline()).await?;
            let mut change = ChangeNamespaces::default();
            for (record, revision) in &sent {
                let was = view.namespace_definition(&record.name)?;
                let changed_at_was = was.as_ref().map_or(0, |was| was.changed_at);
                check_revision(revision, changed_at_was)?;
                if let Some(was) = was {
                    let forms = (SavedForm::of_namespace(&was), SavedForm::of_namespace(record));
                    check_save(&view, self.now_micros(), revision, forms)?;
                }
                change.put.push(PutNamespace {
                    namespace: Some(record.clone()),
                    changed_at_was,
                    ..PutNamespace::default()
                });
            }
            let done = self.change_all(&proof, change, context).await;
            if !is_outdated(&done, context) {
                done?;
                break;
            }
        }
        // Only the stored records have the new revisions.
        let view = self.metadata().system(context.continued().deadline()).await?;
        sent.into_iter()
            .map(|(record, _)| Ok(view.namespace(&record.name)?.unwrap_or(record)))
            .collect()
    }

    /// Deletes the definitions of namespaces.
    pub(crate) async fn delete_namespaces(
        &self,
        proof: Authorized<Administer, Cluster>,
        names: Vec<String>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        check_distinct(names.iter())?;
        let delete = names.into_iter().map(|name| DeleteNamespace { name }).collect();
        self.change_all(&proof, ChangeNamespaces { put: Vec::new(), delete }, context).await
    }

    async fn change_all(
        &self,
        proof: &Authorized<Administer, Cluster>,
        change: ChangeNamespaces,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if change.put.len() + change.delete.len() > 1 {
            return self.change_namespaces(proof, What::ChangeNamespaces(change), context).await;
        }
        for put in change.put {
            self.change_namespaces(proof, What::PutNamespace(put), &context.continued()).await?;
        }
        for delete in change.delete {
            self.change_namespaces(proof, What::DeleteNamespace(delete), &context.continued())
                .await?;
        }
        Ok(())
    }
}

fn check_distinct<'a>(mut names: impl Iterator<Item = &'a String>) -> Result<(), Failure> {
    let mut seen = BTreeSet::new();
    let Some(name) = names.find(|name| !seen.insert(*name)) else { return Ok(()) };
    Err(Failure::new(ErrorCode::BadRequest, format!("Namespaces: {name:.64} is named twice")))
}

/// Checks a namespace's definition, and gives it the default policies if it has none.
fn complete(record: &mut NamespaceRecord) -> Result<(), Failure> {
    Definition::parse(&record.json_definition).map_err(|why| {
        Failure::new(ErrorCode::BadRequest, format!("{}: JsonDefinition: {why}", record.name))
    })?;
    if record.policies.is_empty() {
        let policy = |subject: &str, action: &str| ResourcePolicy {
            subject: subject.to_owned(),
            action: action.to_owned(),
            allow: true,
            conditions_json: String::new(),
        };
        record.policies =
            vec![policy("profile:standard", "READ"), policy("profile:admin", "WRITE")];
    }
    Ok(())
}
