//! Creates and changes public links, within the cluster's sharing rules.

use skep_metadata::wire::meta::v1::{LinkRecord, SharingRules, WorkspaceRecord, WorkspaceScope};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;

use super::roots::{self, Selected};
use super::{Share, authorize, bad, delegation, draw_text, forbidden, recipients, viewer};
use crate::app::Caller;

/// The length of a random hash, which gives 100 bits.
const HASH_CHARACTERS: usize = 20;
const DAY_MICROS: u64 = 24 * 3_600 * 1_000_000;

/// The wanted state of a link. `None` keeps what the link has.
#[derive(Debug)]
pub(crate) struct LinkRequest {
    /// If empty, a new link shows the present name of its target.
    pub(crate) label: String,
    pub(crate) description: String,
    pub(crate) roots: Vec<Selected>,
    pub(crate) rights: u32,
    /// The stamp at which access starts, or 0 for immediately.
    pub(crate) access_start: Option<u64>,
    /// The stamp at which access ends, or 0 for never.
    pub(crate) access_end: Option<u64>,
    pub(crate) downloads_max: Option<u64>,
    pub(crate) quota_bytes: Option<u64>,
    pub(crate) template: String,
    /// A hash that the owner has chosen.
    pub(crate) hash: Option<Secret>,
    pub(crate) password: LinkPassword,
    /// The names of the recipients, or `None` to keep them.
    pub(crate) recipients: Option<Vec<String>>,
    /// If `None`, the setting is kept.
    pub(crate) only_recipients: Option<bool>,
    /// If `None`, the setting is kept. It is off for a new link.
    pub(crate) shows_documents: Option<bool>,
}

/// The wanted password of a link.
#[derive(Debug)]
pub(crate) enum LinkPassword {
    None,
    /// The link keeps its password, if it has one.
    Unchanged,
    /// The link keeps its password, and must have one.
    Required,
    New(Secret),
}

/// Refuses a change that names another target, which would otherwise seem to have taken effect.
async fn check_same_target(
    caller: &Caller,
    link: &Share,
    sent: &[Selected],
) -> Result<(), Failure> {
    for sent in sent {
        let is_same = if !sent.uuid.is_empty() {
            sent.check_path(caller).await?;
            link.record.roots.iter().any(|root| sent.is(root))
        } else if sent.path.slug().is_some() {
            let found = roots::stat(caller, &caller.place(sent.path.clone())?).await?;
            link.record.roots.iter().any(|root| root.entry == found.entry)
        } else {
            true
        };
        if !is_same {
            return Err(bad("RootNodes: a link keeps its target; resume it, or create a new link"));
        }
    }
    Ok(())
}

/// Creates a link, or changes `was`. Returns the link's id.
pub(crate) async fn put(
    caller: &Caller,
    was: Option<&Share>,
    request: LinkRequest,
    revision: &str,
) -> Result<RecordId, Failure> {
    let mut share = match was {
        Some(was) => was.clone(),
        None => new_link(caller, &request.roots).await?,
    };
    if let Some(was) = was {
        check_same_target(caller, was, &request.roots).await?;
    }
    let mut link = share.record.link.clone().unwrap_or_default();
    let changes_addresses = request.hash.is_some()
        || request.recipients.is_some()
        || request.only_recipients.is_some_and(|only| only != link.only_recipients);
    if changes_addresses && !share.is_managed_by(&viewer(caller)?.subjects) {
        return Err(forbidden("only the owner and administrators can change a link's address"));
    }
    let mut former = link.recipients.clone();
    if let Some(names) = request.recipients {
        link.recipients = recipients::named(caller, &link, names);
    }
    former.retain(|recipient| !link.recipients.contains(recipient));
    link.only_recipients = request.only_recipients.unwrap_or(link.only_recipients);
    let (label, more_rights) = (request.label.trim(), request.rights & !link.rights);
    if !label.is_empty() && label != share.record.label {
        let seen = roots::seen_by(caller, &share).await?;
        link.label_follows_name = seen.iter().flatten().any(|(_, entry)| entry.name == label);
        label.clone_into(&mut share.record.label);
    }
    if let Some(hash) = &request.hash {
        hash.expose().clone_into(&mut link.hash);
    }
    link.password_phc = password_phc(caller, request.password, link.password_phc).await?;
    link.rights = request.rights;
    link.downloads_max = request.downloads_max.unwrap_or(link.downloads_max);
    link.template = request.template;
    link.shows_documents = request.shows_documents.unwrap_or(link.shows_documents);

    let (rules, now) = (caller.view().sharing_rules()?, caller.facts().now_micros);
    let record = &mut share.record;
    record.link = Some(link);
    record.description = request.description;
    record.quota_bytes = request.quota_bytes.unwrap_or(record.quota_bytes);
    record.access_start = request.access_start.unwrap_or(record.access_start);
    record.access_end = match (request.access_end.unwrap_or(record.access_end), was) {
        (0, None) => default_end(&rules, now),
        (end, _) => end,
    };
    let proof = authorize(caller, delegation::link_operation(caller, was, &share).await?)?;
    share.check_save(caller, was, revision)?;
    roots::check_writable(caller, &share, more_rights)?;
    if let Some(rule) = broken_rules(&share.record, &rules, now).into_iter().next() {
        return Err(forbidden(rule));
    }
    let id = share.store(caller, proof).await?;
    recipients::forget(caller, &share.record, &former).await;
    Ok(id)
}

async fn new_link(caller: &Caller, selection: &[Selected]) -> Result<Share, Failure> {
    let mut share = Share::new(caller, WorkspaceScope::Link)?;
    let [selected] = selection else {
        return Err(bad("RootNodes: a link has exactly one file or folder"));
    };
    let root = roots::resolve(caller, selected).await?;
    // Slugs appear in logs, so the slug must not be derived from the hash.
    share.record.slug = format!("link-{}", share.id());
    share.record.label.clone_from(&root.name);
    share.record.roots = vec![root];
    let hash = draw_text(caller, HASH_CHARACTERS);
    share.record.link = Some(LinkRecord { hash, label_follows_name: true, ..Default::default() });
    Ok(share)
}

async fn password_phc(
    caller: &Caller,
    wanted: LinkPassword,
    stored: String,
) -> Result<String, Failure> {
    match wanted {
        LinkPassword::None => Ok(String::new()),
        LinkPassword::Required if stored.is_empty() => {
            Err(bad("CreatePassword: choose a password, or turn PasswordEnabled off"))
        }
        LinkPassword::Unchanged | LinkPassword::Required => Ok(stored),
        LinkPassword::New(password) => {
            caller.app().authenticator().passwords().hash(password, caller.app().random()).await
        }
    }
}

/// Returns the expiry time for a new link that has none. It is a whole second, as clients send it
/// back.
fn default_end(rules: &SharingRules, now: u64) -> u64 {
    let days = [rules.link_days_default, rules.link_days_max].into_iter().find(|days| *days != 0);
    days.map_or(0, |days| after_days(now - now % 1_000_000, days))
}

fn after_days(now: u64, days: u32) -> u64 {
    now.saturating_add(DAY_MICROS.saturating_mul(days.into()))
}

/// Returns a sentence for each sharing rule that a link breaks.
pub(crate) fn broken_rules(share: &WorkspaceRecord, rules: &SharingRules, now: u64) -> Vec<String> {
    let mut broken = Vec::new();
    if rules.no_links {
        broken.push("public links are turned off".to_owned());
    }
    if rules.force_password && share.link.iter().any(|link| link.password_phc.is_empty()) {
        broken.push("public links need a password".to_owned());
    }
    let days = rules.link_days_max;
    if days != 0 && !(1..=after_days(now, days)).contains(&share.access_end) {
        broken.push(format!("public links must end within {days} days"));
    }
    broken
}
