//! Forwards a REST call from the command line to the API's own handlers. This way the rules for
//! people, shares and policies are implemented only once.

use skep_cluster::admin_wire::{CallRestReply, CallRestRequest};
use tonic::Status;

use super::{AdminCall, AdminParts, status};

impl AdminParts {
    pub(super) async fn call_rest(
        &self,
        call: AdminCall,
        request: CallRestRequest,
    ) -> Result<CallRestReply, Status> {
        if !request.path.starts_with("/a/") {
            return Err(Status::invalid_argument("the path must start with /a/"));
        }
        let rest = http::Request::builder()
            .method(request.method.as_str())
            .uri(request.path)
            .header(skep_api::request::context::REQUEST_ID_HEADER, &*call.context.request_id)
            .extension(std::net::SocketAddr::new(call.context.remote, 0))
            .body(request.body)
            .map_err(|error| Status::invalid_argument(error.to_string()))?;
        let answer =
            self.app.call_as_operator(call.proof()?, request.login, rest).await.map_err(status)?;
        Ok(CallRestReply { status: answer.status().as_u16().into(), body: answer.into_body() })
    }
}
