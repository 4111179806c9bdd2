//! `PostObject`: an upload from an HTML form, whose policy a key pair has signed. The form becomes
//! a `PutObject` with its fields as headers, so all rules for that operation apply.
//!
//! Invariant: the sender is not the signer. Only fields that the policy covers become headers.

mod fields;
mod file;
mod policy;
mod success;

use std::sync::Arc;

use bytes::Bytes;
use http::header::{HOST, IF_MATCH, IF_NONE_MATCH};
use http::request::Parts;
use http::{HeaderMap, HeaderName, HeaderValue, Method};
use s3s::S3ErrorCode as Code;

use self::fields::{AfterFields, Delimiter, FormFields};
pub(in crate::s3) use self::file::FormFile;
use self::policy::FormPolicy;
use super::properties::CONTENT_HEADERS;
use crate::app::App;
use crate::limits;
use crate::request::context::{RequestContext, Transport};
use crate::request::facts::path_fact;
use crate::s3::Address;
use crate::s3::auth::sign_in::{self, Credential, FormSignature};
use crate::s3::body::{PAYLOAD_HASH, RequestBody};
use crate::s3::call::{Call, Parameters, header, set_header};
use crate::s3::checksum::Algorithm;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::operation::{OnObject, Operation};
use crate::s3::xml::request::{self, SentTags};

pub(in crate::s3) async fn upload(
    app: &App,
    bucket: Address,
    parts: Parts,
    body: &mut RequestBody,
    context: &RequestContext,
) -> S3Result {
    if bucket.bucket.is_empty() || !bucket.key.is_empty() {
        return refuse(Code::MethodNotAllowed, "a form is posted to a bucket");
    }
    let (fields, mut file) = read_fields(&parts.headers, body).await?;
    let key = fields.required("key")?;
    if key.len() > limits::S3_PATH_KEY_BYTES {
        return refuse(Code::KeyTooLongError, "a key has at most 1,024 bytes");
    }
    let address = bucket.with_key(key);
    let signature = signature_in(&fields)?;
    let policy = fields.required("policy")?;
    let context = as_put(context, &address, &fields);
    let caller = sign_in::by_form(app, signature, policy, &address, &context).await?;
    let address = address.resolved_for(&caller)?;
    let policy = FormPolicy::parse(policy)?;
    policy.check(&fields, &address.bucket)?;
    file.permitted = policy.lengths;
    body.form_file = Some(Box::new(file));
    let call = Call {
        caller,
        credential: Credential::KeyPair,
        operation: Operation::Object(OnObject::Put),
        method: Method::PUT,
        is_https: app.is_https(parts.extensions.get::<Transport>().is_some_and(|it| it.secure)),
        headers: headers_of(&fields, &parts.headers).await?,
        uri: parts.uri,
        parameters: Parameters(Vec::new()),
        address,
    };
    let stored = crate::s3::perform(&call, body).await?;
    Ok(success::answer(&call, &fields, stored))
}

async fn read_fields(
    headers: &HeaderMap,
    body: &mut RequestBody,
) -> S3Result<(FormFields, FormFile)> {
    let delimiter = Delimiter::of(header(headers, "content-type").unwrap_or_default())?;
    let arrived = body.read_start(limits::S3_FORM_FIELDS_BYTES).await?;
    let head = &arrived[..arrived.len().min(limits::S3_FORM_FIELDS_BYTES)];
    let (parts, after) = delimiter.parts(delimiter.after_first(head))?;
    match after {
        AfterFields::File { name, rest } => {
            let file = FormFile::new(delimiter, &arrived[head.len() - rest.len()..]);
            Ok((FormFields::of(parts, &name)?, file))
        }
        AfterFields::EndOfForm => fields::not_one_file(),
        AfterFields::EndOfInput if head.len() < arrived.len() => fields::too_long(),
        AfterFields::EndOfInput => fields::malformed("it ends early, or arrives in tiny pieces"),
    }
}

fn signature_in(fields: &FormFields) -> S3Result<FormSignature<'_>> {
    let has_any = |names: [&str; 3]| names.iter().any(|name| fields.get(name).is_some());
    let is_v2 = fields.get("signature").is_some() && fields.get("x-amz-signature").is_none();
    if !is_v2 && has_any(["x-amz-algorithm", "x-amz-credential", "x-amz-signature"]) {
        if fields.required("x-amz-algorithm")? != "AWS4-HMAC-SHA256" {
            return refuse(Code::InvalidArgument, "x-amz-algorithm must be AWS4-HMAC-SHA256");
        }
        fields.required("x-amz-date")?;
        let credential = fields.required("x-amz-credential")?;
        Ok(FormSignature::V4 { credential, signature: fields.required("x-amz-signature")? })
    } else if has_any(["awsaccesskeyid", "policy", "signature"]) {
        let access_key = fields.required("awsaccesskeyid")?;
        Ok(FormSignature::V2 { access_key, signature: fields.required("signature")? })
    } else {
        refuse(Code::AccessDenied, "a form needs a policy that an S3 key has signed")
    }
}

/// Returns the context in which security policies and the audit log see a PUT of the key.
fn as_put(context: &RequestContext, address: &Address, fields: &FormFields) -> RequestContext {
    let mut context = context.continued();
    let facts = Arc::make_mut(&mut context.facts);
    facts.method = Method::PUT.to_string();
    facts.path = path_fact(&address.gate_path());
    let media_type = fields.get("content-type").unwrap_or_default();
    facts.content_type = media_type.chars().take(limits::FACT_BYTES).collect();
    context
}

async fn headers_of(fields: &FormFields, unsigned: &HeaderMap) -> S3Result<HeaderMap> {
    let mut headers = HeaderMap::new();
    // A condition can only prevent the write, so the sender may add one.
    for name in [HOST, IF_MATCH, IF_NONE_MATCH] {
        headers.extend(unsigned.get(&name).map(|value| (name, value.clone())));
    }
    for (field, value) in &fields.0 {
        let is_set = !value.is_empty() || field.starts_with("x-amz-meta-");
        let Some(name) = header_for(field).filter(|_| is_set) else { continue };
        // The conversion from text would refuse any file name that is not ASCII.
        let value = HeaderValue::from_bytes(value.as_bytes());
        let (Ok(name), Ok(value)) = (HeaderName::try_from(name), value) else {
            return refuse(Code::InvalidArgument, format!("no header can hold the field {field}"));
        };
        headers.insert(name, value);
    }
    if let Some(xml) = fields.get("tagging") {
        let SentTags(tags) = request::parse(Bytes::from(xml.to_owned())).await?;
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(tags).finish();
        set_header(&mut headers, "x-amz-tagging", &query);
    }
    if let Some(name) = fields.get("x-amz-checksum-algorithm")
        && Algorithm::sent_in(&headers)? != Some(Algorithm::named(name)?)
    {
        return refuse(Code::InvalidRequest, format!("the form announces a {name}, but has none"));
    }
    Ok(headers)
}

/// Returns the header of `PutObject` that a field stands for.
fn header_for(field: &str) -> Option<&str> {
    match field {
        "acl" => Some("x-amz-acl"),
        "content-md5" | "if-match" | "if-none-match" => Some(field),
        // They describe the encoding of a body, which a form's file does not have.
        PAYLOAD_HASH | "x-amz-trailer" => None,
        _ => (field.starts_with("x-amz-") || CONTENT_HEADERS.contains(&field)).then_some(field),
    }
}
