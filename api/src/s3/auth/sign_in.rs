//! Finds the caller of a request, who has either a key pair or a token.
//!
//! Cells' clients send a token, and sign with a secret that everybody knows. The token alone then
//! proves who they are, so it also works without a signature.
//!
//! Invariant: the access key of a pair is public, and never passes as a token.

use std::sync::Arc;

use http::request::Parts;
use s3s::S3ErrorCode as Code;
use skep_ports::secret::Secret;

use super::signature_v2;
use super::signature_v4::{self, SignatureV4};
use crate::app::{App, Caller, KeyPair};
use crate::auth::authenticator::looks_like_token;
use crate::auth::credentials::Credentials;
use crate::auth::signing_keys::SigningKey;
use crate::request::context::RequestContext;
use crate::s3::Address;
use crate::s3::call::{Parameters, header, set_header};
use crate::s3::chunked::ChunkSigner;
use crate::s3::failure::{S3Failure, S3Result, refuse};
use crate::service::sign_in::key_setup::CELLS_KEY;

const CELLS_SECRET: &str = "gatewaysecret";
pub(in crate::s3) const CELLS_TOKEN_PARAMETER: &str = "pydio_jwt";

/// The kind of secret with which a caller has signed in.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::s3) enum Credential {
    KeyPair,
    /// A token, or nothing for the visitor of a public bucket.
    Token,
}

/// The result of signing in.
pub(in crate::s3) struct Authenticated {
    pub(in crate::s3) caller: Caller,
    pub(in crate::s3) credential: Credential,
    /// The signer of the body's chunks, if they are signed.
    pub(in crate::s3) signer: Option<ChunkSigner>,
}

/// Authenticates a request.
pub(in crate::s3) async fn sign_in(
    app: &App,
    parts: &mut Parts,
    parameters: &Parameters,
    address: &Address,
    context: &RequestContext,
) -> S3Result<Authenticated> {
    let signature = SignatureV4::of(parts, parameters)?;
    let access_key = signature.as_ref().map(|it| it.access_key.as_str());
    let Some(access_key) = access_key.or_else(|| parameters.get("AWSAccessKeyId")) else {
        let caller = match sent_token(parts, parameters) {
            None => {
                Box::pin(crate::s3::public::admit(app, &parts.method, address, context)).await?
            }
            token => by_token(app, token, context).await?,
        };
        return Ok(Authenticated { caller, credential: Credential::Token, signer: None });
    };
    let is_pair = access_key != CELLS_KEY && !looks_like_token(&Secret::new(access_key.to_owned()));
    let pair = if is_pair { Some(app.key_pair(access_key, context).await?) } else { None };
    let signer = if let Some(signature) = &signature {
        let key = verify(app, signature, pair.as_ref(), parts, parameters)?;
        add_headers_of_query(parts, parameters);
        signature.chunk_signer(parts, &key)
    } else {
        add_headers_of_query(parts, parameters);
        signature_v2::verify(parts, parameters, address, secret_of(app, pair.as_ref())?.expose())?;
        None
    };
    let caller = match pair {
        Some(pair) => {
            let context = address.context_for(&pair.record, context);
            app.caller_by_key_pair(pair, &context).await?
        }
        None if access_key == CELLS_KEY => {
            by_token(app, sent_token(parts, parameters), context).await?
        }
        None => by_token(app, Some(access_key), context).await?,
    };
    let credential = if is_pair { Credential::KeyPair } else { Credential::Token };
    Ok(Authenticated { caller, credential, signer })
}

/// The signature of a form's policy.
#[derive(Clone, Copy)]
pub(in crate::s3) enum FormSignature<'a> {
    V4 { credential: &'a str, signature: &'a str },
    V2 { access_key: &'a str, signature: &'a str },
}

/// Returns the owner of the key pair that has signed a policy, which is still in base64.
pub(in crate::s3) async fn by_form(
    app: &App,
    signature: FormSignature<'_>,
    policy: &str,
    address: &Address,
    context: &RequestContext,
) -> S3Result<Caller> {
    let (access_key, scope) = match signature {
        FormSignature::V4 { credential, .. } => signature_v4::split_credential(credential)?,
        FormSignature::V2 { access_key, .. } => (access_key, ""),
    };
    let pair = app.key_pair(access_key, context).await?;
    let secret = secret_of(app, Some(&pair))?;
    let is_right = match signature {
        FormSignature::V4 { signature, .. } => {
            signature_v4::is_right(&SigningKey::derive(secret.expose(), scope), policy, signature)
        }
        FormSignature::V2 { signature, .. } => {
            signature_v2::is_right(secret.expose(), policy, signature)
        }
    };
    if !is_right {
        return refuse(Code::SignatureDoesNotMatch, "the signature does not match the policy");
    }
    let context = address.context_for(&pair.record, context);
    Ok(app.caller_by_key_pair(pair, &context).await?)
}

/// Verifies a signature, and returns the key that has made it.
fn verify(
    app: &App,
    signature: &SignatureV4,
    pair: Option<&KeyPair>,
    parts: &mut Parts,
    parameters: &Parameters,
) -> S3Result<Arc<SigningKey>> {
    let sealed = pair.map(|pair| &pair.record.s3_sealed_secret);
    let known = sealed.and_then(|sealed| app.signing_keys().get(sealed, &signature.scope));
    let is_new = known.is_none();
    let key = match known {
        Some(key) => key,
        None => SigningKey::derive(secret_of(app, pair)?.expose(), &signature.scope),
    };
    signature.verify(parts, parameters, &key)?;
    if is_new && let Some(sealed) = sealed {
        app.signing_keys().remember(sealed, &key);
    }
    Ok(key)
}

fn secret_of(app: &App, pair: Option<&KeyPair>) -> S3Result<Secret> {
    match pair {
        Some(pair) => Ok(app.service().secret_key(&pair.record)?),
        None => Ok(Secret::new(CELLS_SECRET.to_owned())),
    }
}

fn sent_token<'a>(parts: &'a Parts, parameters: &'a Parameters) -> Option<&'a str> {
    header(&parts.headers, "x-pydio-bearer")
        .or_else(|| parameters.get(CELLS_TOKEN_PARAMETER))
        .or_else(|| header(&parts.headers, "authorization")?.strip_prefix("Bearer "))
}

async fn by_token(app: &App, token: Option<&str>, context: &RequestContext) -> S3Result<Caller> {
    let anonymous = || S3Failure::new(Code::AccessDenied, "sign the request with an S3 key");
    let credentials = token.and_then(Credentials::bearer).ok_or_else(anonymous)?;
    let caller = Box::pin(app.caller_by(&credentials, context)).await?;
    if caller.identity().link {
        return refuse(Code::AccessDenied, "a public link cannot be used through S3");
    }
    Ok(caller)
}

/// Turns those parameters of a presigned URL into headers that an SDK has moved there. A checksum
/// of an empty body is left out, because SDKs add one without knowing the body.
fn add_headers_of_query(parts: &mut Parts, parameters: &Parameters) {
    for (name, value) in &parameters.0 {
        let is_digest = name.starts_with("x-amz-checksum-crc") && value.starts_with("AAAAAA");
        if name.starts_with("x-amz-") && !is_digest {
            set_header(&mut parts.headers, name.as_str(), value);
        }
    }
}
