//! Tests that a request is refused if Skep would not do all that it asks for.

use super::{Office, request, texts_of};

const KEY: &str = "/io/common-files/a";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_header_or_parameter_is_never_acknowledged_without_its_effect() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    office.expect_s3(ana, "PUT common-files/a first 200").await;
    let send = async |method: &str, query: &str, header: Option<(&'static str, &str)>| {
        let mut sent = request(&ana.token, method, &format!("{KEY}{query}"), "second");
        if let Some((name, value)) = header {
            sent.headers_mut().insert(name, value.parse().expect("a value"));
        }
        node.send(sent).await
    };
    let date = "Thu, 01 Jan 2015 00:00:00 GMT";
    for (method, query, name, value, status) in [
        ("PUT", "", "x-amz-meta-snowball-auto-extract", "true", 501),
        ("POST", "?uploads", "x-amz-meta-snowball-auto-extract", "True", 501),
        ("PUT", "", "x-amz-bucket-object-lock-enabled", "TRUE", 501),
        ("PUT", "", "x-minio-source-mtime", "2015-01-01T00:00:00Z", 501),
        ("PUT", "", "x-goog-if-generation-match", "0", 501),
        ("PUT", "", "x-oss-forbid-overwrite", "true", 501),
        ("PUT", "", "cf-copy-destination-if-none-match", "*", 501),
        ("PUT", "", "if-unmodified-since", date, 501),
        ("PUT", "", "x-amz-copy-source-range", "bytes=0-1", 400),
        ("DELETE", "", "if-unmodified-since", date, 501),
        ("DELETE", "", "x-minio-force-delete", "true", 501),
        ("GET", "", "x-minio-extract", "true", 501),
    ] {
        assert_eq!(send(method, query, Some((name, value))).await.status, status, "{name}");
    }
    for (method, query, code) in [
        ("PUT", "?X-Amz-Meta-Snowball-Auto-Extract=true", "NotImplemented"),
        ("PUT", "?X-Amz-Server-Side-Encryption=AES256", "NotImplemented"),
        ("PUT", "?append=true&position=5", "NotImplemented"),
        ("PUT", "?renameObject=1", "NotImplemented"),
        ("PUT", "?download", "NotImplemented"),
        ("DELETE", "?tagging&retention", "NotImplemented"),
        ("DELETE", "?legal-hold=true", "NotImplemented"),
        ("PUT", "?versionId=07070707-0707-0707-0707-070707070707", "InvalidArgument"),
    ] {
        assert_eq!(texts_of(&send(method, query, None).await, "Code"), [code], "{query}");
    }
    assert_eq!(office.s3(ana, "GET", "common-files/a?policy=any", "").await.text(), "first");
    let plain = Some(("x-amz-meta-snowball-auto-extract", "false"));
    assert_eq!(send("PUT", "", plain).await.status, 200);
    for (class, status) in [("REDUCED_REDUNDANCY", 200), ("GLACIER", 400)] {
        assert_eq!(send("PUT", "", Some(("x-amz-storage-class", class))).await.status, status);
    }
    let read = send("GET", "?download&1700000000&versionId=&partNumber=", None).await;
    assert_eq!(read.text(), "second");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bucket_is_not_created_without_its_tags_or_its_kind() {
    let office = Office::with(&[]).await;
    for (inside, status) in [
        ("<Tags><Tag ><Key>a</Key><Value>b</Value></Tag></Tags>", 501),
        ("<Bucket><Type>Directory</Type></Bucket>", 501),
        ("<!-- <Tag> --><Tags/><LocationConstraint>EU</LocationConstraint>", 200),
    ] {
        let body = format!("<CreateBucketConfiguration>{inside}</CreateBucketConfiguration>");
        assert_eq!(office.s3(&office.admin, "PUT", "", &body).await.status, status, "{inside}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn asking_for_what_is_already_so_succeeds() {
    let office = Office::with(&[]).await;
    let block = |value: &str| {
        let root = "PublicAccessBlockConfiguration";
        format!("<{root}><BlockPublicPolicy>{value}</BlockPublicPolicy></{root}>")
    };
    let script = format!(
        "DELETE ?policy 204
         DELETE ?lifecycle 204
         DELETE ?encryption 204
         DELETE ?tagging 204
         DELETE ?unknown 501
         PUT ?notification <NotificationConfiguration/> 200
         PUT ?website <NotificationConfiguration/> 501
         PUT ?logging <BucketLoggingStatus><LoggingEnabled/></BucketLoggingStatus> 501
         PUT ?tagging <Tagging><TagSet/></Tagging> 200
         PUT ?tagging <Tagging><TagSet><Tag><Key>k</Key></Tag></TagSet></Tagging> 501
         PUT ?publicAccessBlock {} 200
         PUT ?publicAccessBlock {} 501
         GET ?events=s3:ObjectCreated:*&prefix=&suffix= 501
         GET ?encryption 404
         PUT ?encryption 501",
        block("false"),
        block("true")
    );
    office.expect_s3(&office.ana, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draft_of_cells_is_not_published() {
    let office = Office::with(&[]).await;
    let Office { node, ana, .. } = &office;
    office.expect_s3(ana, "PUT common-files/a first 200\nPUT common-files/b other 200").await;
    let send = async |method: &str, url: &str, mode: &str, source: Option<&str>| {
        let mut sent = request(&ana.token, method, url, "");
        let mode = Some(("x-amz-meta-draft-mode", mode));
        for (name, value) in mode.into_iter().chain(source.map(|it| ("x-amz-copy-source", it))) {
            sent.headers_mut().insert(name, value.parse().expect("a value"));
        }
        node.send(sent).await.status
    };
    assert_eq!(send("PUT", KEY, "true", None).await, 501);
    assert_eq!(send("PUT", KEY, "True", Some("/io/common-files/b")).await, 501);
    assert_eq!(send("POST", &format!("{KEY}?uploads"), "true", None).await, 501);
    assert_eq!(send("PUT", &format!("{KEY}?X-Amz-Meta-Draft-Mode=true"), "", None).await, 501);
    assert_eq!(office.s3(ana, "GET", "common-files/a", "").await.text(), "first");
    assert_eq!(send("GET", KEY, "true", None).await, 200);
    assert_eq!(send("PUT", KEY, "false", None).await, 200);
    assert_eq!(send("PUT", "/data/common-files/a", "true", None).await, 200);
    office.node.stop().await;
}
