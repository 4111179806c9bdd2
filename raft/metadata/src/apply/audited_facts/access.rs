//! The audited values of grants, workspaces, shares, security policies, fields and webhooks.

use super::{Fact, Facts, Row, Stated, word};
use crate::apply::audited_names::Names;
use crate::keys::{GrantKey, NamespaceKey, PolicyGroupKey, StateKey, WebhookKey, WorkspaceKey};
use crate::state::policy_groups;
use crate::state::resource_policy::Visibility;
use crate::state::rights::{DENIALS, bits};
use crate::wire::meta::v1::{
    GrantRecord, LinkRecord, NamespaceRecord, PolicyGroupRecord, WebhookRecord, WorkspaceRecord,
};

pub(super) fn grant(names: &Names<'_>, key: &GrantKey, grant: &GrantRecord) -> Stated {
    let mut facts = Facts::of(names.of_grant(&key.user.0, &key.workspace.0)?)
        .text("rights", bits::of_grant(grant).map(rights).unwrap_or_default())
        .text("security policy", &grant.policy_group);
    for rule in &grant.root_rules {
        let shown = rule.rights.map_or_else(|| "no rule".to_owned(), rights);
        facts = facts.with(Fact::new("rights", shown).at(rule.datasource, &rule.entry));
    }
    for row in &grant.at {
        let shown = if key.workspace == DENIALS { "denied".to_owned() } else { rights(row.rights) };
        facts = facts.with(Fact::new("rights", shown).at(row.datasource, &row.entry));
    }
    Ok(facts)
}

pub(super) fn workspace(names: &Names<'_>, key: &WorkspaceKey, record: &WorkspaceRecord) -> Stated {
    let default = Some(bits::of_permission(record.default_permission())).filter(|it| *it != 0);
    let public = record.public_reading.as_deref().cloned().unwrap_or_default();
    let mut facts = Facts::of(names.of_id(&key.workspace.0)?)
        .text("rights of everybody", default.map(rights).unwrap_or_default())
        .list("anybody may read", public.objects.iter().map(|keys| keys.shown()))
        .list("anybody may list", public.listings.iter().map(|keys| keys.shown()));
    if let Some(link) = &record.link {
        facts = with_link(facts, link);
    }
    facts = facts
        .time("start", record.access_start)
        .time("end", record.access_end)
        .named("owner", names, [&record.owner])?
        .named("managers", names, &record.managers)?
        .text("name", &record.label)
        .number("quota in bytes", record.quota_bytes)
        .number("quota in items", record.quota_entries)
        .flag("deletions are permanent", record.skip_recycle)
        .flag("object lock", record.is_locked)
        .flag("chat", record.chat != 0)
        .visibility(names, &Visibility::of_workspace(record, &[]))?;
    for root in &record.roots {
        facts = facts.with(Fact::new("root", "yes".to_owned()).at(root.datasource, &root.entry));
    }
    for (name, value) in &record.attributes {
        facts = facts.secret(&format!("attribute {name}"), value);
    }
    // The description of a share is a message to its readers, and may have a password in it.
    Ok(if record.owner.is_empty() {
        facts.text("description", &record.description)
    } else {
        facts.secret("description", &record.description)
    })
}

fn with_link(facts: Facts, link: &LinkRecord) -> Facts {
    facts
        .text("rights of visitors", rights(link.rights))
        .secret("password", &link.password_phc)
        .secret("address", &link.hash)
        .number("download limit", link.downloads_max)
        .flag("shows office documents", link.shows_documents)
        .flag("only for recipients", link.only_recipients)
        .list("recipients", link.recipients.iter().map(|it| it.name.as_str()))
        .text("layout", &link.template)
}

/// States a group of rules. Where none is stored, the default group of that name applies.
pub(super) fn security_policy(row: &Row<'_>) -> Stated {
    let uuid = PolicyGroupKey::from_bytes(row.key)?.uuid.0;
    let group: PolicyGroupRecord = match row.stored {
        Some(_) => row.or_default()?,
        None => policy_groups::default_named(&uuid).unwrap_or_default(),
    };
    let kind = word(group.group().as_str_name(), "RESOURCE_GROUP_").replace("unspecified", "");
    let mut facts = Facts::of(uuid).text("applies to", kind);
    for rule in &group.rules {
        let mut text = format!(
            "{} {} to {} on {}",
            if rule.allow { "allow" } else { "deny" },
            rule.actions.join(" "),
            row.names.in_text(&rule.subjects.join(" "))?,
            rule.resources.join(" "),
        );
        for test in &rule.conditions {
            text += &format!(" if {} {} {}", test.key, test.r#type, test.options_json);
        }
        facts = facts.text(&format!("rule {}", rule.id), text);
    }
    Ok(facts.text("name", group.name).text("description", group.description))
}

pub(super) fn namespace(names: &Names<'_>, _: &NamespaceKey, record: &NamespaceRecord) -> Stated {
    let rules = record.policies.iter().map(|rule| {
        let effect = if rule.allow { "allow" } else { "deny" };
        let text = format!("{effect} {} to {} {}", rule.action, rule.subject, rule.conditions_json);
        text.trim_end().to_owned()
    });
    Ok(Facts::of(&record.name)
        .text("rights", names.in_text(&Vec::from_iter(rules).join(", "))?)
        .text("name", &record.label)
        .number("position", record.order)
        .flag("searchable", record.indexable)
        .text("definition", &record.json_definition))
}

pub(super) fn webhook(names: &Names<'_>, _: &WebhookKey, hook: &WebhookRecord) -> Stated {
    // The rest of a receiver's address is often its secret.
    let authority = hook.url.split(['/', '?', '#']).nth(2).unwrap_or_default();
    Facts::of(authority.rsplit('@').next().unwrap_or_default())
        .text("folder", &hook.folder)
        .list("events", hook.kinds().map(|kind| word(kind.as_str_name(), "WEBHOOK_KIND_")))
        .named("user", names, [&hook.user])
}

fn rights(rights: u32) -> String {
    if rights == 0 { "no access".to_owned() } else { bits::names(rights).join(", ") }
}
