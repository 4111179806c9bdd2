//! The policy groups that every cluster starts with. Most have the uuids and rule ids that
//! administrators know from Pydio Cells.
//!
//! These policies only admit an API call. Rights still decide what the call may do.

use crate::wire::meta::v1::{PolicyCondition, PolicyGroupRecord, PolicyRule, ResourceGroup};

const ANYTHING: &str = "<.*>";
const ADMIN: &str = "profile:admin";
const USERS: &str = "profile:standard profile:shared";
const STRANGERS: &str = "profile:anon";
const VISITORS: &str = "link:<.+>";

const PUBLIC_PAGE_CALLS: &str = "rest:/frontend/binaries/GLOBAL/<.*> rest:/frontend/bootconf \
    rest:/frontend/messages/<.*> rest:/frontend/plugins/<.*> rest:/frontend/state \
    rest:/frontend/auth/state rest:/frontend/login/connectors";
const USER_CALLS: &str = "rest:/user rest:/user/<.+> rest:/workspace rest:/role rest:/role/<.+> \
    rest:/graph/<.+> rest:/jobs/user<.*> rest:/meta/<.+> rest:/mailer/send rest:/search/nodes \
    rest:/share/<.+> rest:/activity/<.+> rest:/changes<.*> rest:/scheduler/hooks/<.+> \
    rest:/tree/create rest:/tree/delete rest:/tree/restore rest:/tree/selection \
    rest:/tree/stat/<.+> rest:/tree/stats rest:/templates rest:/auth/token/document";
const USER_META_CALLS: &str = "rest:/user-meta/bookmarks rest:/user-meta/namespace \
    rest:/user-meta/search rest:/user-meta/tags/<.+>";
const USER_PAGE_CALLS: &str =
    "rest:/frontend/binaries/USER/<.+> rest:/frontend/enroll rest:/frontend/session";
const SKEP_CALLS: &str = "rest:/tree/batch rest:/tree/stat<.*> rest:/auth/token<.*> \
    rest:/auth/reset-password<.*> rest:/skep/<.+> rest:/n/<.+>";
const SETTINGS_CALLS: &str = "rest:/config/versioning<.*> rest:/config/discovery<.*>";
const PROTOCOLS: &str = "dav:<.*> s3:<.*> ws:<.*> web:<.*>";
const VISITOR_CALLS: &str = "public:<.*> s3:<.*> rest:/tree/stat<.*> rest:/tree/create \
    rest:/meta/bulk/get rest:/frontend/state";

pub(super) fn groups() -> Vec<PolicyGroupRecord> {
    let public = vec![
        allow("discovery-policy", STRANGERS, "rest:/config/discovery<.*>", "GET"),
        allow("reset-password-policy", STRANGERS, "rest:/auth/reset-password<.*>", "PUT POST"),
        allow("frontend-state", STRANGERS, PUBLIC_PAGE_CALLS, "GET"),
        allow("frontend-auth", STRANGERS, "rest:/frontend/session", "POST"),
    ];
    let install = vec![allow("install-policy", STRANGERS, "rest:/install", "GET POST")];
    let rest = vec![
        allow("admin-default-policy", ADMIN, "rest:<.+>", ANYTHING),
        allow("user-default-policy", USERS, USER_CALLS, ANYTHING),
        allow("user-meta-read", USERS, USER_META_CALLS, "GET POST"),
        allow("user-meta-put", USERS, "rest:/user-meta/update", "PUT"),
        allow("frontend-read", USERS, "rest:/frontend/<.+>", "GET"),
        allow("frontend-post", USERS, USER_PAGE_CALLS, "POST"),
    ];
    let skep = vec![
        allow("user-protocols", USERS, PROTOCOLS, ANYTHING),
        allow("admin-protocols", ADMIN, PROTOCOLS, ANYTHING),
        allow("user-calls", USERS, SKEP_CALLS, ANYTHING),
        allow("user-settings", USERS, SETTINGS_CALLS, "GET"),
        allow("sign-in-pages", STRANGERS, "web:<.*>", ANYTHING),
    ];
    let links = vec![
        allow("open-link", STRANGERS, "public:<.*>", ANYTHING),
        allow("visitor-calls", VISITORS, VISITOR_CALLS, ANYTHING),
    ];
    let login = vec![allow("all-users-login", "user:<.+> profile:<.+>", "oidc", "login")];
    let mut groups = vec![
        group("public-access", "Calls before sign-in", ResourceGroup::Rest, public),
        group("public-access-install", "Installation", ResourceGroup::Rest, install),
        group("rest-apis-default-accesses", "REST calls", ResourceGroup::Rest, rest),
        group("skep-default-accesses", "Other calls and protocols", ResourceGroup::Rest, skep),
        group("public-link-accesses", "Public links", ResourceGroup::Rest, links),
        group("oidc-actions-policies", "Signing in", ResourceGroup::Oidc, login),
    ];
    groups.extend(examples());
    groups
}

/// Returns the groups for grants. They have no effect until a grant names them.
fn examples() -> Vec<PolicyGroupRecord> {
    let remote = || when("RemoteAddress", "StringNotMatchCondition", r"127\.0\.0\.1|::1");
    let named = |pattern| when("NodeMetaName", "StringMatchCondition", pattern);
    let only = |conditions| PolicyRule {
        conditions,
        ..allow("read-and-write", "policy:<.+>", "acl", "read write")
    };
    let deny = |id, actions, conditions| PolicyRule {
        allow: false,
        conditions,
        ..allow(id, "policy:<.+>", "acl", actions)
    };
    let sample = vec![
        only(Vec::new()),
        deny("no-remote-changes", "write", vec![remote(), named("target")]),
        deny("no-remote-images", "read", vec![remote(), named(r"(.+)\.png")]),
    ];
    let year = "2030-01-01T00:00+0000/2031-01-01T00:00+0000";
    let period = vec![only(vec![when("ClientTime", "WithinPeriodCondition", year)])];
    let late = when("ServerTime", "DateAfterCondition", "2031-01-01T00:00+0000");
    let until = vec![only(Vec::new()), deny("ended", "read write", vec![late])];
    let hours = when("ClientTime", "OfficeHoursCondition", "Monday-Friday/09:00/18:30");
    let local = vec![only(Vec::new()), deny("not-local", "read write", vec![remote()])];
    [
        ("sample-acl-policy", "Example with file names", sample),
        ("limited-period-access-acl-policy2", "Only within a period", period),
        ("no-access-after-acl-policy", "No access after a date", until),
        ("office-hours-access-acl-policy", "Only in office hours", vec![only(vec![hours])]),
        ("no-external-access-acl-policy", "Only from the server itself", local),
    ]
    .map(|(uuid, name, rules)| group(uuid, name, ResourceGroup::Acl, rules))
    .into()
}

fn group(uuid: &str, name: &str, kind: ResourceGroup, rules: Vec<PolicyRule>) -> PolicyGroupRecord {
    PolicyGroupRecord {
        uuid: uuid.to_owned(),
        name: name.to_owned(),
        group: kind.into(),
        rules,
        ..PolicyGroupRecord::default()
    }
}

/// Builds a rule from lists whose items are separated by spaces.
fn allow(id: &str, subjects: &str, resources: &str, actions: &str) -> PolicyRule {
    let items = |list: &str| list.split_whitespace().map(str::to_owned).collect();
    PolicyRule {
        id: id.to_owned(),
        allow: true,
        subjects: items(subjects),
        resources: items(resources),
        actions: items(actions),
        ..PolicyRule::default()
    }
}

fn when(key: &str, kind: &str, matches: &str) -> PolicyCondition {
    PolicyCondition {
        key: key.to_owned(),
        r#type: kind.to_owned(),
        options_json: serde_json::json!({"matches": matches}).to_string(),
    }
}
