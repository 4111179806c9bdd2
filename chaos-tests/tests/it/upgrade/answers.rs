//! Repeats the requests that `fixtures/record.sh` recorded, and compares the responses.

use std::fs;
use std::process::Command;

use reqwest::Method;
use serde_json::Value;
use skep_chaos_tests::client::Client;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, json, output};
use crate::working_day::chat::ChatClient;

pub(super) async fn assert_same_answers(cluster: &ManualCluster, index: usize) {
    let folder = cluster.root().join("answers");
    let requests = fs::read_to_string(folder.join("requests")).unwrap();
    assert!(requests.lines().count() > 10, "{requests}");
    let node = cluster.client(index);
    for (number, line) in (1..).zip(requests.lines()) {
        let [status, login, secret, path] = line.split(' ').collect::<Vec<_>>()[..] else {
            panic!("malformed line: {line}");
        };
        let client = node.signed_in_as(login, secret);
        let recorded = fs::read(folder.join(format!("{number}"))).unwrap();
        if let Some(cell) = path.strip_prefix("chat:") {
            assert_same_chat(&client, cell, &String::from_utf8(recorded).unwrap()).await;
        } else if let Some(cell) = path.strip_prefix("mentions:") {
            assert_same_mentions(&client, cell, &String::from_utf8(recorded).unwrap()).await;
        } else if let Some(path) = path.strip_prefix("s3:") {
            let url = format!("{}{path}", node.base());
            let key = format!("{login}:{secret}");
            let found = wait_for(line, LIMIT, async || signed_get(&url, &key)).await;
            let recorded = String::from_utf8(recorded).unwrap();
            if recorded.starts_with('<') {
                assert_eq!(keys_and_values(&found), keys_and_values(&recorded), "{line}");
            } else {
                assert!(found == recorded, "{line}");
            }
        } else if let Some(path) = path.strip_prefix("visitor:") {
            let url = format!("{}{path}", node.base());
            let found = wait_for(line, LIMIT, async || unsigned_get(&url, status)).await;
            assert!(status != "200" || found.as_bytes() == recorded, "{line}");
        } else {
            let found = wait_for(line, LIMIT, async || send(&client, path, status).await).await;
            if status == "200" && split_request(path).1.starts_with("/a/") {
                let [old, new] = [recorded, found].map(|it| serde_json::from_slice(&it).unwrap());
                assert!(includes(&new, &old), "{line}:\n{old}\n{new}");
            } else if status == "200" {
                assert!(found == recorded, "{line}");
            }
        }
    }
}

/// Compares the pools' profiles and flags. A restore or a removal may change them.
pub(super) async fn assert_same_pools(cluster: &ManualCluster) {
    let recorded = fs::read(cluster.root().join("answers/pools")).unwrap();
    let old: Value = serde_json::from_slice(&recorded).unwrap();
    let status = json(cluster, 0, "status").await;
    assert!(includes(&status["pools"], &old), "{old}\n{}", status["pools"]);
}

/// Splits `METHOD:PATH{JSON}`. A text without a body is a path to read.
fn split_request(text: &str) -> (Method, &str, Option<Value>) {
    let Some(start) = text.find('{') else { return (Method::GET, text, None) };
    let (target, body) = text.split_at(start);
    let (method, path) = target.split_once(':').unwrap();
    (method.parse().unwrap(), path, Some(serde_json::from_str(body).unwrap()))
}

async fn send(client: &Client, text: &str, status: &str) -> Result<Vec<u8>, String> {
    let (method, path, body) = split_request(text);
    let mut request = client.request(method, path);
    if let Some(body) = body {
        request = request.json(&body);
    }
    let answer = request.send().await.unwrap();
    if answer.status().is_server_error() {
        return Err(format!("{:?}", answer.text().await));
    }
    assert_eq!(answer.status().as_str(), status, "{path}");
    let bytes = answer.bytes().await.map_err(|error| error.to_string())?;
    if serde_json::from_slice::<Value>(&bytes).is_ok_and(|found| found["Incomplete"] == true) {
        return Err("a search index is still behind".to_owned());
    }
    Ok(bytes.into())
}

fn signed_get(url: &str, key: &str) -> Result<String, String> {
    let mut curl = Command::new("curl");
    curl.args(["-fsS", "--noproxy", "*", "--aws-sigv4", "aws:amz:any:s3", "--user", key]);
    output(curl.args(["--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", url]))
}

fn unsigned_get(url: &str, status: &str) -> Result<String, String> {
    let flags = ["-sS", "--noproxy", "*", "--write-out", "%{http_code}", url];
    let mut body = output(Command::new("curl").args(flags))?;
    let found = body.split_off(body.len() - 3);
    if found.starts_with('5') {
        return Err(body);
    }
    assert_eq!(found, status, "{url}");
    Ok(body)
}

/// Returns the stored values in a listing, in tags or in a setting.
fn keys_and_values(xml: &str) -> Vec<&str> {
    let names = "Key Value VersionId IsLatest DeleteMarker Status Mode RetainUntilDate Days Years";
    let is_wanted =
        |element: &&str| names.split(' ').any(|name| element.split('>').next() == Some(name));
    let found: Vec<&str> = xml.split('<').filter(is_wanted).collect();
    assert!(!found.is_empty(), "{xml}");
    found
}

async fn assert_same_chat(client: &Client, cell: &str, recorded: &str) {
    let chat = hear_until(client, cell, recorded.lines().last().unwrap()).await;
    assert_eq!(chat.heard, recorded.lines().collect::<Vec<_>>());
}

async fn assert_same_mentions(client: &Client, cell: &str, recorded: &str) {
    let pieces: Vec<Vec<String>> =
        recorded.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let last = pieces.last().unwrap().concat();
    assert_eq!(hear_until(client, cell, &last).await.pieces, pieces);
}

async fn hear_until(client: &Client, cell: &str, last: &str) -> ChatClient {
    let token = wait_for("a session", LIMIT, async || client.token().await).await;
    let mut chat = ChatClient::from_start(&token, cell);
    chat.join(client).await;
    chat.hear(last, client).await;
    chat
}

/// Returns true if two values are equal, except for fields that only the new one has.
fn includes(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(_), Value::Object(old)) => {
            old.iter().all(|(key, it)| includes(&new[key], it))
        }
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| includes(new, old))
        }
        _ => new == old,
    }
}
