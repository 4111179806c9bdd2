//! The calls for security policies and the audit log. Auditors may read the log, and all the
//! rest is for administrators.

pub(crate) mod audit;
pub(crate) mod chart;
mod in_use;
mod log_message;
pub(crate) mod policies;
mod references;

use crate::app::Caller;
use crate::auth::duties::oversee;
use crate::exchange::wire::RestRequest;
use skep_ports::error_code::{ErrorCode, Failure};

/// Authenticates an administrator, before the body is parsed.
async fn administrator(request: &RestRequest) -> Result<Caller, Failure> {
    let caller = request.caller().await?;
    let _proof = caller.administer()?;
    Ok(caller)
}

/// Authenticates an administrator or an auditor, and writes the audit lines that wait on this node.
async fn auditor(request: &RestRequest) -> Result<Caller, Failure> {
    let caller = request.caller().await?;
    let _proof = oversee(&caller)?;
    caller.service().audit_queue().write(caller.context().deadline()).await;
    Ok(caller.continued())
}

fn bad(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
