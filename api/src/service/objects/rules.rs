//! Reads and changes the rules of a bucket: its versioning, expiry and object lock.

use skep_metadata::wire::meta::v1::{
    RootRules, SetRootRules, answer, key_command, query, set_root_rules,
};
use skep_ports::error_code::Failure;

use super::{buckets, expiry_rights, on_keys, read_only};
use crate::app::Caller;
use crate::auth::rights::{ReadTree, WriteTree};
use crate::service::files::tree::absent_or_fault;

/// Returns the rules of a workspace, which are empty unless it was created as a bucket.
pub(crate) async fn get(caller: &Caller, bucket: &str) -> Result<RootRules, Failure> {
    let workspace = buckets::find(caller, bucket)?;
    if !buckets::is_bucket(&workspace) {
        return Ok(RootRules::default());
    }
    let mut proof = caller.at::<ReadTree>(&bucket.parse()?)?.browsing();
    let asked = query::What::RootRules(proof.subject().root().base);
    match caller.service().ask(&mut proof, asked, &caller.context().continued()).await? {
        answer::What::RootRules(rules) => Ok(rules),
        other => Err(absent_or_fault(proof.subject(), Some(other))),
    }
}

/// Changes one part of a bucket's rules, if the caller may configure it.
pub(crate) async fn set(
    caller: &Caller,
    bucket: &str,
    part: set_root_rules::Part,
) -> Result<(), Failure> {
    let workspace = buckets::configurable(caller, bucket)?;
    let proof = caller.at::<WriteTree>(&bucket.parse()?)?;
    if let set_root_rules::Part::Expiry(sent) = &part
        && !caller.is_admin()
    {
        let stored = get(caller, bucket).await?.expiry.unwrap_or_default();
        Box::pin(expiry_rights::check(caller, &proof, &stored.rules, sent)).await?;
    }
    let set = SetRootRules { root: proof.subject().root().base, part: Some(part) };
    let set = on_keys(key_command::What::SetRules(set));
    caller.service().propose_tree(&proof, set, &caller.context().continued()).await?;
    Box::pin(read_only::mark(caller.service(), &workspace, &caller.context().continued())).await
}
