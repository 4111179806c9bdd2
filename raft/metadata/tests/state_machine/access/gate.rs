//! Tests the conditions and patterns of security policies, at chosen times and addresses.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_metadata::state::rights::gate::{self, Asking, Person, Rules};
use skep_metadata::state::rights::{Facts, bits};
use skep_metadata::wire::meta::v1::{
    PolicyCondition, PolicyGroupRecord, PolicyRule, RequestFacts, ResourceGroup,
};

use crate::group::Group;

const MONDAY_NOON: &str = "2030-01-07T12:00:00Z";

fn facts(address: &str, time: &str, path: &str) -> Facts {
    let request = RequestFacts {
        address: address.to_owned(),
        method: "GET".to_owned(),
        path: path.to_owned(),
        user_agent: "curl/8.5".to_owned(),
        host: "files.example:8443".to_owned(),
        protocol: "HTTP/2.0".to_owned(),
        ..RequestFacts::default()
    };
    let seconds = time.parse::<jiff::Timestamp>().unwrap().as_second();
    Facts { request: Arc::new(request), now_micros: u64::try_from(seconds).unwrap() * 1_000_000 }
}

fn when(key: &str, kind: &str, options: Value) -> PolicyGroupRecord {
    let condition = PolicyCondition {
        key: key.to_owned(),
        r#type: format!("{kind}Condition"),
        options_json: options.to_string(),
    };
    let mut group = denial("*");
    group.rules[0].conditions.push(condition);
    group
}

fn denial(resource: &str) -> PolicyGroupRecord {
    let rule = PolicyRule {
        id: "rule".to_owned(),
        subjects: vec!["*".to_owned()],
        resources: vec![resource.to_owned()],
        actions: vec!["GET".to_owned()],
        ..PolicyRule::default()
    };
    PolicyGroupRecord {
        uuid: "test".to_owned(),
        group: ResourceGroup::Rest.into(),
        rules: vec![rule],
        ..PolicyGroupRecord::default()
    }
}

fn admit(group: &PolicyGroupRecord, facts: &Facts) -> Result<(), gate::Closed> {
    Rules::with_draft(&Group::system().view(), group).unwrap().admit(&Person::anonymous(), facts)
}

fn applies(group: &PolicyGroupRecord, facts: &Facts) -> bool {
    gate::check(group).unwrap();
    admit(group, facts).is_err_and(|closed| closed.rule.as_deref() == Some("test/rule"))
}

fn applies_at<const N: usize>(group: &PolicyGroupRecord, times: [&str; N]) -> [bool; N] {
    times.map(|time| applies(group, &facts("10.0.0.1", &format!("2030-{time}:00Z"), "/public/*")))
}

fn applies_from<const N: usize>(group: &PolicyGroupRecord, addresses: [&str; N]) -> [bool; N] {
    addresses.map(|address| applies(group, &facts(address, MONDAY_NOON, "/public/*")))
}

#[test]
fn the_default_groups_are_valid_and_restrict_no_file() {
    let view = Group::system().view();
    let groups = view.policy_groups().unwrap();
    assert_eq!(groups.len(), 11);
    groups.iter().for_each(|group| gate::check(group).expect(&group.uuid));
    let rules = Rules::of(&view).unwrap();
    assert!(!rules.has_file_rules() && !rules.names_roles());
}

#[test]
fn a_pattern_must_match_the_whole_address() {
    let local = when("RemoteAddress", "StringMatch", json!({"matches": "localhost|::1"}));
    assert_eq!(applies_from(&local, ["::1", "2001:db8::1", "::12"]), [true, false, false]);
}

#[test]
fn mapped_addresses_count_as_ipv4() {
    let outside =
        when("RemoteAddress", "CIDR", json!({"cidr": "10.0.0.0/8, fd00::/8", "not": true}));
    let addresses = ["10.1.2.3", "::ffff:10.1.2.3", "fd00::1", "11.0.0.1", ""];
    assert_eq!(applies_from(&outside, addresses), [false, false, false, true, true]);
}

#[test]
fn office_hours_follow_the_zone_and_its_summer_time() {
    let options = json!({"matches": "Monday-Friday/09:00/18:30", "zone": "Europe/Berlin"});
    let hours = when("ServerTime", "OfficeHours", options);
    let winter = ["01-07T07:59", "01-07T08:00", "01-11T17:29", "01-11T17:30", "01-12T12:00"];
    assert_eq!(applies_at(&hours, winter), [false, true, true, false, false]);
    assert_eq!(applies_at(&hours, ["07-01T07:00", "07-01T16:30"]), [true, false]);
}

#[test]
fn a_night_shift_belongs_to_the_day_on_which_it_begins() {
    let nights = when("ClientTime", "OfficeHours", json!({"matches": "Sunday-Monday/22:00/06:00"}));
    let times = ["01-06T05:00", "01-06T22:00", "01-07T05:59", "01-08T05:00", "01-08T22:00"];
    assert_eq!(applies_at(&nights, times), [false, true, true, true, false]);
}

#[test]
fn periods_include_their_start_but_not_their_end() {
    let period = json!({"matches": "2030-03-01T01:00+0100/2030-04-01T00:00:00Z"});
    let times = ["02-28T23:59", "03-01T00:00", "04-01T00:00"];
    assert_eq!(
        applies_at(&when("ServerTime", "WithinPeriod", period), times),
        [false, true, false]
    );
    let after = when("ServerTime", "DateAfter", json!({"matches": "2030-03-01T00:00+0000"}));
    assert_eq!(applies_at(&after, times), [false, true, true]);
}

#[test]
fn each_key_reads_its_own_fact() {
    for (key, value) in [
        ("RequestMethod", "GET"),
        ("RequestURI", "/public/*"),
        ("HttpProtocol", "HTTP/2.0"),
        ("UserAgent", "curl/8.5"),
        ("RequestHost", "files.example:8443"),
        ("RequestHostname", "files.example"),
        ("RequestPort", "8443"),
    ] {
        let equals = |text: &str| when(key, "StringEqual", json!({"equals": text}));
        assert_eq!(applies_from(&equals(value), ["::1"]), [true], "{key}");
        assert_eq!(applies_from(&equals(&value[1..]), ["::1"]), [false], "{key}");
    }
}

#[test]
fn a_rule_with_decomposed_accents_covers_the_composed_path() {
    let request = facts("::1", MONDAY_NOON, "/dav/caf\u{e9}/plan");
    for group in [
        denial("dav:/cafe\u{301}/<.*>"),
        denial("dav:/<hr|cafe\u{301}>/plan"),
        when("RequestURI", "StringMatch", json!({"matches": "cafe\u{301}"})),
    ] {
        assert!(applies(&group, &request), "{group:?}");
    }
}

#[test]
fn slashes_and_line_breaks_do_not_hide_a_resource() {
    for (resource, path, expected) in [
        ("dav:/hr/<.*>", "/dav//hr///plan", true),
        ("dav:/hr/<.*>", "/dav/hr/", true),
        ("dav:/hr/<.*>", "/dav/hrs", false),
        ("dav:<.*>.exe", "/dav/a\nb.exe/", true),
        ("dav:<.*>.exe", "/dav/annexe", false),
        ("web:/login", "/web/login", true),
        ("rest:/<user|role>", "/a/role", true),
        ("rest:/<user|role>", "/a/user-meta", false),
    ] {
        let found = applies(&denial(resource), &facts("::1", MONDAY_NOON, path));
        assert_eq!(found, expected, "{resource} on {path}");
    }
}

#[test]
fn a_stored_rule_that_is_not_understood_denies_but_never_allows() {
    let mut group = when("MoonPhase", "Full", json!({}));
    assert!(gate::check(&group).is_err());
    assert!(admit(&group, &facts("::1", MONDAY_NOON, "/public/*")).is_err());
    group.rules[0].allow = true;
    assert!(admit(&group, &facts("::1", MONDAY_NOON, "/a/user")).is_err());
    group.rules[0].conditions.clear();
    assert!(admit(&group, &facts("::1", MONDAY_NOON, "/a/user")).is_ok());
}

#[test]
fn a_grant_under_office_hours_gives_nothing_at_night() {
    let (rules, person) = (Rules::of(&Group::system().view()).unwrap(), Person::anonymous());
    let limit = |group: &str, time: Option<&str>| {
        let facts = time.map(|time| facts("::1", time, "/dav"));
        rules.on_grant(group, &Asking { person: &person, facts: facts.as_ref() })
    };
    let hours = "office-hours-access-acl-policy";
    assert_eq!(limit(hours, Some(MONDAY_NOON)).rights, bits::ALL);
    assert_eq!(limit(hours, Some("2030-01-07T22:00:00Z")).rights, 0);
    assert_eq!(limit("deleted", Some(MONDAY_NOON)).rights, 0);
    let assumed = limit(hours, None);
    assert_eq!(assumed.rights, bits::ALL);
    assert_eq!(assumed.conditions, ["only if ClientTime is within Monday-Friday/09:00/18:30"]);
}
