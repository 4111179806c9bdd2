//! Tests that the XML of requests and answers never turns one key into another.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{Office, texts_of};
use crate::harness::TestResponse;

fn in_url(text: &str) -> String {
    utf8_percent_encode(text, NON_ALPHANUMERIC).to_string()
}

impl Office {
    async fn put_keys(&self, names: &[&str]) {
        for name in names {
            let script = format!("PUT common-files/{} text 200", in_url(name));
            self.expect_s3(&self.ana, &script).await;
        }
    }

    /// Sends `DeleteObjects` with this XML inside one `Object`.
    async fn delete_object(&self, inside: &str) -> TestResponse {
        let body = format!("<Delete><Object>{inside}</Object></Delete>");
        self.s3(&self.ana, "POST", "?delete", &body).await
    }

    async fn common_keys(&self) -> Vec<String> {
        self.keys(&self.ana, "common-files/").await
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deletion_takes_exactly_the_key_that_its_xml_spells() {
    let office = Office::with(&[]).await;
    office.put_keys(&["log"]).await;
    for (name, xml) in [
        ("log&1", "common-files/log<![CDATA[&1]]>"),
        ("log&1", "<![CDATA[common-files/log&1]]>"),
        ("log&1", "common-files/log<!-- a comment -->&amp;<?skip?>&#x31;"),
        ("log&amp;", "common-files/log<![CDATA[&amp;]]>"),
        ("log ", "common-files/log "),
        ("log\u{ffff}", "common-files/log\u{ffff}"),
        ("log\u{ffff}", "common-files/log&#xFFFF;"),
    ] {
        office.put_keys(&[name]).await;
        let answer = office.delete_object(&format!("<Key>{xml}</Key>")).await;
        assert_eq!(texts_of(&answer, "Deleted").len(), 1, "{xml}: {}", answer.text());
        assert_eq!(office.common_keys().await, ["log"], "{xml}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_ambiguous_or_costly_deletion_deletes_nothing() {
    let office = Office::with(&[]).await;
    office.put_keys(&["log"]).await;
    let key = "<Key>common-files/log</Key>";
    let attributes: String = (0..9).map(|number| format!(" a{number}='>'")).collect();
    for inside in [
        "<Key>common-files/log<b/>1</Key>".to_owned(),
        "<Key>common-files/log&unknown;</Key>".to_owned(),
        format!("{key}<Key>common-files/other</Key>"),
        format!("{key}<VersionID>07070707-0707-0707-0707-070707070707</VersionID>"),
        format!("{key}<Size>large</Size>"),
        format!("{key}</Object><Object>").repeat(1_000) + key,
        format!("{key}{}", "<!---->".repeat(20_000)),
        format!("{key}</Object><Object{attributes}>{key}"),
        format!("{key}</Object>{}{}<Object>{key}", "<a>".repeat(8), "</a>".repeat(8)),
    ] {
        let answer = office.delete_object(&inside).await;
        assert_eq!(texts_of(&answer, "Code"), ["MalformedXML"], "{inside:.200}");
    }
    let entity = "<!DOCTYPE Delete [<!ENTITY key 'common-files/log'>]>\
                  <Delete><Object><Key>&key;</Key></Object></Delete>";
    assert_eq!(office.s3(&office.ana, "POST", "?delete", entity).await.status, 400);
    assert_eq!(office.common_keys().await, ["log"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_completion_may_have_any_root_and_unknown_elements_but_not_too_many_parts() {
    let office = Office::with(&[]).await;
    let ana = &office.ana;
    let upload = office.begin_parts("common-files/a").await;
    let stored = office.s3(ana, "PUT", &format!("{upload}&partNumber=1"), "text").await;
    let part = format!(
        "<s3:Part><Size>4</Size><s3:PartNumber> 1 </s3:PartNumber><Owner><ID/></Owner>\
         <ETag><![CDATA[{}]]></ETag></s3:Part>",
        stored.header("etag")
    );
    let complete = async |parts: usize| {
        let root = "CompletedMultipartUpload";
        let body = format!("\n<{root} xmlns:s3='urn:s3'><Note/>{}</{root}>", part.repeat(parts));
        office.s3(ana, "POST", &upload, &body).await
    };
    assert!(complete(10_001).await.text().contains("more than 10000 of Part"));
    assert_eq!(texts_of(&complete(10_000).await, "Code"), ["InvalidPartOrder"]);
    assert_eq!(complete(1).await.status, 200);
    assert_eq!(office.s3(ana, "GET", "common-files/a", "").await.text(), "text");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tags_and_acls_are_read_with_their_cdata() {
    let office = Office::with(&[]).await;
    let ana = &office.ana;
    office.put_keys(&["a"]).await;
    let tag = "<Tag><Key>a<![CDATA[&]]>b</Key><Value>1<!-- -->2</Value></Tag>";
    let body = format!("<Tagging><TagSet>{tag}</TagSet></Tagging>");
    assert_eq!(office.s3(ana, "PUT", "common-files/a?tagging", &body).await.status, 200);
    let tags = office.s3(ana, "GET", "common-files/a?tagging", "").await;
    assert_eq!([texts_of(&tags, "Key"), texts_of(&tags, "Value")], [["a&b"], ["12"]]);

    let own = office.s3(ana, "GET", "common-files/a?acl", "").await.text();
    let other = own.replace("<ID>ana</ID>", "<ID>ana<![CDATA[stasia]]></ID>");
    assert_eq!(office.s3(ana, "PUT", "common-files/a?acl", &own).await.status, 200);
    assert_eq!(office.s3(ana, "PUT", "common-files/a?acl", &other).await.status, 501);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_that_xml_cannot_hold_is_listed_once_and_as_no_other_key() {
    let office = Office::with(&[]).await;
    let ana = &office.ana;
    let names = ["a", "aFFFF", "a\u{fffd}", "a\u{fffe}", "a\u{ffff}", "b"];
    office.put_keys(&names).await;
    for name in names {
        office.begin_parts(&format!("common-files/{}", in_url(name))).await;
    }
    let shown = ["a", "aFFFF", "a\u{fffd}", "a\t\u{7f}FFFE", "a\t\u{7f}FFFF", "b"];
    let shown = shown.map(|name| format!("common-files/{name}"));
    for listing in [
        "max-keys=1&marker",
        "list-type=2&max-keys=1&start-after",
        "versions&max-keys=1&key-marker",
        "uploads&max-uploads=1&key-marker",
    ] {
        let mut after = "common-files/";
        for key in &shown {
            let query = format!("?prefix=common-files/&{listing}={}", in_url(after));
            let page = office.s3(ana, "GET", &query, "").await;
            assert_eq!(texts_of(&page, "Key"), [key.as_str()], "{query}");
            after = key;
        }
    }
    let exact = office.s3(ana, "GET", "?encoding-type=url", "").await;
    assert!(texts_of(&exact, "Key").contains(&"common-files/a%EF%BF%BF".to_owned()));

    let stand_in = &shown[4];
    let url = in_url(stand_in);
    office.expect_s3(ana, &format!("GET {url} 404\nPUT {url} new 400\nDELETE {url} 400")).await;
    for xml in [stand_in.clone(), stand_in.replace('\u{7f}', "&#127;")] {
        let refused = office.delete_object(&format!("<Key>{xml}</Key>")).await;
        assert_eq!(texts_of(&refused, "Code"), ["InvalidArgument"]);
    }
    assert_eq!(office.common_keys().await.len(), names.len());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_answer_that_repeats_the_request_is_well_formed() {
    let office = Office::with(&[]).await;
    for (path, element) in [
        ("?prefix=%00&delimiter=%01&marker=%EF%BF%BE", "Prefix"),
        ("?uploads&upload-id-marker=%1B&encoding-type=url", "UploadIdMarker"),
        ("common-files/%EF%BF%BF", "Message"),
        ("common-files/a?versionId=%EF%BF%BF", "Message"),
    ] {
        let answer = office.s3(&office.ana, "GET", path, "").await;
        assert_eq!(texts_of(&answer, element).len(), 1, "{path}");
    }
    let listed = office.s3(&office.ana, "GET", "?prefix=a%0Db", "").await;
    assert_eq!(texts_of(&listed, "Prefix"), ["a\rb"]);
    office.node.stop().await;
}
