//! `/a/skep/share/rules`: the limits that administrators put on sharing.

use serde_json::{Map, Value};
use skep_metadata::wire::meta::v1::{PutSharingRules, SharingRules};
use skep_ports::error_code::{ErrorCode, Failure};

use super::messages::SharingRulesMessage;
use crate::app::Caller;
use crate::auth::rights::ReadAccount;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};

/// Returns the sharing rules, so that a dialog can lock the settings that they fix.
#[utoipa::path(
    get,
    path = "/a/skep/share/rules",
    tag = "sharing",
    responses((status = 200, body = SharingRulesMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn get_sharing_rules(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _has_account = caller.own::<ReadAccount>()?;
    Ok(answer(stored_rules(&caller)?))
}

fn stored_rules(caller: &Caller) -> Result<SharingRulesMessage, Failure> {
    let rules = caller.view().sharing_rules()?;
    Ok(SharingRulesMessage {
        no_cells: rules.no_cells,
        no_links: rules.no_links,
        force_password: rules.force_password,
        link_days_max: rules.link_days_max,
        link_days_default: rules.link_days_default,
        externals_per_user: rules.externals_per_user,
    })
}

/// Changes the sharing rules that the body names.
///
/// Existing links keep working and list the rules that they break.
#[utoipa::path(
    put,
    path = "/a/skep/share/rules",
    tag = "sharing",
    request_body = SharingRulesMessage,
    responses((status = 200, body = SharingRulesMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn put_sharing_rules(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    request.check_fields(&<SharingRulesMessage as utoipa::ToSchema>::name())?;
    let mut fields = serde_json::json!(stored_rules(&caller)?);
    for (name, value) in request.json::<Map<String, Value>>()? {
        if !value.is_null() {
            fields[name] = value;
        }
    }
    let sent: SharingRulesMessage = serde_json::from_value(fields)
        .map_err(|error| Failure::new(ErrorCode::BadRequest, format!("the rules: {error}")))?;
    let rules = SharingRules {
        no_cells: sent.no_cells,
        no_links: sent.no_links,
        force_password: sent.force_password,
        link_days_max: sent.link_days_max,
        link_days_default: sent.link_days_default,
        externals_per_user: sent.externals_per_user,
    };
    let was = caller.view().sharing_rules().map_err(Failure::from)?;
    let change = PutSharingRules { rules: Some(rules), was: Some(was) };
    caller.service().put_sharing_rules(proof, change, caller.context()).await?;
    Ok(answer(sent))
}
