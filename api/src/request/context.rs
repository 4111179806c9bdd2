//! Per-request state that is passed through every layer: the request id, the client's address, and
//! the deadline for metadata operations.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use skep_admission::client_connection::ClientConnection;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use http::HeaderMap;
use skep_metadata::wire::meta::v1::{Actor, AuditReads, Command, Idempotency, RequestFacts};
use skep_placement::chunk::FileHasher;
use skep_placement::ids::RecordId;

use crate::limits;
use crate::request::conditions::RequestConditions;
use crate::request::sync_request::SyncRequest;

/// The header that lets a client retry a request without having it executed twice.
///
/// Source: draft-ietf-httpapi-idempotency-key-header.
pub const IDEMPOTENCY_KEY_HEADER: &str = "idempotency-key";

/// The header that carries the request id, in both requests and responses.
pub const REQUEST_ID_HEADER: &str = "x-request-id";

/// A request extension that describes the connection on which the request arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transport {
    /// True if the connection uses TLS.
    pub secure: bool,
}

/// The context of one request.
#[derive(Clone, Debug)]
pub struct RequestContext {
    /// The id that appears in the response and in every log line.
    pub request_id: Arc<str>,
    /// The client's IP address.
    pub remote: IpAddr,
    /// The circumstances of the request.
    pub facts: Arc<RequestFacts>,
    /// The idempotency key, if the client sent one.
    pub repeatable: Option<Arc<IdempotentRequest>>,
    /// The client's lock tokens and state lists, which are attached to every tree command.
    pub conditions: Arc<RequestConditions>,
    /// Set for a call from the command line, which needs no credentials.
    pub(crate) operator: Option<OperatorCall>,
    /// Present if the request arrived over a connection.
    pub(crate) connection: Option<ClientConnection>,
    /// True if the request may change a frozen datasource.
    pub even_if_frozen: bool,
    /// The start of the request, if it may be a step of a save in several steps.
    pub(crate) save_step_at: Option<Instant>,
    /// False if what arrives at a path is known to belong there, and so inherits nothing.
    pub(crate) inherits: bool,
    /// True if copied files keep their ETags, because the copy stands in for a move.
    pub(crate) keeps_version_ids: bool,
    /// Present if the request names a path in a sync folder.
    pub(crate) sync: Option<Arc<SyncRequest>>,
    /// True if the client sends its body only once the server begins to read it.
    pub(crate) awaits_continue: bool,
    asker: Arc<ClientIdentity>,
    /// The time from a fresh start to the deadline.
    wait: Duration,
    deadline: Instant,
}

/// The client's identity as far as it is known yet, for the audit log.
#[derive(Debug, Default)]
struct ClientIdentity {
    /// The unverified login that came with the credentials. Empty for a token.
    claimed_login: OnceLock<String>,
    /// The authenticated user.
    authenticated: OnceLock<Actor>,
    /// The hash of the token that the caller presented.
    token: OnceLock<Option<[u8; 32]>>,
    /// This is set if the caller visits a public link.
    visitor: OnceLock<()>,
    /// The profile of the admitted caller, and the setting for auditing reads when it was admitted.
    admitted: OnceLock<(&'static str, AuditReads)>,
}

/// The idempotency key of a request, together with a hash of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IdempotentRequest {
    key: String,
    request: [u8; 32],
    /// True if all commands under this key are attempts at the same change.
    is_one_step: bool,
}

impl IdempotentRequest {
    /// Reads the `Idempotency-Key` header. `parts` holds the parts that identify the request.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the key is empty, too long or not visible ASCII.
    pub fn of(headers: &HeaderMap, parts: &[&[u8]]) -> Result<Option<Self>, Failure> {
        let Some(value) = headers.get(IDEMPOTENCY_KEY_HEADER) else { return Ok(None) };
        let is_key = |key: &&str| {
            !key.is_empty()
                && key.len() <= limits::IDEMPOTENCY_KEY_BYTES
                && key.bytes().all(|byte| byte.is_ascii_graphic())
        };
        let key = value.to_str().ok().filter(is_key).ok_or_else(|| {
            let why = format!(
                "Idempotency-Key: send 1 to {} visible ASCII characters, a new UUID for each \
                 request",
                limits::IDEMPOTENCY_KEY_BYTES
            );
            Failure::new(ErrorCode::BadRequest, why)
        })?;
        let sent = Self { key: key.to_owned(), request: hash(parts), is_one_step: false };
        let mtime = headers.get("x-oc-mtime").map(|mtime| sent.with(mtime.as_bytes()));
        Ok(Some(mtime.unwrap_or(sent)))
    }

    /// Returns a copy whose request hash also covers `parts`, for example the body.
    #[must_use]
    pub fn with(&self, parts: &[u8]) -> Self {
        Self { request: hash(&[&self.request, parts]), ..self.clone() }
    }

    /// Returns an id for the object that the request creates. A retry gets the same one.
    pub(crate) fn new_id(&self, user: RecordId) -> RecordId {
        let hash = hash(&[&user.0, self.key.as_bytes(), &self.request]);
        RecordId(*hash.first_chunk().expect("a hash has 32 bytes"))
    }

    /// Returns the key under which a group stores the results of this user's request.
    pub(crate) fn stored_key(&self, user: RecordId) -> Bytes {
        hash(&[&user.0, self.key.as_bytes()]).to_vec().into()
    }

    /// Returns the stored hash of the request. `content` is the hash of its upload, or empty.
    pub(crate) fn stored_request(&self, content: &[u8]) -> Bytes {
        hash(&[&self.request, content]).to_vec().into()
    }

    /// Returns the idempotency record for one command of the request. A request can send several
    /// commands, so the record has a `step` field that tells them apart. It is a hash of the
    /// command's action and subject, which are the same in a retry.
    pub(crate) fn of_command(
        &self,
        user: RecordId,
        command: &Command,
        content: &[u8],
    ) -> Option<Idempotency> {
        let (action, subject) = skep_metadata::command::described(command)?;
        let step = if self.is_one_step {
            hash(&[])
        } else {
            hash(&[action.as_bytes(), subject.as_bytes()])
        };
        Some(Idempotency {
            key: self.stored_key(user),
            request: self.stored_request(content),
            step: step.to_vec().into(),
        })
    }
}

/// Hashes `parts` with length prefixes, so that the boundaries between them are unambiguous.
pub(crate) fn hash(parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = FileHasher::new();
    for part in parts {
        hasher.update(&u64::try_from(part.len()).unwrap_or(u64::MAX).to_be_bytes());
        hasher.update(part);
    }
    hasher.hash()
}

impl RequestContext {
    /// Creates the context for a request that starts now.
    #[must_use]
    pub fn new(request_id: Arc<str>, remote: IpAddr) -> Self {
        let facts = RequestFacts { address: remote.to_string(), ..RequestFacts::default() };
        Self::with_facts(request_id, remote, facts)
    }

    /// Like [`RequestContext::new`], for a request of which more than the address is known.
    pub(crate) fn with_facts(request_id: Arc<str>, remote: IpAddr, facts: RequestFacts) -> Self {
        Self {
            request_id,
            remote,
            facts: Arc::new(facts),
            repeatable: None,
            conditions: Arc::default(),
            operator: None,
            connection: None,
            even_if_frozen: false,
            save_step_at: None,
            inherits: true,
            keeps_version_ids: false,
            sync: None,
            awaits_continue: false,
            asker: Arc::default(),
            wait: limits::METADATA_WAIT,
            deadline: Instant::now() + limits::METADATA_WAIT,
        }
    }

    /// Returns the facts that the security policies have tested.
    pub(crate) fn tested_facts(&self) -> &RequestFacts {
        self.sync.as_ref().and_then(|sync| sync.resolved.get()).unwrap_or(&self.facts).as_ref()
    }

    /// Records the login that the client claims, before it is verified.
    pub(crate) fn asked_as(&self, login: &str) {
        self.asker.claimed_login.get_or_init(|| login.to_owned());
    }

    /// Records the authenticated user.
    pub(crate) fn asked_by(&self, actor: Actor) {
        self.asker.authenticated.get_or_init(|| actor);
    }

    /// Records the hash of the caller's token, if there is one.
    pub(crate) fn note_token(&self, hash: Option<[u8; 32]>) {
        self.asker.token.get_or_init(|| hash);
    }

    /// Returns the hash of the authenticated caller's token.
    pub(crate) fn token_hash(&self) -> Option<[u8; 32]> {
        self.asker.token.get().copied().flatten()
    }

    /// Returns the authenticated user, or else the claimed login, or `None` without credentials.
    pub(crate) fn asker(&self) -> Option<Actor> {
        let authenticated = self.asker.authenticated.get().cloned();
        authenticated.or_else(|| {
            self.asker
                .claimed_login
                .get()
                .map(|login| Actor { login: login.clone(), ..Actor::default() })
        })
    }

    /// Records that the security policies have let the caller in.
    pub(crate) fn admitted(&self, profile: &'static str, audited_reads: AuditReads) {
        self.asker.admitted.get_or_init(|| (profile, audited_reads));
    }

    /// Returns the name of the caller's profile, which is empty until the caller is admitted.
    pub(crate) fn profile(&self) -> &'static str {
        self.asker.admitted.get().map_or("", |(profile, _)| *profile)
    }

    /// Returns the kinds of read that are audited. The cluster's own background reads never are.
    pub(crate) fn audited_reads(&self) -> AuditReads {
        self.asker.admitted.get().map_or(AuditReads::None, |(_, reads)| *reads)
    }

    /// Returns true if the request must change nothing. See [`OperatorCall::is_rehearsal`].
    pub(crate) fn is_rehearsal(&self) -> bool {
        self.operator.as_ref().is_some_and(|call| call.is_rehearsal)
    }

    /// Returns true if the client has been authenticated.
    pub(crate) fn is_signed_in(&self) -> bool {
        self.asker.authenticated.get().is_some()
    }

    /// Records that the caller visits a public link, which anybody can do.
    pub(crate) fn note_visitor(&self) {
        self.asker.visitor.get_or_init(|| ());
    }

    /// Returns true if the caller has signed in, and not just to a public link.
    pub(crate) fn is_user(&self) -> bool {
        self.is_signed_in() && self.asker.visitor.get().is_none()
    }

    /// Sets the idempotency key.
    #[must_use]
    pub fn repeatable(self, repeatable: Option<IdempotentRequest>) -> Self {
        Self { repeatable: repeatable.map(Arc::new), ..self }
    }

    /// Sets the client's lock tokens and state lists.
    #[must_use]
    pub fn with_conditions(self, conditions: RequestConditions) -> Self {
        Self { conditions: Arc::new(conditions), ..self }
    }

    /// Returns a copy without the client's conditions and idempotency key, for a change that is
    /// only a side effect of the request.
    #[must_use]
    pub fn aside(&self) -> Self {
        Self { conditions: Arc::default(), ..self.once() }
    }

    /// Marks a change that puts entries back, or into a job's hidden folder. They keep their ids.
    pub(crate) fn without_inheritance(self) -> Self {
        Self { inherits: false, ..self }
    }

    /// Returns a copy without the fencing number, for a step that the fenced lock need not cover.
    #[must_use]
    pub fn without_fence(&self) -> Self {
        let conditions =
            RequestConditions { fence: 0, ..RequestConditions::clone(&self.conditions) };
        self.clone().with_conditions(conditions)
    }

    /// Returns a copy without the idempotency key, for a result that cannot be replayed.
    #[must_use]
    pub fn once(&self) -> Self {
        Self { repeatable: None, ..self.clone() }
    }

    /// Returns a copy with a separate idempotency key for one item of the request. Batches of equal
    /// length have the same description, so with a shared key the second batch would be mistaken
    /// for a retry of the first.
    pub(crate) fn for_item(&self, item: usize) -> Self {
        // A client's own key cannot contain a space, so it never collides with this one.
        let own = self.repeatable.as_ref().map(|whole| IdempotentRequest {
            key: format!("{} {item}", whole.key),
            ..IdempotentRequest::clone(whole)
        });
        self.clone().repeatable(own)
    }

    /// Returns a copy of the context under which at most one command takes effect, even if a retry
    /// sends a different command. `id` is used as the idempotency key, unless the context already
    /// has an idempotency key.
    pub(crate) fn at_most_once(&self, id: RecordId) -> Self {
        let (key, request) = match &self.repeatable {
            Some(sent) => (sent.key.clone(), sent.request),
            // A client's own key cannot contain a space, so it never collides with this one.
            None => (format!("once {id}"), [0; 32]),
        };
        self.clone().repeatable(Some(IdempotentRequest { key, request, is_one_step: true }))
    }

    /// Returns a copy for a request that sends one command, but plans it from the current state. A
    /// retry with the client's key gets the first outcome, even if it has planned another command.
    pub(crate) fn in_one_step(&self) -> Self {
        let whole = self.repeatable.as_deref().cloned();
        self.clone().repeatable(whole.map(|sent| IdempotentRequest { is_one_step: true, ..sent }))
    }

    /// Returns the deadline for metadata operations. All of them share it, so that together they
    /// take at most [`limits::METADATA_WAIT`].
    #[must_use]
    pub fn deadline(&self) -> Instant {
        self.deadline
    }

    /// Returns a copy that waits this long for metadata, now and whenever it is continued.
    pub(crate) fn waiting(self, wait: Duration) -> Self {
        Self { wait, deadline: Instant::now() + wait, ..self }
    }

    /// Returns a copy with another deadline.
    pub(crate) fn until(&self, deadline: Instant) -> Self {
        Self { deadline, ..self.clone() }
    }

    /// Returns a copy with a fresh deadline for the commit of a body. It may take as long as the
    /// body `took`, within limits, because the client would otherwise have to send it all again.
    pub(crate) fn after_transfer(&self, took: Duration) -> Self {
        self.until(
            Instant::now() + took.min(skep_ports::limits::TRANSFER_METADATA_WAIT).max(self.wait),
        )
    }

    /// Returns a copy with a fresh deadline, for use after reading a body or finishing a job step.
    #[must_use]
    pub fn continued(&self) -> Self {
        Self { deadline: Instant::now() + self.wait, ..self.clone() }
    }
}

/// Returns the client's request id if it is short and has only safe characters, or else a random
/// one.
#[must_use]
pub fn request_id(sent: Option<&str>, random: &dyn Random) -> Arc<str> {
    match sent {
        Some(id) if is_plain(id) => id.into(),
        _ => {
            let mut bytes = [0; 16];
            random.fill(&mut bytes);
            let id = uuid::Builder::from_random_bytes(bytes).into_uuid().hyphenated();
            Arc::from(&*id.encode_lower(&mut [0; uuid::fmt::Hyphenated::LENGTH]))
        }
    }
}

fn is_plain(id: &str) -> bool {
    !id.is_empty()
        && id.len() <= limits::REQUEST_ID_BYTES
        && id.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.:".contains(&byte))
}

/// A request extension that marks a call as an operator's. No client can send an extension, and
/// only `server/operator.rs` creates one.
#[derive(Clone, Debug, Default)]
pub(crate) struct OperatorCall {
    /// The account whose rights the call uses, or an empty text for an administrator.
    pub(crate) login: String,
    /// True if the call ends at its first command, which is only checked.
    pub(crate) is_rehearsal: bool,
}

#[cfg(test)]
mod tests {
    use http::{HeaderMap, HeaderValue};
    use skep_metadata::wire::meta::v1::{
        Command, CreateFolder, EntryPath, TreeCommand, command, tree_command,
    };
    use skep_placement::ids::RecordId;

    use super::{IDEMPOTENCY_KEY_HEADER, IdempotentRequest, request_id};
    use skep_ports::Random;

    fn sent(key: &str) -> HeaderMap {
        HeaderMap::from_iter([(
            IDEMPOTENCY_KEY_HEADER.parse().expect("a name"),
            HeaderValue::from_str(key).expect("a value"),
        )])
    }

    #[test]
    fn only_a_retry_has_the_same_idempotency_record() {
        let folder = |name: &str, entry: u8| {
            let path = EntryPath::new(vec![0; 16].into(), vec![name.to_owned()]);
            let create = CreateFolder {
                path: Some(path),
                entry: vec![entry; 16].into(),
                ..CreateFolder::default()
            };
            let what = command::What::Tree(TreeCommand {
                what: Some(tree_command::What::CreateFolder(create)),
            });
            Command { what: Some(what), ..Command::default() }
        };
        let of = |key: &str, parts: &[u8], user: u8, command: &Command| {
            let repeatable =
                IdempotentRequest::of(&sent(key), &[parts]).expect("a key").expect("it was sent");
            repeatable.of_command(RecordId([user; 16]), command, b"").expect("it is audited")
        };
        let first = of("k", b"body", 1, &folder("a", 1));
        assert_eq!(first, of("k", b"body", 1, &folder("a", 2)), "a retry generates new entry ids");
        assert_ne!(first.step, of("k", b"body", 1, &folder("b", 1)).step);
        assert_ne!(first.request, of("k", b"other", 1, &folder("a", 1)).request);
        assert_ne!(first.key, of("k", b"body", 2, &folder("a", 1)).key, "keys are per user");
    }

    #[test]
    fn invalid_keys_are_rejected() {
        assert_eq!(IdempotentRequest::of(&HeaderMap::new(), &[]), Ok(None));
        for bad in ["", "a b", &"x".repeat(256)] {
            assert!(IdempotentRequest::of(&sent(bad), &[]).is_err(), "{bad:?}");
        }
    }

    struct Sevens;

    impl Random for Sevens {
        fn fill(&self, buffer: &mut [u8]) {
            buffer.fill(7);
        }
    }

    #[test]
    fn plain_ids_are_kept_and_others_are_replaced() {
        assert_eq!(&*request_id(Some("abc-1.2:3"), &Sevens), "abc-1.2:3");
        let drawn = "07070707-0707-4707-8707-070707070707";
        for bad in [None, Some(""), Some("a b"), Some("line\nbreak"), Some(&*"x".repeat(65))] {
            assert_eq!(&*request_id(bad, &Sevens), drawn);
        }
    }

    #[test]
    fn only_a_long_transfer_waits_longer_for_its_commit() {
        let request = super::RequestContext::new("put".into(), [127, 0, 0, 1].into());
        for (took, wait) in [(0, 4), (10, 10), (3_600, 30)] {
            let start = super::Instant::now();
            let deadline = request.after_transfer(super::Duration::from_secs(took)).deadline();
            assert_eq!((deadline - start).as_secs(), wait);
        }
    }

    #[test]
    fn a_longer_wait_also_holds_for_later_steps() {
        let (start, wait) = (super::Instant::now(), crate::limits::JOB_READ_WAIT);
        let request = super::RequestContext::new("job".into(), [127, 0, 0, 1].into());
        assert!(request.continued().deadline() < start + wait);
        assert!(request.waiting(wait).continued().deadline() >= start + wait);
    }
}
