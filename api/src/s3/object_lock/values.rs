//! Reads and writes the values of object lock, as headers and as XML.

use axum::response::Response;
use http::HeaderMap;
use roxmltree::Node;
use s3s::S3ErrorCode as Code;
use skep_metadata::state::limits::DEFAULT_RETENTION_DAYS_MAX;
use skep_metadata::wire::meta::v1::{
    HoldChange, LegalHold, LockRule, RetentionMode, VersionHold, WantedRetention,
};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;
use time::macros::format_description;

use crate::s3::call::set_header;
use crate::s3::failure::{S3Result, refuse};
use crate::s3::xml::request::{RequestXml, check_children, check_name, child, value};
use crate::s3::xml::{self, NAMESPACE, malformed};

pub(super) const PREFIX: &str = "x-amz-object-lock-";
const MODE: &str = "x-amz-object-lock-mode";
const UNTIL: &str = "x-amz-object-lock-retain-until-date";
const LEGAL: &str = "x-amz-object-lock-legal-hold";

/// The words for the values of an enum.
struct Names<T>([(T, &'static str); 2]);

const MODES: Names<RetentionMode> =
    Names([(RetentionMode::Governance, "GOVERNANCE"), (RetentionMode::Compliance, "COMPLIANCE")]);
const STATUSES: Names<LegalHold> = Names([(LegalHold::On, "ON"), (LegalHold::Off, "OFF")]);

impl<T: Copy + PartialEq> Names<T> {
    fn parse(&self, text: &str) -> Option<T> {
        self.0.iter().find(|(_, name)| *name == text).map(|(value, _)| *value)
    }

    fn of(&self, wanted: T) -> Option<&'static str> {
        self.0.iter().find(|(value, _)| *value == wanted).map(|(_, name)| *name)
    }
}

/// Parses a date into microseconds. Like Amazon, it keeps only whole milliseconds.
fn parse_date(text: &str) -> Option<u64> {
    let millis = OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos() / 1_000_000;
    Some(u64::try_from(millis).unwrap_or(0) * 1_000)
}

fn date(micros: u64) -> String {
    let form =
        format_description!("[year]-[month]-[day]T[hour]:[minute]:[second].[subsecond digits:3]Z");
    OffsetDateTime::from(xml::date(micros)).format(form).unwrap_or_default()
}

/// Reads the hold that the headers of a write ask for.
pub(super) fn sent_in(headers: &HeaderMap) -> S3Result<Option<HoldChange>> {
    let mut mode = None;
    let mut until = None;
    let mut legal = None;
    for (name, sent) in headers {
        if !name.as_str().starts_with(PREFIX) || sent.is_empty() {
            continue;
        }
        let text = sent.to_str().unwrap_or_default();
        let is_understood = match name.as_str() {
            MODE => MODES.parse(text).is_some_and(|it| mode.replace(it).is_none()),
            UNTIL => parse_date(text).is_some_and(|it| until.replace(it).is_none()),
            LEGAL => STATUSES.parse(text).is_some_and(|it| legal.replace(it).is_none()),
            _ => false,
        };
        if !is_understood {
            return refuse(Code::InvalidArgument, format!("{name} is invalid or repeated"));
        }
    }
    if mode.is_some() != until.is_some() {
        return refuse(Code::InvalidArgument, format!("send both {MODE} and {UNTIL}"));
    }
    let retention = mode.zip(until).map(|(mode, until)| wanted(mode, until));
    let change = HoldChange { retention, legal: legal.unwrap_or_default().into() };
    Ok((change != HoldChange::default()).then_some(change))
}

fn wanted(mode: RetentionMode, until: u64) -> WantedRetention {
    WantedRetention { mode: mode.into(), until, clock_lead: 0 }
}

pub(super) fn add_to(headers: &mut HeaderMap, hold: &VersionHold) {
    if let Some(mode) = MODES.of(hold.mode()) {
        set_header(headers, MODE, mode);
        set_header(headers, UNTIL, &date(hold.until));
    }
    if let Some(status) = STATUSES.of(hold.legal()) {
        set_header(headers, LEGAL, status);
    }
}

impl RequestXml for LockRule {
    const ITEM: &'static str = "Rule";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "ObjectLockConfiguration")?;
        check_children(root, &["ObjectLockEnabled", Self::ITEM])?;
        if value(root, "ObjectLockEnabled", |text| Some(text == "Enabled"))? != Some(true) {
            return malformed("ObjectLockEnabled must be Enabled");
        }
        let Some(rule) = child(root, Self::ITEM)? else { return Ok(Self::default()) };
        check_children(rule, &["DefaultRetention"])?;
        let Some(default) = child(rule, "DefaultRetention")? else {
            return malformed("a Rule needs a DefaultRetention");
        };
        check_children(default, &["Days", "Mode", "Years"])?;
        let mode = value(default, "Mode", |text| MODES.parse(text))?;
        let count = |text: &str| text.parse::<i64>().ok().map(|it| u32::try_from(it).unwrap_or(0));
        let rule = match (mode, value(default, "Days", count)?, value(default, "Years", count)?) {
            (Some(mode), Some(days), None) => Self { mode: mode.into(), days, years: 0 },
            (Some(mode), None, Some(years)) => Self { mode: mode.into(), days: 0, years },
            _ => return malformed("a DefaultRetention needs a Mode, and either Days or Years"),
        };
        if !(1..=DEFAULT_RETENTION_DAYS_MAX).contains(&rule.total_days()) {
            let why = "a default retention lasts from one day to 100 years";
            return refuse(Code::Custom("InvalidRetentionPeriod".into()), why);
        }
        Ok(rule)
    }
}

impl RequestXml for WantedRetention {
    const ITEM: &'static str = "Mode";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        // Some SDKs name the root after its type in Amazon's model.
        check_name(root, "ObjectLockRetention").or_else(|_| check_name(root, "Retention"))?;
        check_children(root, &[Self::ITEM, "RetainUntilDate"])?;
        let mode = value(root, Self::ITEM, |text| MODES.parse(text))?;
        match (mode, value(root, "RetainUntilDate", parse_date)?) {
            (Some(mode), Some(until)) => Ok(wanted(mode, until)),
            (None, None) => Ok(Self::default()),
            _ => malformed("a Retention has both a Mode and a RetainUntilDate, or neither"),
        }
    }
}

impl RequestXml for LegalHold {
    const ITEM: &'static str = "Status";

    fn of(root: Node<'_, '_>) -> S3Result<Self> {
        check_name(root, "ObjectLockLegalHold").or_else(|_| check_name(root, "LegalHold"))?;
        check_children(root, &[Self::ITEM])?;
        let status = value(root, Self::ITEM, |text| STATUSES.parse(text))?;
        status.map_or_else(|| malformed("it has no Status"), Ok)
    }
}

pub(super) fn configuration(rule: &LockRule) -> Response {
    let (unit, count) = if rule.years > 0 { ("Years", rule.years) } else { ("Days", rule.days) };
    xml::written(|out| {
        out.element_with_ns("ObjectLockConfiguration", NAMESPACE, |out| {
            out.content("ObjectLockEnabled", "Enabled")?;
            let Some(mode) = MODES.of(rule.mode()) else { return Ok(()) };
            out.element("Rule", |out| {
                out.element("DefaultRetention", |out| {
                    out.content("Mode", mode)?;
                    out.content(unit, &count.to_string())
                })
            })
        })
    })
}

/// Returns `None` if the version has no retention.
pub(super) fn retention(hold: &VersionHold) -> Option<Response> {
    let mode = MODES.of(hold.mode())?;
    Some(xml::written(|out| {
        out.element_with_ns("Retention", NAMESPACE, |out| {
            out.content("Mode", mode)?;
            out.content("RetainUntilDate", &date(hold.until))
        })
    }))
}

/// Returns `None` if the version's legal hold was never set.
pub(super) fn legal_hold(hold: &VersionHold) -> Option<Response> {
    let status = STATUSES.of(hold.legal())?;
    Some(xml::written(|out| {
        out.element_with_ns("LegalHold", NAMESPACE, |out| out.content("Status", status))
    }))
}
