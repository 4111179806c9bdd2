//! The audited values of the cluster's settings, of its machines and of its datasources.

use serde_json::{Map, Value};
use skep_placement::ids::PoolId;

use super::{Facts, Stated, word};
use crate::apply::audited_names::Names;
use crate::keys::{
    ClusterKey, ConnectorKey, DatasourceKey, DeviceKey, NodeKey, PolicyKey, PoolKey,
};
use crate::state::limits;
use crate::state::people::profile_name;
use crate::wire::meta::v1::{
    AuditArchive, AuditReads, AuditSettings, ClusterRecord, ConnectorRecord, DatasourceRecord,
    DeviceRecord, MailSecurity, MailSettings, NodeRecord, OfficeSettings, Organisation,
    ScannerSettings, SignInRules, VersioningPolicyRecord,
};

pub(super) fn cluster(names: &Names<'_>, _: &ClusterKey, cluster: &ClusterRecord) -> Stated {
    let sharing = cluster.sharing.unwrap_or_default();
    let backups = cluster.backup.as_ref().and_then(|it| it.schedule.clone()).unwrap_or_default();
    let paused = cluster.workers.iter().filter(|(_, worker)| worker.paused);
    let mut facts = Facts::default()
        .flag("cells are allowed", !sharing.no_cells)
        .flag("links are allowed", !sharing.no_links)
        .flag("links need a password", sharing.force_password)
        .number("longest life of a link in days", sharing.link_days_max)
        .number("default life of a link in days", sharing.link_days_default)
        .number("external users per user", sharing.externals_per_user)
        .flag("the root group sees everybody", cluster.root_sees_everybody)
        .named("default versioning policy", names, [&cluster.default_policy])?
        .list("paused workers", paused.map(|(name, _)| name.as_str()))
        .text("backup target", backups.target)
        .secret("backup credentials", backups.credentials)
        .text("backup node", names.of_node(backups.node)?)
        .time("first backup", backups.first_at)
        .number("seconds between backups", backups.every_seconds)
        .number("bytes per second of a backup", backups.bytes_per_second)
        .text("scratch folder of a backup", backups.scratch);
    for (name, worker) in &cluster.workers {
        let limit = worker.limit_per_second.map(|limit| limit.to_string()).unwrap_or_default();
        facts = facts.text(&format!("limit per second of {name}"), limit);
    }
    Ok(facts)
}

pub(super) fn node(_: &Names<'_>, _: &NodeKey, node: &NodeRecord) -> Stated {
    let state = word(node.state().as_str_name(), "NODE_STATE_");
    Ok(Facts::of(&node.name).text("zone", &node.zone).text("state", state))
}

pub(super) fn device(names: &Names<'_>, _: &DeviceKey, device: &DeviceRecord) -> Stated {
    Ok(Facts::of(names.of_device(device)?)
        .number("weight in GiB", device.weight)
        .text("state", word(device.state().as_str_name(), "DEVICE_STATE_")))
}

pub(super) fn datasource(names: &Names<'_>, _: &DatasourceKey, of: &DatasourceRecord) -> Stated {
    let pool = names.record(&PoolKey { pool: PoolId(of.pool) })?;
    let profile = pool.and_then(|pool| pool.profile).unwrap_or_default();
    let code = profile.code.filter(|_| !profile.automatic);
    let code = code.map_or_else(|| "auto".to_owned(), |it| format!("{}+{}", it.data, it.parity));
    let domain = word(profile.domain().as_str_name(), "DOMAIN_KIND_");
    Ok(Facts::of(&of.name)
        .text("storage profile", format!("{code}/{domain}"))
        .named("versioning policy", names, [&of.policy])?
        .flag("keeps only current versions", of.current_only)
        .flag("pruning is paused", of.pruning_paused)
        .number("history in seconds", of.history_seconds)
        .number("time in the recycle bin in seconds", of.recycle_seconds)
        .number("size of a recycle bin in bytes", of.recycle_bytes)
        .number("quota in bytes", of.quota_bytes)
        .number("quota in items", of.quota_entries)
        .flag("frozen", of.frozen)
        .flag("encrypted", of.encrypted)
        .flag("spread", of.is_spread)
        .flag("degraded writes use devices", of.degraded_writes_device))
}

pub(super) fn versioning(_: &Names<'_>, _: &PolicyKey, policy: &VersioningPolicyRecord) -> Stated {
    let limit = |bytes: i64| if bytes < 0 { String::new() } else { bytes.to_string() };
    let periods =
        policy.keep_periods.iter().map(|it| format!("{}: {}", it.interval_start, it.max_number));
    let deleted = word(policy.node_deleted().as_str_name(), "DELETED_STRATEGY_");
    Ok(Facts::of(&policy.name)
        .list("versions by age", periods)
        .number("keeps all versions for seconds", policy.keep_all_seconds)
        .text("bytes of all versions", limit(policy.max_total_size))
        .text("bytes of old versions", limit(policy.max_size_per_file))
        .text("largest versioned file in bytes", limit(policy.ignore_files_greater_than))
        .text("versions of deleted files", deleted.replace("unspecified", "keep all"))
        .text("name", &policy.name)
        .text("description", &policy.description))
}

/// States a connector's settings by their names in the API. Its secret is stored apart from them.
pub(super) fn connector(names: &Names<'_>, _: &ConnectorKey, record: &ConnectorRecord) -> Stated {
    let settings: Map<String, Value> =
        serde_json::from_str(&record.settings_json).unwrap_or_default();
    let mut facts = Facts::of(&record.name).secret("secret", &record.secret_sealed);
    for (name, value) in settings {
        facts = match value {
            Value::Null => facts,
            Value::Bool(is_set) => facts.flag(&name, is_set),
            Value::String(pem) if name == "Authority" => facts.secret(&name, pem),
            Value::String(text) => facts.text(&name, text),
            Value::Array(items) if items.is_empty() => facts.text(&name, ""),
            Value::Number(_) | Value::Array(_) | Value::Object(_) => {
                facts.text(&name, names.in_text(&value.to_string())?)
            }
        };
    }
    Ok(facts)
}

pub(super) fn sign_in(rules: &SignInRules) -> Facts {
    Facts::default()
        .list("second factor is required of", rules.second_factor_profiles().map(profile_name))
        .flag("PKCE is required", rules.requires_pkce)
        .flag("signs with RS256", rules.signs_with_rsa)
}

pub(super) fn mail(mail: &MailSettings) -> Facts {
    let oauth = mail.oauth.clone().unwrap_or_default();
    let security = match mail.security() {
        MailSecurity::Unspecified => "STARTTLS",
        MailSecurity::Tls => "TLS",
        MailSecurity::None => "unencrypted",
    };
    Facts::default()
        .text("server", &mail.host)
        .number("port", mail.port)
        .text("connection", security)
        .text("user", &mail.user)
        .secret("password", &mail.password_sealed)
        .text("sender", &mail.from)
        .text("address of Skep", &mail.site_url)
        .secret("trusted certificates", &mail.authority_pem)
        .text("OAuth address", oauth.token_url)
        .text("OAuth client", oauth.client_id)
        .text("OAuth scope", oauth.scope)
        .secret("OAuth refresh token", oauth.refresh_token_sealed)
}

pub(super) fn organisation(of: &Organisation) -> Facts {
    Facts::default()
        .text("name", &of.name)
        .secret("logo", &of.logo)
        .list("links", of.links.iter().map(|link| format!("{} ({})", link.label, link.url)))
        .text("colour", &of.accent)
        .text("language", &of.language)
}

pub(super) fn office(office: &OfficeSettings) -> Facts {
    Facts::default()
        .text("server", &office.editor_url)
        .list("networks", office.networks.iter().map(String::as_str))
        .text("address of Skep", &office.skep_url)
        .secret("trusted certificates", &office.authority)
}

pub(super) fn scanner(scanner: &ScannerSettings) -> Facts {
    Facts::default()
        .flag("enabled", scanner.enabled)
        .text("server", &scanner.address)
        .list("exempt datasources", scanner.exempt.iter().map(String::as_str))
        .number("size limit in bytes", scanner.bytes_max)
        .flag("refuses unscannable files", scanner.refuses_unscannable)
}

pub(super) fn audit(settings: &AuditSettings) -> Facts {
    let days = if settings.days == 0 { limits::AUDIT_DAYS_DEFAULT } else { settings.days };
    let reads = match settings.reads() {
        AuditReads::None => "none",
        AuditReads::Unspecified | AuditReads::Downloads => "downloads",
        AuditReads::All => "all",
    };
    Facts::default().number("retention in days", days).text("recorded reads", reads)
}

pub(super) fn audit_archive(names: &Names<'_>, archive: &AuditArchive) -> Stated {
    Facts::default().text("folder", &archive.path).named("user", names, [&archive.user])
}
