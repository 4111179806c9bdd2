//! A restore with a new key keeps the files and people's secrets, and shuts out the old key.

use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

use reqwest::Method;
use ring::hmac;
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::PASSWORD;
use skep_chaos_tests::wait::wait_for;

use super::{BackupSite, LIMIT, contents};
use crate::resumable::accepted;

const RESTORE: &str = "restore-cluster --from old --sheet sheet --new-key --encrypt --yes";
/// An inline file, a copied one and a coded one.
const LENGTHS: [usize; 3] = [100, 20_000, 600_000];
const OLD_JOIN_SECRET: &str = "the secret that a removed machine still has";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn everything_returns_and_the_old_key_is_shut_out() {
    let mut site = BackupSite::start().await;
    for length in LENGTHS {
        site.put(&format!("/common-files/{length}"), length).await;
    }
    set_up_sign_in(&site).await;
    let old_keys = signing_keys(&site.cluster.client(0)).await;
    let pair = site.json("s3-key create admin");
    site.run("backup run old");
    site.lose_everything();

    let seed = configure_join_secret(&site);
    let data = tempfile::tempdir_in("/dev/shm").unwrap();
    let exposed = restore_after_mistakes(&site, data.path());
    assert_eq!(exposed["second_factors"], json!(["ana"]));
    assert_eq!(exposed["s3_keys"], json!([pair["access_key"]]));
    site.cluster.start(1).await;
    site.refuses("backup fill old", "need the old sheet");
    site.run("backup fill old --sheet sheet");

    let client = site.cluster.client(1);
    let [access, secret] = ["access_key", "secret_key"].map(|name| pair[name].as_str().unwrap());
    for length in LENGTHS {
        let path = format!("common-files/{length}");
        let answer = client.s3_with_secret(access, secret, Method::GET, &path, "").send().await;
        let bytes = answer.unwrap().error_for_status().unwrap().bytes().await.unwrap();
        assert!(bytes == contents(length), "{path} differs");
    }
    sign_in_with_code(&client).await;
    assert!(signing_keys(&client).await.iter().all(|key| !old_keys.contains(key)));

    site.refuses("backup run old", "an empty target");
    site.run("backup run new --new");
    site.refuses("backup list new --sheet sheet", "does not open this target");
    site.run("backup verify new --sheet new-sheet");
    site.refuses("key import --sheet sheet", "another master key");

    site.first = site.configure();
    configure_join_secret(&site);
    let join = format!("join --seed {seed}");
    site.refuses(&join, "has another join secret");
    fs::copy(site.path("n2/secret"), site.path("n3/secret")).unwrap();
    site.run("key import --sheet sheet");
    site.refuses(&join, "will not be overwritten");
    assert!(!site.cluster.status(1).unwrap()["nodes"].to_string().contains("\"n3\""));
    fs::remove_file(site.path("n3/master.key")).unwrap();
    site.run(&join);
    assert_eq!(site.run("key export"), fs::read_to_string(site.path("new-sheet")).unwrap());

    // The new node has never started, so it has no device.
    site.first = 1;
    let replace = "node replace n3 --yes";
    let answer = wait_for("a replacement", LIMIT, async || site.attempt(replace)).await;
    assert!(answer.contains("no profile is kept"), "{answer}");
}

/// Restores twice, saves the sheet as `new-sheet`, and returns the list of exposed secrets.
fn restore_after_mistakes(site: &BackupSite, data: &Path) -> Value {
    let mut config = fs::read_to_string(site.path("n2/skep.toml")).unwrap();
    let key_file = &site.path("n2/master.key");
    // The key must be neither beside the data nor in memory.
    for name in ["node", "d1"] {
        let beside_key = site.path("n2").join(name);
        config = config.replace(beside_key.to_str().unwrap(), data.join(name).to_str().unwrap());
    }
    fs::write(site.path("n2/skep.toml"), config).unwrap();
    site.refuses("restore-cluster --from old --new-key --yes", "--sheet");
    site.run("key import --sheet sheet");
    site.refuses(RESTORE, "never overwritten");
    fs::remove_file(key_file).unwrap();
    site.refuses(&format!("{RESTORE} --set rpc.join_secret_file=absent/secret"), "must change");
    site.run(RESTORE.trim_end_matches(" --yes"));
    assert!(!key_file.exists());
    assert_eq!(fs::read_to_string(site.path("n2/secret")).unwrap(), OLD_JOIN_SECRET);

    assert!(site.run(RESTORE).contains("second factor"));
    fs::write(site.path("new-sheet"), site.run("key export")).unwrap();
    site.json(RESTORE)["known_to_old_key"].take()
}

/// Gives the shell's node the old join secret, and returns the node's RPC address.
fn configure_join_secret(site: &BackupSite) -> String {
    let folder = site.cluster.folder(site.first);
    fs::write(folder.join("secret"), OLD_JOIN_SECRET).unwrap();
    let text = fs::read_to_string(folder.join("skep.toml")).unwrap();
    let changed = text.replace("[rpc]\n", "[rpc]\njoin_secret_file = \"secret\"\n");
    fs::write(folder.join("skep.toml"), changed).unwrap();
    text.split_once("[rpc]").unwrap().1.split('"').nth(1).unwrap().to_owned()
}

async fn set_up_sign_in(site: &BackupSite) {
    let admin = site.cluster.client(0);
    let rules = json!({"SecondFactorProfiles": [], "SignWithRs256": true});
    accepted(admin.request(Method::PUT, "/a/skep/sign-in/rules").json(&rules)).await;
    let create_user = "user create ana --password-file password";
    wait_for("a user", LIMIT, async || site.attempt(create_user)).await;
    let ana = admin.signed_in_as("ana", PASSWORD);
    // In base32, this is the seed of `code_in`.
    let factor = json!({"Secret": "7".repeat(32), "Code": code_in(0), "Password": PASSWORD});
    accepted(ana.request(Method::POST, "/a/skep/factors").json(&factor)).await;
}

async fn sign_in_with_code(client: &Client) {
    let send = |info: Value| {
        let request = client.anonymous(Method::POST, "/a/frontend/session");
        accepted(request.json(&json!({"AuthInfo": info})))
    };
    let step = send(json!({"type": "credentials", "login": "ana", "password": PASSWORD})).await;
    assert_eq!(step["Trigger"], "code");
    let ticket = &step["TriggerInfo"]["ticket"];
    // The current code may be the one that was spent on adding the factor.
    let session = send(json!({"type": "step", "ticket": ticket, "code": code_in(30)})).await;
    assert!(session["JWT"].as_str().is_some_and(|token| !token.is_empty()), "{session}");
}

/// Computes the code that an app will show in `seconds`. Source: RFC 4226, section 5.3.
fn code_in(seconds: u64) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY, &[0xff; 20]);
    let step = (UNIX_EPOCH.elapsed().unwrap().as_secs() + seconds) / 30;
    let tag = hmac::sign(&key, &step.to_be_bytes());
    let rest = &tag.as_ref()[usize::from(tag.as_ref()[19] & 15)..];
    let number = u32::from_be_bytes(*rest.first_chunk().unwrap());
    format!("{:06}", (number & 0x7fff_ffff) % 1_000_000)
}

/// Returns the public keys for ES256 and RS256.
async fn signing_keys(client: &Client) -> [Value; 2] {
    let mut set = accepted(client.anonymous(Method::GET, "/oidc/.well-known/jwks.json")).await;
    serde_json::from_value(set["keys"].take()).unwrap()
}
