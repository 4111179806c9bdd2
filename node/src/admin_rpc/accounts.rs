//! Admin calls for users and their personal access tokens, including the reset of a lost
//! administrator password. The rules are in the use cases.

use std::time::Duration;

use skep_api::auth::token::access_key_hash;
use skep_api::service::people::identity::{PasswordReset, UserChange, UserRequest};
use skep_api::service::sign_in::sessions::{NewToken, TokenRequest};
use skep_api::service::{KeyPairOwner, KeySetup, set_up_key};
use skep_cluster::admin_wire::{
    AccessToken, ChangeUserReply, ChangeUserRequest, CreateTokenReply, CreateTokenRequest,
    CreateUserReply, CreateUserRequest, DeleteTokenReply, DeleteTokenRequest, DeleteUserReply,
    DeleteUserRequest, ListTokensReply, ListTokensRequest, ListUsersReply, ListUsersRequest,
    SetPasswordReply, SetPasswordRequest, User,
};
use skep_placement::ids::RecordId;
use skep_ports::secret::Secret;
use tonic::Status;

use super::{AdminCall, AdminParts, status};

impl AdminParts {
    pub(super) async fn list_users(
        &self,
        call: AdminCall,
        request: ListUsersRequest,
    ) -> Result<ListUsersReply, Status> {
        let users =
            self.app.service().users(call.proof()?, &call.view, &request.after).map_err(status)?;
        let users = users.into_iter().map(|user| User {
            id: shown(&user.id),
            login: user.login,
            display_name: user.display_name,
            email: user.email,
            admin: user.admin,
            disabled: user.disabled,
            has_password: !user.password_phc.is_empty(),
            connector: user.connected.map(|link| link.connector).unwrap_or_default(),
            created_at: user.created_at,
            quota_bytes: user.quota_bytes,
            quota_entries: user.quota_entries,
        });
        Ok(ListUsersReply { users: users.collect() })
    }

    pub(super) async fn create_user(
        &self,
        call: AdminCall,
        request: CreateUserRequest,
    ) -> Result<CreateUserReply, Status> {
        let wanted = UserRequest {
            login: request.login,
            password: (!request.password.is_empty()).then(|| Secret::new(request.password)),
            admin: request.admin,
            display_name: request.display_name,
            email: request.email,
            quota_bytes: 0,
            quota_entries: 0,
        };
        let app = &self.app;
        let made = app
            .service()
            .create_user(call.proof()?, app.authenticator(), wanted, &call.context)
            .await;
        Ok(CreateUserReply { id: made.map_err(status)?.to_string() })
    }

    pub(super) async fn change_user(
        &self,
        call: AdminCall,
        request: ChangeUserRequest,
    ) -> Result<ChangeUserReply, Status> {
        let change = UserChange {
            admin: request.admin,
            disabled: request.disabled,
            display_name: request.display_name,
            email: request.email,
            quota_bytes: request.quota_bytes,
            quota_entries: request.quota_entries,
            heir: None,
        };
        let service = self.app.service();
        let changed =
            service.change_user(call.proof()?, &request.login, change, &call.context).await;
        changed.map(|()| ChangeUserReply {}).map_err(status)
    }

    pub(super) async fn delete_user(
        &self,
        call: AdminCall,
        request: DeleteUserRequest,
    ) -> Result<DeleteUserReply, Status> {
        let deleted = self
            .app
            .service()
            .delete_user(call.proof()?, &call.view, &request.login, None, &call.context)
            .await;
        deleted.map(|()| DeleteUserReply {}).map_err(status)
    }

    pub(super) async fn set_password(
        &self,
        call: AdminCall,
        request: SetPasswordRequest,
    ) -> Result<SetPasswordReply, Status> {
        let app = &self.app;
        let wanted =
            PasswordReset { login: &request.login, password: Secret::new(request.password) };
        let set = app
            .service()
            .reset_password(call.proof()?, app.authenticator(), &call.view, wanted, &call.context)
            .await;
        set.map(|()| SetPasswordReply {}).map_err(status)
    }

    pub(super) async fn list_tokens(
        &self,
        call: AdminCall,
        request: ListTokensRequest,
    ) -> Result<ListTokensReply, Status> {
        let tokens = if request.id.is_empty() {
            let user = user_id(&call, &request.login)?;
            self.app.service().tokens_for(call.proof()?, &call.view, user).map_err(status)?
        } else {
            let found = call.view.token(token_id(&call, &request.id)?);
            Vec::from_iter(found.map_err(|error| status(error.into()))?)
        };
        let tokens = tokens.into_iter().map(|token| AccessToken {
            id: shown(&token.id),
            label: token.label,
            created_at: token.created_at,
            expires_at: token.expires_at,
            scopes: token.scopes,
            access_key: token.s3_access_key,
            bucket: token.s3_bucket,
        });
        Ok(ListTokensReply { tokens: tokens.collect() })
    }

    pub(super) async fn create_token(
        &self,
        call: AdminCall,
        request: CreateTokenRequest,
    ) -> Result<CreateTokenReply, Status> {
        let user = user_id(&call, &request.login)?;
        let (service, wanted) = (self.app.service(), token_request(request));
        let made = service.create_token_for(call.proof()?, &call.view, user, wanted, &call.context);
        Ok(token_reply(&made.await.map_err(status)?))
    }

    pub(super) async fn create_key_pair(
        &self,
        call: AdminCall,
        mut request: CreateTokenRequest,
    ) -> Result<CreateTokenReply, Status> {
        if let Some(sent) = request.setup.take() {
            let mut setup = KeySetup {
                login: sent.login,
                chosen: sent.access_key.map(|key| (key, Secret::new(sent.secret))),
                bucket: sent.bucket,
                ..KeySetup::default()
            };
            if let Some(limits) = sent.limits {
                setup.login = limits.login;
                setup.prefix = limits.prefix;
                setup.is_read_only = limits.is_read_only;
            }
            setup.token = token_request(request);
            let made = Box::pin(set_up_key(&self.app, call.proof()?, setup, &call.context));
            let (access_key, token) = made.await.map_err(status)?;
            return Ok(CreateTokenReply { access_key, ..token_reply(&token) });
        }
        let user = user_id(&call, &request.login)?;
        let (service, wanted) = (self.app.service(), token_request(request));
        let owner = KeyPairOwner::User(call.proof()?, user);
        let made = service.create_key_pair(owner, &call.view, wanted, &call.context);
        let (access_key, token) = made.await.map_err(status)?;
        Ok(CreateTokenReply { access_key, ..token_reply(&token) })
    }

    pub(super) async fn delete_token(
        &self,
        call: AdminCall,
        request: DeleteTokenRequest,
    ) -> Result<DeleteTokenReply, Status> {
        let token = token_id(&call, &request.id)?;
        let deleted =
            self.app.service().delete_any_token(call.proof()?, token, &call.context).await;
        deleted.map(|()| DeleteTokenReply {}).map_err(status)
    }
}

/// Reads the id of a token, or finds that of an access key.
fn token_id(call: &AdminCall, text: &str) -> Result<RecordId, Status> {
    let pair = call.view.token_by_hash(&access_key_hash(text));
    let id = pair.map_err(|error| status(error.into()))?.map(|pair| shown(&pair.id));
    id.as_deref().unwrap_or(text).parse().map_err(|_no_id| {
        Status::invalid_argument(format!("`{text}` is not a valid token id or S3 key"))
    })
}

fn token_request(request: CreateTokenRequest) -> TokenRequest {
    TokenRequest {
        label: request.label,
        lifetime: (request.lifetime_seconds > 0)
            .then(|| Duration::from_secs(request.lifetime_seconds)),
        scopes: request.scopes,
        ..TokenRequest::default()
    }
}

fn token_reply(made: &NewToken) -> CreateTokenReply {
    CreateTokenReply {
        id: made.id.to_string(),
        secret: made.secret.expose().to_owned(),
        expires_at: made.expires_at.map_or(0, |stamp| stamp.0),
        access_key: String::new(),
    }
}

fn user_id(call: &AdminCall, login: &str) -> Result<RecordId, Status> {
    let user = call.view.user_by_login(login).map_err(|error| status(error.into()))?;
    let user = user.ok_or_else(|| Status::not_found(format!("there is no user {login}")))?;
    RecordId::try_from(user.id.as_ref())
        .map_err(|_no_id| Status::internal("a user's record has no id"))
}

/// Formats an id as a UUID, or returns an empty string if it is malformed.
pub(super) fn shown(id: &[u8]) -> String {
    RecordId::try_from(id).map_or_else(|_no_id| String::new(), |id| id.to_string())
}
