//! Builds the card of a share (its name, description and members) as one caller may see it.
//!
//! Invariant: only the owner and administrators get the address of a link, because the address
//! alone gives access.

use std::collections::BTreeMap;

use serde_json::json;
use skep_metadata::state::people::{
    ROOT_GROUP, RoleHolder, is_internal, profile_name, profile_of, role_text,
};
use skep_metadata::state::resource_policy::ObjectAction;
use skep_metadata::state::rights::bits;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::cells::ACTIONS;
use super::links::PERMISSIONS;
use super::messages::{
    CellMember, CellMessage, LinkMessage, MemberAction, RecipientMessage, ShareCard, SharePerson,
};
use super::resuming::resumable_items;
use crate::app::Caller;
use crate::exchange::wire::seconds;
use crate::limits;
use crate::rest::files::entry::entry_node;
use crate::rest::files::tree::is_writable;
use crate::rest::messages::TreeNode;
use crate::rest::people::policies_json;
use crate::service::people::Viewer;
use crate::service::people::identity::record_id;
use crate::service::sharing::cells::count_people;
use crate::service::sharing::links::broken_rules;
use crate::service::sharing::{Share, recipients, roots, viewer};

pub(super) async fn cell(caller: &Caller, cell: &Share) -> Result<CellMessage, Failure> {
    let (viewer, card) = (viewer(caller)?, card(caller, cell).await?);
    let mut message = CellMessage {
        managers: cell.managers().into_iter().map(role_text).collect(),
        can_invite: card.can_manage || cell.has_manager(&viewer.subjects),
        people: count_people(caller, cell, limits::PEOPLE_COUNTED)?,
        card,
        chat: cell.record.chat != 0,
        ..CellMessage::default()
    };
    for (role, rights) in cell.members.iter().chain([(&cell.owner(), &bits::ALL)]) {
        let grant = caller.view().grant(*role, cell.id())?;
        if *rights != 0 {
            let granted_at = grant.map_or(0, |grant| grant.granted_at);
            let mut who = person(&viewer, *role)?;
            // The owner and managers must know the members, and all may know that everybody is one.
            let is_named = message.can_invite || [cell.owner(), ROOT_GROUP].contains(role);
            if !is_named && viewer.is_apart_from(*role)? {
                who.label.clear();
            }
            let member = CellMember { granted_at, ..member(&viewer, *role, who, *rights)? };
            message.acls.insert(role_text(*role), member);
        } else if message.can_invite {
            let left = grant.map(|grant| grant.granted_by == grant.user);
            message.excluded.push(SharePerson { left, ..person(&viewer, *role)? });
        }
    }
    Ok(message)
}

pub(super) async fn link(caller: &Caller, share: &Share) -> Result<LinkMessage, Failure> {
    let (card, record) = (card(caller, share).await?, &share.record);
    let link = record.link.clone().unwrap_or_default();
    let downloads = caller.service().downloads_of(record, &caller.context().continued()).await?;
    let target_users =
        if card.can_manage { Some(target_users(caller, share).await?) } else { None };
    let hash = card.can_manage.then_some(link.hash);
    let url = hash.as_ref().map(|hash| link_url(caller, hash));
    let now = caller.facts().now_micros;
    Ok(LinkMessage {
        link_hash: hash.unwrap_or_default(),
        link_url: url.unwrap_or_default(),
        permissions: names_of(link.rights, &PERMISSIONS),
        password_required: !link.password_phc.is_empty(),
        access_start: seconds(record.access_start).to_string(),
        max_downloads: link.downloads_max.to_string(),
        current_downloads: downloads.to_string(),
        quota_bytes: record.quota_bytes.to_string(),
        view_template_name: link.template,
        target_users,
        restrict_to_target_users: link.only_recipients,
        shows_documents: link.shows_documents,
        user_login: card.uuid.clone(),
        user_uuid: card.uuid.clone(),
        ended: (1..=now).contains(&record.access_end)
            || (1..=downloads).contains(&link.downloads_max),
        broken_rules: broken_rules(record, &caller.view().sharing_rules()?, now),
        card,
    })
}

async fn target_users(
    caller: &Caller,
    share: &Share,
) -> Result<BTreeMap<String, RecipientMessage>, Failure> {
    let (link, context) =
        (share.record.link.clone().unwrap_or_default(), caller.context().continued());
    let mut users = BTreeMap::new();
    for recipient in &link.recipients {
        let count =
            caller.service().downloads_by(&share.record, &recipient.id, context.deadline()).await?;
        let message = RecipientMessage {
            display: recipient.name.clone(),
            download_count: count,
            link_url: link_url(caller, &recipients::address_of(&link, recipient)),
        };
        users.insert(recipient.name.clone(), message);
    }
    Ok(users)
}

fn link_url(caller: &Caller, address: &str) -> String {
    let site = caller.app().options().public_url.as_deref().unwrap_or_default();
    format!("{}/public/{address}", site.trim_end_matches('/'))
}

pub(super) async fn card(caller: &Caller, share: &Share) -> Result<ShareCard, Failure> {
    let (viewer, record) = (viewer(caller)?, &share.record);
    let mut card = ShareCard {
        revision: record.changed_at.to_string(),
        uuid: share.id().to_string(),
        slug: record.slug.clone(),
        label: record.label.clone(),
        description: record.description.clone(),
        access_end: seconds(record.access_end).to_string(),
        owner: person(&viewer, share.owner())?,
        policies_context_editable: share.allows(&viewer.subjects, ObjectAction::EditRules),
        can_edit: share.allows(&viewer.subjects, ObjectAction::Write)
            || share.has_manager(&viewer.subjects),
        can_manage: share.is_managed_by(&viewer.subjects),
        ..ShareCard::default()
    };
    if card.policies_context_editable {
        card.policies = policies_json(&card.uuid, &share.visibility());
    }
    let seen = roots::seen_by(caller, share).await?;
    card.resumable = resumable_items(caller, share, &seen).await?;
    for (root, seen) in record.roots.iter().zip(seen) {
        let mut node = TreeNode {
            kind: if root.is_file { "LEAF" } else { "COLLECTION" },
            size: "0".to_owned(),
            mtime: "0".to_owned(),
            ..TreeNode::default()
        };
        if let Some((place, entry)) = seen {
            node = entry_node(&entry, &place, is_writable(caller, &place));
            if record.link.as_ref().is_some_and(|link| link.label_follows_name) {
                card.label = entry.name;
            }
        } else if card.can_manage {
            node.meta_store.insert("name", json!(root.name).to_string());
        } else if !card.can_edit {
            continue;
        }
        node.uuid = record_id(&root.entry).to_string().into();
        card.root_nodes.push(node);
    }
    Ok(card)
}

fn person(viewer: &Viewer, user: RecordId) -> Result<SharePerson, Failure> {
    let label = viewer.view.role_holder(user)?.map(|holder| holder.label().to_owned());
    let login = match viewer.holder(user)? {
        Some(RoleHolder::User(known)) => known.login,
        _ => String::new(),
    };
    Ok(SharePerson { uuid: user.to_string(), login, label: label.unwrap_or_default(), left: None })
}

fn member(
    viewer: &Viewer,
    role: RecordId,
    SharePerson { login, label, .. }: SharePerson,
    rights: u32,
) -> Result<CellMember, Failure> {
    let id = role_text(role);
    let action = |name: &str| MemberAction { name: name.to_owned(), value: "1".to_owned() };
    let actions = names_of(rights, &ACTIONS).into_iter().map(action).collect();
    let mut member = CellMember { actions, ..CellMember::default() };
    match viewer.view.role_holder(role)? {
        Some(RoleHolder::User(user)) => {
            let about = json!({"displayName": label, "profile": profile_name(profile_of(&user))});
            member.user = Some(json!({"Uuid": id, "Login": login, "Attributes": about}));
            (member.is_user_role, member.external) = (true, !is_internal(&user));
        }
        Some(RoleHolder::Group(_)) => {
            member.group = Some(json!({"Uuid": id, "GroupLabel": label, "IsGroup": true}));
        }
        Some(RoleHolder::Role(role)) => {
            member.role = Some(json!({"Uuid": id, "Label": label, "IsTeam": role.is_team}));
        }
        None => {}
    }
    Ok(CellMember { role_id: id, label, ..member })
}

fn names_of(rights: u32, table: &[(&'static str, u32)]) -> Vec<&'static str> {
    table.iter().filter(|(_, bits)| rights & bits == *bits).map(|(name, _)| *name).collect()
}
