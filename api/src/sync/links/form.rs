//! Reads what an app wants of a link, from the query and from a body that is a form or JSON.
//!
//! Invariant: a link never gives more than the request asks for, and keeps what it does not name.

use std::collections::BTreeMap;

use serde_json::{Map, Value};
use skep_metadata::state::rights::bits;
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use time::Date;
use time::macros::format_description;

use super::card::day_of;
use super::{MAY_CREATE, MAY_READ, PUBLIC_LINK, SAME_PASSWORD};
use crate::exchange::wire::check_value_count;
use crate::request::field_names::{is_empty, unknown_field};
use crate::service::sharing::check_texts;
use crate::service::sharing::links::{LinkPassword, LinkRequest};

/// The parameters that Nextcloud's and ownCloud's clients send to save a link.
const PARAMETERS: &str = "path shareType permissions publicUpload hideDownload attributes password \
    expireDate label name note token format shareWith sendMail sendPasswordByTalk";

/// The parameters of a request, as texts.
pub(super) struct LinkForm(BTreeMap<String, String>);

impl LinkForm {
    pub(super) fn parse(query: &str, body: &[u8]) -> Result<Self, Failure> {
        let mut fields = BTreeMap::from_iter(form_urlencoded::parse(query.as_bytes()).into_owned());
        match body.trim_ascii_start().first() {
            Some(b'{') => {
                check_value_count(body)?;
                let sent: Map<String, Value> = serde_json::from_slice(body)
                    .map_err(|error| bad(format!("the body is not JSON: {error}")))?;
                fields.extend(sent.into_iter().filter_map(|(name, value)| match value {
                    Value::Null => None,
                    Value::String(text) => Some((name, text)),
                    other => Some((name, other.to_string())),
                }));
            }
            // Anything parses as a form, and a password in another format would be overlooked.
            Some(first) if !first.is_ascii_alphabetic() => {
                return Err(bad("send the parameters URL-encoded, or as a JSON object"));
            }
            _ => fields.extend(form_urlencoded::parse(body).into_owned()),
        }
        Ok(Self(fields))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn flag(&self, name: &str) -> Result<Option<bool>, Failure> {
        match self.text(name).unwrap_or_default().to_ascii_lowercase().as_str() {
            "" => Ok(None),
            "true" | "1" => Ok(Some(true)),
            "false" | "0" => Ok(Some(false)),
            _ => Err(bad(format!("{name}: use true or false"))),
        }
    }

    /// Refuses a share with certain people, which must not become a link for everybody.
    pub(super) fn check_type(&self) -> Result<(), Failure> {
        if self.text("shareType").is_some_and(|kind| kind.parse() == Ok(PUBLIC_LINK)) {
            return Ok(());
        }
        Err(bad("apps can only create public links; share with people in the web page"))
    }

    /// Returns the wanted state of a link, without its target. `was` is empty for a new one.
    pub(super) fn applied_to(
        &self,
        was: &WorkspaceRecord,
        is_folder: bool,
        now: u64,
    ) -> Result<LinkRequest, Failure> {
        let known: Vec<&str> = PARAMETERS.split(' ').collect();
        for (name, value) in &self.0 {
            if !known.contains(&name.as_str()) && !is_empty(name, value) {
                return Err(unknown_field(name, &known));
            }
        }
        let label = self.text("label").or_else(|| self.text("name")).unwrap_or_default();
        let description = self.text("note").unwrap_or(&was.description);
        check_texts(label, description)?;
        let link = was.link.as_ref();
        if self.text("token").is_some_and(|sent| link.is_none_or(|link| link.hash != sent)) {
            return Err(bad("token: change the address of a link in the web page"));
        }
        Ok(LinkRequest {
            label: label.to_owned(),
            description: description.to_owned(),
            roots: Vec::new(),
            rights: self.rights(link.map_or(bits::READING, |link| link.rights), is_folder)?,
            access_start: None,
            access_end: self.end(was.access_end, now)?,
            downloads_max: None,
            quota_bytes: None,
            template: link.map(|link| link.template.clone()).unwrap_or_default(),
            hash: None,
            password: match self.text("password") {
                None => LinkPassword::Unchanged,
                Some("") => LinkPassword::None,
                Some(sent) if sent == SAME_PASSWORD => LinkPassword::Required,
                Some(new) => LinkPassword::New(Secret::new(new.to_owned())),
            },
            recipients: None,
            only_recipients: None,
            shows_documents: None,
        })
    }

    /// Returns the visitors' rights. A wish to let them edit, delete or share is left out.
    fn rights(&self, was: u32, is_folder: bool) -> Result<u32, Failure> {
        let permissions: Option<u32> = match self.text("permissions") {
            None | Some("" | "-1") => None,
            Some(text) => Some(text.parse().map_err(|_other| bad("permissions: use a number"))?),
        };
        let allows = |bit: u32| permissions.map(|sent| sent & bit != 0);
        let may_read = allows(MAY_READ).unwrap_or(was & bits::READ != 0);
        let upload = self.flag("publicUpload")?;
        let may_add = allows(MAY_CREATE).or(upload).unwrap_or(was & bits::ADD != 0);
        let was_hidden = was & bits::READING == bits::READ;
        let is_hidden =
            self.forbids_download()? || self.flag("hideDownload")?.unwrap_or(was_hidden);
        let mut rights = if may_add && is_folder { bits::ADD } else { 0 };
        if may_read {
            rights |= if is_hidden { bits::READ } else { bits::READING };
        }
        if rights == 0 {
            return Err(bad("permissions: a link lets people read (1), or add to a folder (4)"));
        }
        Ok(rights)
    }

    /// Reads `attributes`, the newer way to forbid downloads.
    fn forbids_download(&self) -> Result<bool, Failure> {
        let Some(text) = self.text("attributes").filter(|text| !text.is_empty()) else {
            return Ok(false);
        };
        check_value_count(text.as_bytes())?;
        let attributes: Option<Vec<Value>> =
            serde_json::from_str(text).map_err(|_other| bad("attributes: use a JSON list"))?;
        let is_on = |it: &Value| it["value"] == true || it["enabled"] == true;
        Ok(attributes.iter().flatten().any(|it| it["key"] == "download" && !is_on(it)))
    }

    /// Returns the start of the day that is named, or `None` to keep the link's exact end.
    fn end(&self, was: u64, now: u64) -> Result<Option<u64>, Failure> {
        let text = match self.text("expireDate") {
            None => return Ok(None),
            Some("") => return Ok(Some(0)),
            Some(text) => text.split([' ', 'T']).next().unwrap_or_default(),
        };
        let day = Date::parse(text, format_description!("[year]-[month]-[day]"))
            .map_err(|_other| bad("expireDate: use YYYY-MM-DD"))?;
        if day_of(was) == Some(day) {
            return Ok(None);
        }
        let seconds = u64::try_from(day.midnight().assume_utc().unix_timestamp()).unwrap_or(0);
        let end = seconds.saturating_mul(1_000_000);
        if end > now { Ok(Some(end)) } else { Err(bad("expireDate: choose a later day")) }
    }
}

fn bad(why: impl Into<String>) -> Failure {
    Failure::new(ErrorCode::BadRequest, why)
}
