//! Tests which lifecycle configurations are accepted, and that they come back as they were sent.

use super::{Logs, ONE_DAY, rules_of, texts_of};

/// Each line has an error's code and the content of a rule, in the notation of [`xml`].
const REFUSED: &str = "InvalidRequest Filter()
    InvalidArgument Expiration(Days(0))
    InvalidArgument Expiration(Days(-1))
    MalformedXML Expiration(Days(1.5))
    MalformedXML Expiration(Days(4294967297))
    MalformedXML Expiration()
    MalformedXML Expiration(Date(tomorrow))
    InvalidArgument Expiration(Date(2030-01-01T10:00:00Z))
    InvalidArgument Expiration(Date(2030-01-01T00:00:00+01:00))
    InvalidArgument Expiration(Date(0001-01-01T00:00:00Z))
    MalformedXML Expiration(Days(1)Date(2030-01-01T00:00:00Z))
    MalformedXML Expiration(Days(1)ExpiredObjectDeleteMarker(true))
    MalformedXML Status(Disabled)Expiration(Days(1))
    MalformedXML Prefix(a)Filter()Expiration(Days(1))
    MalformedXML Filter(logs/)Expiration(Days(1))
    MalformedXML Filter(Suffix(.log))Expiration(Days(1))
    MalformedXML Filter(And(And(Prefix(a))))Expiration(Days(1))
    MalformedXML Filter(And(Prefix(a)Prefix(b)))Expiration(Days(1))
    MalformedXML Filter(Prefix(a)Tag(Key(k)Value(v)))Expiration(Days(1))
    MalformedXML Tag(Key(k)Value(v))Expiration(Days(1))
    InvalidTag Filter(Tag(Key()Value(v)))Expiration(Days(1))
    InvalidRequest Filter(And(Tag(Key(k)Value(1))Tag(Key(k)Value(2))))Expiration(Days(1))
    InvalidRequest Filter(ObjectSizeGreaterThan(-1))Expiration(Days(1))
    InvalidRequest Filter(And(ObjectSizeGreaterThan(5)ObjectSizeLessThan(5)))Expiration(Days(1))
    InvalidRequest Filter(Tag(Key(k)))Expiration(ExpiredObjectDeleteMarker(true))
    InvalidRequest Filter(Tag(Key(k)))AbortIncompleteMultipartUpload(DaysAfterInitiation(1))
    InvalidArgument AbortIncompleteMultipartUpload(DaysAfterInitiation(0))
    InvalidArgument NoncurrentVersionExpiration(NoncurrentDays(0))
    InvalidArgument NoncurrentVersionExpiration(NewerNoncurrentVersions(101))
    InvalidArgument NoncurrentVersionExpiration(NoncurrentDays(1)NewerNoncurrentVersions(-1))
    MalformedXML Expiration(Days(1))NoncurrentVersionExpiration(NewerNoncurrentVersions(0))
    InvalidRequest Prefix()NoncurrentVersionExpiration(NewerNoncurrentVersions(1))
    InvalidArgument ID(first)Expiration(Days(1))
    InvalidArgument Transition(Date(2030-01-01T10:00:00Z)StorageClass(GLACIER))
    NotImplemented Transition(Days(1)StorageClass(GLACIER))Expiration(Days(2))
    NotImplemented Expiration(Days(1)ExpiredObjectAllVersions(true))";

/// The choices for each part of a valid rule.
const PARTS: [&[&str]; 4] = [
    &[
        "",
        "Filter()",
        "Filter(Prefix())",
        "Filter(Prefix( é&amp; ))",
        "Filter(Tag(Key(k)Value()))",
        "Filter(ObjectSizeGreaterThan(0))",
        "Filter(And(Prefix(a)Tag(Key(z)Value(1))Tag(Key(b)Value(2))ObjectSizeLessThan(9)))",
    ],
    &["Status(Enabled)", "Status(Disabled)"],
    &[
        "Expiration(Days(2147483647))",
        "Expiration(Date(9999-12-31T00:00:00.000Z))",
        "Expiration(ExpiredObjectDeleteMarker(false))",
    ],
    &["", "NoncurrentVersionExpiration(NoncurrentDays(3)NewerNoncurrentVersions(100))"],
];

/// Turns `A(B(text))` into elements.
fn xml(short: &str) -> String {
    let mut open = Vec::new();
    let tags = short.split_inclusive(['(', ')']).map(|piece| match piece.strip_suffix('(') {
        Some(name) => {
            open.push(name);
            format!("<{name}>")
        }
        None => format!("{}</{}>", piece.trim_end_matches(')'), open.pop().expect("a start")),
    });
    tags.collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_configuration_is_kept_whole_or_changes_nothing() {
    let logs = Logs::open().await;
    let code_of = async |call: &str, body: &str| {
        texts_of(&logs.send(&logs.0.admin, call, body).await, "Code").concat()
    };
    logs.call("PUT /logs?lifecycle", &rules_of(&[ONE_DAY, ONE_DAY])).await;
    let ids = logs.listed("lifecycle", "ID").await;
    assert!(!ids[0].is_empty() && ids[0] != ids[1], "{ids:?}");
    let first = format!("<ID>first</ID>{ONE_DAY}");
    for line in REFUSED.lines() {
        let (code, rule) = line.trim().split_once(' ').unwrap();
        let sent = rules_of(&[&first, &xml(rule)]);
        assert_eq!(code_of("PUT /logs?lifecycle", &sent).await, code, "{rule}");
    }
    let valid = rules_of(&[&first]);
    let long = format!("<Prefix>{}</Prefix>{ONE_DAY}", "x".repeat(1_000));
    for (code, sent) in [
        ("MalformedXML", String::new()),
        ("MalformedXML", rules_of(&[])),
        ("MalformedXML", rules_of(&[ONE_DAY; 1_001])),
        ("MalformedXML", valid.replace("Enabled", "enabled")),
        ("InvalidArgument", valid.replace("first", &"x".repeat(256))),
        ("InvalidRequest", rules_of(&[long.as_str(); 300])),
    ] {
        assert_eq!(code_of("PUT /logs?lifecycle", &sent).await, code);
    }
    assert_eq!(code_of("PUT /common-files?lifecycle", &valid).await, "NotImplemented");
    assert_eq!(logs.send(&logs.0.ana, "PUT /logs?lifecycle", &valid).await.status, 403);
    assert_eq!(logs.listed("lifecycle", "ID").await, ids);

    let unset = "Prefix()NoncurrentVersionExpiration(NoncurrentDays(3)NewerNoncurrentVersions(0))";
    logs.call("PUT /logs?lifecycle", &rules_of(&[&xml(unset)])).await;
    assert_eq!(logs.listed("lifecycle", "NoncurrentDays").await, ["3"]);
    assert!(logs.listed("lifecycle", "NewerNoncurrentVersions").await.is_empty());

    check_random_rules(&logs).await;
    for _ in 0..2 {
        assert_eq!(logs.call("DELETE /logs?lifecycle", "").await.status, 204);
        assert_eq!(code_of("GET /logs?lifecycle", "").await, "NoSuchLifecycleConfiguration");
    }
    logs.0.node.stop().await;
}

/// A valid rule comes back as it was sent. With any element misspelt, it is refused.
async fn check_random_rules(logs: &Logs) {
    let mut seed = 1_usize;
    let mut below = |bound: usize| {
        seed = seed * 48_271 % 2_147_483_647;
        seed % bound
    };
    for _ in 0..40 {
        let mut rule = format!("Rule(ID(id){})", PARTS.map(|all| all[below(all.len())]).concat());
        logs.call("PUT /logs?lifecycle", &xml(&format!("LifecycleConfiguration({rule})"))).await;
        let read = logs.call("GET /logs?lifecycle", "").await.text();
        assert!(read.contains(&xml(&rule)), "{rule}: {read}");
        logs.call("PUT /logs/key", "text").await;
        let names: Vec<usize> = rule.match_indices('(').map(|(at, _)| at).collect();
        rule.insert(names[below(names.len())], 's');
        let misspelt = xml(&format!("LifecycleConfiguration({rule})"));
        let answer = logs.send(&logs.0.admin, "PUT /logs?lifecycle", &misspelt).await;
        assert_eq!(texts_of(&answer, "Code"), ["MalformedXML"], "{rule}");
    }
}
