//! Gives an application its S3 key: one that it already knows, or one with a bucket of its own.
//!
//! The key is stored last. So if a node dies on the way, repeating the request completes it, and a
//! request that finds its key has nothing left to do.
//!
//! Invariant: an existing key never gets another user, secret or scope.

use std::fmt::Display;

use skep_metadata::wire::meta::v1::TokenRecord;
use skep_placement::ids::{RecordId, Stamp};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::sessions::{NewToken, TokenRequest};
use crate::app::{App, Caller};
use crate::auth::authenticator::looks_like_token;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::auth::token::access_key_hash;
use crate::request::context::RequestContext;
use crate::service::objects::buckets;
use crate::service::objects::key_folder::KeyFolder;
use crate::service::people::identity::{by_login, record_id};

/// The access key of those of Cells' clients that send their token elsewhere.
pub(crate) const CELLS_KEY: &str = "gateway";

/// The key that an application is to have.
#[derive(Clone, Debug, Default)]
pub struct KeySetup {
    /// The user as whom it acts.
    pub login: String,
    /// The access key and its secret. If absent, both are drawn.
    pub chosen: Option<(String, Secret)>,
    /// The bucket to create, to grant, and to restrict the key to.
    pub bucket: Option<String>,
    /// The folder in that bucket to create, and to restrict the key to.
    pub prefix: Option<String>,
    /// Lets the key only read in that bucket.
    pub is_read_only: bool,
    /// The label, the lifetime and, without a bucket, the scopes.
    pub token: TokenRequest,
}

/// Creates a key and its bucket, unless they exist. Returns the access key and its token.
///
/// # Errors
/// [`ErrorCode::AlreadyExists`] if the access key or the bucket's name has another use;
/// [`ErrorCode::BadRequest`] for a key that cannot be used.
pub async fn set_up_key(
    app: &App,
    proof: Authorized<Administer, Cluster>,
    setup: KeySetup,
    context: &RequestContext,
) -> Result<(String, NewToken), Failure> {
    let service = app.service();
    let caller = app.administrator_of(&proof, context).await?;
    let (access_key, secret) = setup.chosen.clone().unwrap_or_else(|| service.draw_key_pair());
    let user = record_id(&by_login(caller.view(), &setup.login)?.id);
    let folder = setup.prefix.as_deref().map(KeyFolder::parse).transpose()?;
    let wanted = WantedKey { access_key, secret, user, folder, setup };
    if let Some(why) = wanted.fault() {
        return Err(Failure::new(ErrorCode::BadRequest, why));
    }
    if let Some(token) = wanted.existing(&caller).await? {
        return Ok((wanted.access_key, token));
    }
    let token = match Box::pin(wanted.create(&caller)).await {
        // Two instances of an application may start at once.
        Err(failure) if failure.code == ErrorCode::AlreadyExists => {
            let caller = caller.refreshed(&context.continued()).await?;
            wanted.existing(&caller).await?.ok_or(failure)?
        }
        created => created?,
    };
    Ok((wanted.access_key, token))
}

struct WantedKey {
    access_key: String,
    secret: Secret,
    user: RecordId,
    folder: Option<KeyFolder>,
    setup: KeySetup,
}

impl WantedKey {
    /// Returns the reason why there can be no such key. The least lengths are those of MinIO.
    fn fault(&self) -> Option<&'static str> {
        let key = &self.access_key;
        let secret = self.secret.expose();
        let is_usable = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.@+".contains(&byte);
        if !(3..=128).contains(&key.len()) || !key.bytes().all(is_usable) {
            Some("an access key has 3 to 128 letters, digits or characters of -_.@+")
        } else if key == CELLS_KEY || looks_like_token(&Secret::new(key.clone())) {
            Some("this access key is reserved for clients that sign in with a token")
        } else if !(8..=256).contains(&secret.len()) || secret.contains(char::is_control) {
            Some("a secret has 8 to 256 bytes, and no control character")
        } else if secret.trim() != secret {
            Some("the secret begins or ends with a space")
        } else if self.setup.bucket.is_some() && !self.setup.token.scopes.is_empty() {
            Some("the key of a bucket has no other scope")
        } else if self.setup.bucket.is_none() && (self.folder.is_some() || self.setup.is_read_only)
        {
            Some("a key for a prefix or for reading needs a bucket")
        } else {
            None
        }
    }

    /// Returns the key if an equal request has made it. Its label and its lifetime stay.
    async fn existing(&self, caller: &Caller) -> Result<Option<NewToken>, Failure> {
        let view = caller.view();
        let Some(found) = view.shared_token(access_key_hash(&self.access_key))? else {
            return Ok(None);
        };
        let scopes = match &self.setup.bucket {
            Some(name) => Vec::from_iter(self.present_scope(caller, name).await?),
            None => self.setup.token.scopes.clone(),
        };
        let bucket = self.setup.bucket.as_deref().unwrap_or_default();
        let difference = if record_id(&found.user) != self.user {
            "belongs to another user"
        } else if caller.service().secret_key(&found)?.expose() != self.secret.expose() {
            "has another secret"
        } else if found.scopes != scopes || found.s3_bucket != bucket {
            "was made for another bucket or scope"
        } else if (1..=caller.facts().now_micros).contains(&found.expires_at) {
            "has expired"
        } else {
            let expires_at = (found.expires_at != 0).then_some(Stamp(found.expires_at));
            let id = record_id(&found.id);
            return Ok(Some(NewToken { id, secret: self.secret.clone(), expires_at }));
        };
        let why =
            format!("the key {} {difference}; to replace it, delete it first", self.access_key);
        Err(Failure::new(ErrorCode::AlreadyExists, why))
    }

    /// Returns the scope that the key needs, if its bucket and its folder exist.
    async fn present_scope(&self, caller: &Caller, name: &str) -> Result<Option<String>, Failure> {
        let Some(bucket) = caller.view().workspace_by_slug(name)? else { return Ok(None) };
        let Some(folder) = &self.folder else { return Ok(Some(self.scope(record_id(&bucket.id)))) };
        Ok(folder.find(caller, &bucket).await?.map(|folder| self.scope(folder)))
    }

    /// Creates the bucket and the folder, and lets the user in. Returns the key's scope.
    async fn provide_scope(&self, caller: &Caller, name: &str) -> Result<String, Failure> {
        let (caller, bucket) = buckets::provide(caller, name).await?;
        let scope = match &self.folder {
            Some(folder) => self.scope(folder.provide(&caller, &bucket).await?),
            None => self.scope(record_id(&bucket.id)),
        };
        if self.setup.is_read_only {
            buckets::let_read(&caller, self.user, &bucket).await?;
        } else {
            buckets::let_write(&caller, self.user, record_id(&bucket.id)).await?;
        }
        Ok(scope)
    }

    fn scope(&self, node: impl Display) -> String {
        format!("node:{node}:{}", if self.setup.is_read_only { "r" } else { "rw" })
    }

    async fn create(&self, caller: &Caller) -> Result<NewToken, Failure> {
        let mut request = self.setup.token.clone();
        if let Some(name) = &self.setup.bucket {
            request.scopes.push(Box::pin(self.provide_scope(caller, name)).await?);
        }
        let caller = caller.refreshed(&caller.context().continued()).await?;
        let service = caller.service();
        let record = TokenRecord {
            s3_bucket: self.setup.bucket.clone().unwrap_or_default(),
            ..service.key_pair_record(self.user, &self.access_key, &self.secret)
        };
        let proof = caller.administer()?;
        let token = (self.secret.clone(), record);
        service.put_personal(&proof, caller.view(), token, request, caller.context()).await
    }
}
