//! Metadata namespaces, which administrators define, and their lists of known tags.
//!
//! Invariants: built-in namespaces are compiled in and cannot be changed. Only their known tags are
//! stored. Creating a namespace gives the notes of a removed one no new readers.

use std::collections::BTreeSet;

use crate::command::access::rights_revision;
use crate::command::compare_and_set;
use crate::keys::{NamespaceKey, RemovedNamespaceKey, TrailingName};
use crate::level::Level;
use crate::state::machines::cluster;
use crate::state::namespace::{built_in_of, name_fault};
use crate::state::rejection::{Stop, invalid, refuse, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    ChangeNamespaces, DeleteNamespace, Done, NamespaceRecord, PutNamespace, RejectionCode,
};

/// Creates or updates a namespace. An update changes the known tags only if the command adds or
/// removes tags.
pub(crate) fn put(transaction: &mut Transaction<'_>, command: &PutNamespace) -> Result<Done, Stop> {
    cluster::require(transaction)?;
    let given = required(command.namespace.as_ref(), "namespace")?;
    check_tags(given)?;
    if command.add_tags || command.remove_tags {
        return change_tags(transaction, given, command.remove_tags);
    }
    if built_in_of(&given.name).is_some() {
        return Err(built_in_is_read_only(&given.name));
    }
    check(given)?;
    let key = NamespaceKey { name: TrailingName(given.name.clone()) };
    let was = transaction.get(&key)?;
    let changed_at = was.as_ref().map(|was| was.changed_at);
    compare_and_set::check(
        format_args!("namespace {:?}", given.name),
        changed_at,
        command.changed_at_was,
    )?;
    if was.is_none() {
        let rows = read::rows::<NamespaceKey>(transaction.state(), &[], Direction::Forward)
            .collect::<Result<Vec<_>, StateError>>()?;
        let defined = rows.iter().filter(|(key, _)| built_in_of(&key.name.0).is_none()).count();
        if defined >= limits::NAMESPACES_MAX {
            let detail =
                format!("the maximum of {defined} namespaces is reached; delete one first");
            return Err(refuse(RejectionCode::LimitReached, detail));
        }
        if transaction.level() >= Level::FIVE {
            reclaim_name(transaction, given)?;
        }
    }
    let created = was.is_none();
    let tags = was.map_or_else(|| given.tags.clone(), |was| was.tags);
    let changed_at = transaction.stamp();
    transaction.put(
        &key,
        &NamespaceRecord {
            tags,
            built_in: false,
            private_to_user: false,
            changed_at,
            ..given.clone()
        },
    );
    rights_revision::raise(transaction);
    Ok(Done { created, ..Done::default() })
}

/// Lets a new namespace have the name of a removed one only if it has the same policies.
fn reclaim_name(transaction: &mut Transaction<'_>, given: &NamespaceRecord) -> Result<(), Stop> {
    let key = RemovedNamespaceKey { name: TrailingName(given.name.clone()) };
    let Some(removed) = transaction.get(&key)? else { return Ok(()) };
    if removed.policies != given.policies {
        let rows = removed.policies.iter().map(|row| {
            let effect = if row.allow { "allow" } else { "deny" };
            format!("{effect} {} {} {}", row.action, row.subject, row.conditions_json)
        });
        let rows: Vec<String> = rows.map(|row| row.trim_end().to_owned()).collect();
        let detail = format!(
            "{}: the values of a removed field have this name; choose another, or send that \
             field's Policies: {}",
            given.name,
            rows.join(", ")
        );
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    transaction.delete(&key);
    Ok(())
}

/// Deletes a namespace. Its notes remain on the entries, and become visible again if the namespace
/// is recreated.
pub(crate) fn delete(
    transaction: &mut Transaction<'_>,
    command: &DeleteNamespace,
) -> Result<Done, Stop> {
    if built_in_of(&command.name).is_some() {
        return Err(built_in_is_read_only(&command.name));
    }
    text(&command.name, "name", limits::NAME_BYTES_MAX)?;
    let key = NamespaceKey { name: TrailingName(command.name.clone()) };
    let Some(was) = transaction.get(&key)? else { return Err(not_found(&command.name)) };
    transaction.delete(&key);
    if transaction.level() >= Level::FIVE {
        let kept = NamespaceRecord { policies: was.policies, ..NamespaceRecord::default() };
        transaction.put(&RemovedNamespaceKey { name: key.name }, &kept);
    }
    rights_revision::raise(transaction);
    Ok(Done::default())
}

/// Applies several changes. If one is rejected, the whole command is.
pub(crate) fn change(
    transaction: &mut Transaction<'_>,
    command: &ChangeNamespaces,
) -> Result<Done, Stop> {
    for one in &command.delete {
        delete(transaction, one)?;
    }
    for one in &command.put {
        put(transaction, one)?;
    }
    Ok(Done::default())
}

/// Adds or removes known tags. Removing an empty list removes all tags. The outcome counts the tags
/// added or removed.
fn change_tags(
    transaction: &mut Transaction<'_>,
    given: &NamespaceRecord,
    remove: bool,
) -> Result<Done, Stop> {
    text(&given.name, "name", limits::NAME_BYTES_MAX)?;
    let key = NamespaceKey { name: TrailingName(given.name.clone()) };
    let stored = transaction.get(&key)?;
    let mut record = match (stored, built_in_of(&given.name)) {
        (Some(record), _) => record,
        (None, Some(_)) => NamespaceRecord {
            name: given.name.clone(),
            built_in: true,
            ..NamespaceRecord::default()
        },
        (None, None) => return Err(not_found(&given.name)),
    };
    let before = record.tags.len();
    // Short tags take far longer to decode and sort than their bytes suggest.
    transaction.state().charge(before / 2);
    if remove {
        let gone: BTreeSet<&String> = given.tags.iter().collect();
        record.tags.retain(|tag| !gone.is_empty() && !gone.contains(tag));
    } else {
        let known: BTreeSet<&String> = record.tags.iter().chain(&given.tags).collect();
        if known.len() > limits::TAGS_MAX {
            let detail = format!(
                "{}: a namespace can have at most {} tags; delete some first",
                given.name,
                limits::TAGS_MAX
            );
            return Err(refuse(RejectionCode::LimitReached, detail));
        }
        record.tags = known.into_iter().cloned().collect();
    }
    let count = u64::try_from(before.abs_diff(record.tags.len())).unwrap_or(u64::MAX);
    transaction.put(&key, &record);
    Ok(Done { count, ..Done::default() })
}

fn check(given: &NamespaceRecord) -> Result<(), Stop> {
    if let Some(fault) = name_fault(&given.name) {
        return Err(refuse(RejectionCode::NameInvalid, fault));
    }
    text(&given.label, "label", limits::TEXT_BYTES_MAX)?;
    text(&given.json_definition, "definition", limits::NOTE_BYTES_MAX)?;
    if given.policies.len() > limits::NAMESPACE_POLICIES_MAX {
        return Err(invalid(format!(
            "{}: a namespace has at most {} policies",
            given.name,
            limits::NAMESPACE_POLICIES_MAX
        )));
    }
    for policy in &given.policies {
        text(&policy.subject, "subject of a policy", limits::NAME_BYTES_MAX)?;
        text(&policy.action, "action of a policy", limits::NAME_BYTES_MAX)?;
    }
    Ok(())
}

fn check_tags(given: &NamespaceRecord) -> Result<(), Stop> {
    if given.tags.len() > limits::TAGS_MAX {
        let detail =
            format!("{}: a namespace can have at most {} tags", given.name, limits::TAGS_MAX);
        return Err(refuse(RejectionCode::LimitReached, detail));
    }
    for tag in &given.tags {
        text(tag, "tag", limits::TAG_BYTES_MAX)?;
        if tag.is_empty() {
            return Err(invalid("a tag is empty"));
        }
    }
    Ok(())
}

fn not_found(name: &str) -> Stop {
    refuse(RejectionCode::NotFound, format!("there is no namespace {name:?}"))
}

fn built_in_is_read_only(name: &str) -> Stop {
    refuse(
        RejectionCode::Forbidden,
        format!("the built-in namespace {name:?} cannot be changed; define your own"),
    )
}
