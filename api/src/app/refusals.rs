//! Writes the API layer's refusals to the audit log: denied rights, failed sign-ins, and conditions
//! that failed an early check. Groups record their own rejections.
//!
//! Refusals wait in the node's queue of audit lines, which this module writes periodically. Those
//! of strangers and link visitors are aggregated ([`anonymous`]), so they cannot flood the log.

mod anonymous;

use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{Actor, AuditRecord, Origin};
use skep_placement::ids::GroupId;
use tokio::time::{Instant, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

use crate::limits;
use crate::request::context::RequestContext;
use crate::request::facts::for_the_record;
use crate::service::Service;
use anonymous::AnonymousRefusals;
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};

/// A response extension that carries the failure behind the response.
#[derive(Clone, Debug)]
pub(crate) struct Refused(pub(crate) Failure);

/// The queue of refusals that have yet to be written to the audit log.
#[derive(Debug)]
pub struct Refusals {
    service: Service,
    anonymous: Mutex<AnonymousRefusals>,
}

impl Refusals {
    pub(crate) fn new(service: Service) -> Self {
        Self { service, anonymous: Mutex::new(AnonymousRefusals::new(Instant::now())) }
    }

    /// Queues a request's failure if it belongs in the audit log.
    pub(crate) fn note(&self, failure: &Failure, context: &RequestContext, subject: String) {
        if !is_for_audit(failure, context) {
            return;
        }
        let origin = Origin {
            facts: Some(for_the_record(context.tested_facts(), self.service.metadata().level())),
            profile: context.profile().to_owned(),
            node: self.service.metadata().node().0,
            ..Origin::default()
        };
        let record = AuditRecord {
            origin: Some(origin),
            // The time for the conditions of rules. The group replaces it with its own stamp.
            stamp: self.service.now_micros(),
            ..record_of(failure, context, subject)
        };
        let record = if context.is_user() { Some(record) } else { self.anonymous().note(record) };
        if let Some(record) = record {
            self.service.audit_queue().add_about(GroupId::SYSTEM, record, failure.item.clone());
        }
    }

    fn add(&self, record: AuditRecord) {
        self.service.audit_queue().add(GroupId::SYSTEM, record);
    }

    fn anonymous(&self) -> MutexGuard<'_, AnonymousRefusals> {
        self.anonymous.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes queued lines periodically, and flushes the rest once all requests have finished.
    pub(crate) async fn run(&self, answered: CancellationToken) {
        let queue = self.service.audit_queue();
        let mut tick = interval(limits::REFUSALS_WRITTEN);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _time = tick.tick() => {}
                () = queue.filling() => {
                    queue.write_reads(Instant::now() + limits::METADATA_WAIT).await;
                    continue;
                }
                () = answered.cancelled() => break,
            }
            let sums = self.anonymous().finish_if_elapsed(Instant::now());
            sums.into_iter().for_each(|sum| self.add(sum));
            queue.write(Instant::now() + limits::METADATA_WAIT).await;
        }
        self.flush(Instant::now() + limits::REFUSALS_LAST_WAIT).await;
    }

    /// Writes all queued lines. Any that remain at the deadline are counted as dropped.
    pub async fn flush(&self, deadline: Instant) {
        let sums = self.anonymous().finish(Instant::now());
        sums.into_iter().for_each(|sum| self.add(sum));
        self.service.audit_queue().flush(deadline).await;
    }
}

/// Returns true if the failure should be recorded. A 401 for a request without credentials is not
/// recorded, because clients normally send their first request without them.
fn is_for_audit(failure: &Failure, context: &RequestContext) -> bool {
    match failure.audit {
        AuditRule::Already => false,
        AuditRule::Always => true,
        AuditRule::ByCode => {
            failure.code.is_refusal()
                && (failure.code != ErrorCode::Unauthorized || context.asker().is_some())
        }
    }
}

fn record_of(failure: &Failure, context: &RequestContext, subject: String) -> AuditRecord {
    // The client controls most of these fields, so anonymous clients get a tighter limit.
    let bytes_max = if context.is_user() {
        limits::REFUSAL_TEXT_BYTES
    } else {
        limits::ANONYMOUS_REFUSAL_TEXT_BYTES
    };
    let closed = failure.closed.as_deref();
    let further = &context.facts.forwarded_for;
    let detail = if further.is_empty() || (closed.is_none() && failure.item.is_none()) {
        failure.detail.clone()
    } else {
        let further = further.join(", ");
        format!("forwarded for {further} outside api.trusted_proxies: {}", failure.detail)
    };
    let is_sign_in = closed.is_some_and(|closed| closed.is_sign_in)
        || (matches!(failure.code, ErrorCode::Unauthorized | ErrorCode::TooManyAttempts)
            && !context.is_signed_in());
    AuditRecord {
        actor: context
            .asker()
            .map(|asker| Actor { login: shortened(asker.login, bytes_max), ..asker })
            .or_else(|| Some(Actor::default())),
        from: context.remote.to_string(),
        request_id: context.request_id.to_string(),
        action: if is_sign_in { "sign-in" } else { "request" }.to_owned(),
        subject: shortened(subject, bytes_max),
        entry: Bytes::new(),
        rule: closed.map_or("", |closed| closed.rule.as_deref().unwrap_or("default")).to_owned(),
        outcome: failure.code.name().to_uppercase().replace('-', "_"),
        detail: shortened(detail, bytes_max),
        ..AuditRecord::default()
    }
}

fn shortened(mut text: String, bytes_max: usize) -> String {
    if text.len() > bytes_max {
        let cut = (0..=bytes_max).rev().find(|at| text.is_char_boundary(*at)).unwrap_or(0);
        text.truncate(cut);
    }
    text
}

#[cfg(test)]
mod tests {
    use std::net::{IpAddr, Ipv4Addr};

    use skep_metadata::wire::meta::v1::{Actor, Rejection, RejectionCode};

    use super::{is_for_audit, record_of};
    use crate::request::context::RequestContext;
    use skep_ports::error_code::{AuditRule, ErrorCode, Failure};

    fn context() -> RequestContext {
        RequestContext::new("id-1".into(), IpAddr::V4(Ipv4Addr::new(192, 0, 2, 7)))
    }

    #[test]
    fn group_rejections_are_not_audited_twice() {
        let rejection =
            Rejection { code: RejectionCode::PreconditionFailed.into(), ..Rejection::default() };
        assert!(!is_for_audit(&Failure::from(rejection).at("common-files/a"), &context()));
        assert!(is_for_audit(
            &Failure::new(ErrorCode::PreconditionFailed, "it has changed"),
            &context()
        ));
        assert!(
            !is_for_audit(&Failure::not_found("common-files/a"), &context()),
            "a missing entry is not a refusal"
        );
        assert!(is_for_audit(&Failure::not_found("hidden").audit(AuditRule::Always), &context()));
    }

    #[test]
    fn failed_sign_ins_are_audited_but_challenges_are_not() {
        let failure = Failure::new(ErrorCode::Unauthorized, "the login or the password is wrong");
        let context = context();
        assert!(!is_for_audit(&failure, &context));
        context.asked_as("mallory");
        assert!(is_for_audit(&failure, &context));
        let record = record_of(&failure, &context, "GET /dav/x".to_owned());
        assert_eq!(
            (record.action.as_str(), record.outcome.as_str(), record.from.as_str()),
            ("sign-in", "UNAUTHORIZED", "192.0.2.7")
        );
        assert_eq!(record.actor, Some(Actor { login: "mallory".to_owned(), ..Actor::default() }));
        let long = record_of(&failure, &context, "é".repeat(2_000));
        assert!(long.subject.len() <= crate::limits::ANONYMOUS_REFUSAL_TEXT_BYTES);
    }
}
