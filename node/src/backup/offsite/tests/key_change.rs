//! Tests the rows that a new master key changes. `chaos-tests` covers those of signing in.

use std::fs;

use bytes::Bytes;
use prost::Message;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use skep_cluster::admin_wire::{BackupPage, BackupRow};
use skep_cluster::master_key::{MasterKey, SealPurpose};
use skep_cluster::tls::Authority;
use skep_metadata::keys::{
    ClusterKey, ConnectorKey, MailKey, MailSettingsKey, StateKey, TrailingName, WebhookKey,
};
use skep_metadata::wire::meta::v1::{
    BackupRecord, ClusterRecord, ConnectorRecord, MailOauth, MailRecord, MailSettings,
    WebhookRecord,
};
use skep_placement::ids::{ClusterId, RecordId, Stamp};

use crate::backup::offsite::key_change::KeyChange;
use crate::backup::offsite::pages::decode;

const OLD: u8 = 1;
const NEW: u8 = 2;

fn master(byte: u8) -> MasterKey {
    MasterKey::from_bytes(ClusterId([byte; 16]), &[byte; 32]).unwrap()
}

/// Seals a fixed secret as the API does.
fn seal(byte: u8, purpose: &str, nonce: [u8; NONCE_LEN]) -> Bytes {
    let key = UnboundKey::new(&AES_256_GCM, master(byte).derive_for_api().as_slice()).unwrap();
    let unique = Nonce::assume_unique_for_key(nonce);
    let mut text = b"secret".to_vec();
    LessSafeKey::new(key).seal_in_place_append_tag(unique, Aad::from(purpose), &mut text).unwrap();
    [nonce.as_slice(), &text].concat().into()
}

fn rewritten<K: StateKey>(change: &mut KeyChange, key: &K, record: &K::Record) -> K::Record {
    let row = BackupRow { key: key.to_bytes(), value: record.encode_to_vec().into() };
    let mut page = BackupPage { rows: vec![row], ..BackupPage::default() };
    change.rewrite(&mut page).unwrap();
    decode(&page.rows[0]).unwrap()
}

#[test]
fn the_secrets_of_connectors_and_mail_are_sealed_anew_and_listed() {
    let mut change = KeyChange::between(&master(OLD), &master(NEW)).unwrap();
    let purposes = ["secret of a connector", "SMTP password", "SMTP refresh token", "mail"];
    let [secret_sealed, password_sealed, refresh_token_sealed, message_sealed] =
        purposes.map(|purpose| seal(OLD, purpose, [0; NONCE_LEN]));

    let key = ConnectorKey { name: TrailingName("ldap".into()) };
    let connector = ConnectorRecord { name: "ldap".into(), secret_sealed, ..Default::default() };
    let connector = rewritten(&mut change, &key, &connector);
    let damaged = ConnectorRecord { secret_sealed: vec![0_u8; 40].into(), ..Default::default() };
    assert_eq!(rewritten(&mut change, &key, &damaged), damaged);
    let oauth = Some(MailOauth { refresh_token_sealed, ..Default::default() });
    let smtp = MailSettings { host: "relay".into(), password_sealed, oauth, ..Default::default() };
    let smtp = rewritten(&mut change, &MailSettingsKey {}, &smtp);
    let key = MailKey { due_at: Stamp(1), mail: RecordId([1; 16]) };
    let mail = MailRecord { to: "ana@example.org".into(), message_sealed, ..Default::default() };
    let mail = rewritten(&mut change, &key, &mail);

    let token = smtp.oauth.unwrap().refresh_token_sealed;
    let found = [connector.secret_sealed, smtp.password_sealed, token, mail.message_sealed];
    for (sealed, purpose) in found.into_iter().zip(purposes) {
        assert_eq!(sealed, seal(NEW, purpose, *sealed.first_chunk().unwrap()), "{purpose}");
    }
    let exposed = change.finish();
    assert_eq!(exposed.connectors, ["ldap"]);
    assert_eq!(exposed.mail_server.as_deref(), Some("relay"));
    assert_eq!(exposed.unsent_mails, ["ana@example.org"]);
}

#[test]
fn the_secret_of_a_webhook_is_sealed_anew_and_listed() {
    let mut change = KeyChange::between(&master(OLD), &master(NEW)).unwrap();
    let purpose = "secret of a webhook";
    let key = WebhookKey { webhook: RecordId([1; 16]) };
    let secret_sealed = seal(OLD, purpose, [0; NONCE_LEN]);
    let hook = WebhookRecord { secret_sealed, ..Default::default() };
    let sealed = rewritten(&mut change, &key, &hook).secret_sealed;
    assert_eq!(sealed, seal(NEW, purpose, *sealed.first_chunk().unwrap()));
    assert_eq!(change.finish().webhooks, [key.webhook.to_string()]);
}

#[test]
fn the_cluster_gets_a_new_id_and_authority_and_has_no_backup() {
    let mut change = KeyChange::between(&master(OLD), &master(NEW)).unwrap();
    let backup = Some(Box::new(BackupRecord { last_success_at: 1, ..Default::default() }));
    let cluster = ClusterRecord { backup, ..Default::default() };
    let cluster = rewritten(&mut change, &ClusterKey {}, &cluster);
    assert_eq!(cluster.cluster, vec![NEW; 16]);
    assert!(master(OLD).open(SealPurpose::AuthorityKey, &cluster.ca_key_sealed).is_err());
    let key = master(NEW).open(SealPurpose::AuthorityKey, &cluster.ca_key_sealed).unwrap();
    Authority::from_parts(&cluster.ca_certificate, &key).unwrap();
    assert_eq!(cluster.backup.unwrap().last_success_at, 0);
}

#[test]
fn no_sealed_field_is_overlooked() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../raft/metadata/proto/skep/meta/v1");
    let files = fs::read_dir(folder).unwrap();
    let text: String = files.map(|it| fs::read_to_string(it.unwrap().path()).unwrap()).collect();
    let fields: Vec<&str> =
        text.lines().filter(|line| line.contains(" bytes ") && line.contains("sealed")).collect();
    assert_eq!(fields.len(), 11, "`KeyChange` must handle each of these: {fields:#?}");
}
