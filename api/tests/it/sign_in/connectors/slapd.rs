//! Runs a real OpenLDAP, from the Debian package `slapd`. It locks an account for good after three
//! wrong passwords.

use std::collections::HashSet;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use ldap3::{Ldap, LdapConnAsync, Mod, Scope, SearchEntry};
use tempfile::TempDir;

use crate::sign_in::smtp::report_skipped;

const SLAPD: &str = "/usr/sbin/slapd";
pub(super) const BASE: &str = "dc=example,dc=org";
pub(super) const PASSWORD: &str = "password of the directory";
/// Some attributes of Active Directory: the end of the OID, the name, the matching rule, and the
/// end of the OID of the syntax.
const WINDOWS_ATTRIBUTES: [(&str, &str, &str, u8); 6] = [
    ("4.8", "userAccountControl", "integer", 27),
    ("4.159", "accountExpires", "integer", 27),
    ("4.98", "primaryGroupID", "integer", 27),
    ("4.750", "groupType", "integer", 27),
    ("4.146", "objectSid", "octetString", 40),
    ("2.102", "memberOf", "distinguishedName", 12),
];

pub(super) struct Slapd {
    pub(super) url: String,
    ldap: Ldap,
    _process: Process,
    _folder: TempDir,
}

struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Returns the full name of an entry. `name` may go on with the entries above it.
pub(super) fn dn(name: &str) -> String {
    format!("cn={name},{BASE}")
}

impl Slapd {
    /// If the package is missing, reports the test as skipped and returns `None`.
    pub(super) async fn start() -> Option<Self> {
        if !Path::new(SLAPD).exists() {
            report_skipped("sign_in::connectors::directory: slapd is not installed");
            return None;
        }
        let folder = TempDir::new().expect("a folder");
        let (url, process, mut ldap) = serve(folder.path()).await;
        ldap.simple_bind(&dn("root"), "root").await.and_then(|it| it.success()).expect("a bind");
        let server = Self { url, ldap, _process: process, _folder: folder };
        server.add(BASE, &[("objectClass", &["domain"])]).await;
        let policy: [(&str, &[&str]); 4] = [
            ("objectClass", &["device", "pwdPolicy"]),
            ("pwdAttribute", &["userPassword"]),
            ("pwdLockout", &["TRUE"]),
            ("pwdMaxFailure", &["3"]),
        ];
        server.add(&dn("policy"), &policy).await;
        Some(server)
    }

    pub(super) async fn add(&self, dn: &str, attributes: &[(&str, &[&str])]) {
        let sets =
            attributes.iter().map(|(name, values)| (*name, values.iter().copied().collect()));
        let added = self.ldap.clone().add(dn, sets.collect()).await;
        added.and_then(|it| it.success()).expect("the entry is added");
    }

    pub(super) async fn add_person(&self, login: &str) {
        let attributes: [(&str, &[&str]); 6] = [
            ("objectClass", &["inetOrgPerson"]),
            ("uid", &[login]),
            ("sn", &["Tester"]),
            ("mail", &[&format!("{login}@example.org")]),
            ("employeeNumber", &[login]),
            ("userPassword", &[PASSWORD]),
        ];
        self.add(&dn(login), &attributes).await;
    }

    pub(super) async fn add_group(&self, name: &str, members: &[&str]) {
        self.add(&dn(name), &[("objectClass", &["groupOfNames"]), ("member", &[&dn("root")])])
            .await;
        self.set_members(name, members).await;
    }

    /// A group cannot be empty, so each also has a member that is no person.
    pub(super) async fn set_members(&self, group: &str, members: &[&str]) {
        let members: Vec<_> = members.iter().chain(&["root"]).map(|name| dn(name)).collect();
        self.set(group, "member", &Vec::from_iter(members.iter().map(String::as_str))).await;
    }

    pub(super) async fn set(&self, name: &str, attribute: &str, values: &[&str]) {
        let change = Mod::Replace(attribute, values.iter().copied().collect::<HashSet<_>>());
        let changed = self.ldap.clone().modify(&dn(name), vec![change]).await;
        changed.and_then(|it| it.success()).expect("the entry is changed");
    }

    pub(super) async fn rename(&self, old: &str, new: &str) {
        let renamed = self.ldap.clone().modifydn(&dn(old), &format!("cn={new}"), true, None).await;
        renamed.and_then(|it| it.success()).expect("the entry is renamed");
    }

    pub(super) async fn delete(&self, name: &str) {
        let deleted = self.ldap.clone().delete(&dn(name)).await;
        deleted.and_then(|it| it.success()).expect("the entry is deleted");
    }

    /// Returns the number of wrong passwords that count towards locking an account.
    pub(super) async fn failures(&self, name: &str) -> usize {
        let wanted = "pwdFailureTime";
        let found = self.ldap.clone().search(&dn(name), Scope::Base, "(cn=*)", [wanted]).await;
        let entry = SearchEntry::construct(found.expect("an answer").0.remove(0));
        entry.attrs.get(wanted).map_or(0, Vec::len)
    }
}

/// Another test may take the free port first, so this tries several.
async fn serve(folder: &Path) -> (String, Process, Ldap) {
    let file = folder.join("slapd.conf");
    std::fs::write(&file, configuration(folder)).expect("the configuration is written");
    for _port in 0..5 {
        let free = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr()).expect("a port");
        let url = format!("ldap://{free}");
        let mut command = Command::new(SLAPD);
        command.args(["-d", "0", "-h", &url, "-f"]).arg(&file).stdout(Stdio::null());
        let mut process = Process(command.spawn().expect("slapd starts"));
        for _attempt in 0..3_000 {
            if process.0.try_wait().expect("the process is known").is_some() {
                break;
            }
            // The server writes this file once it has its port.
            if folder.join("pid").exists()
                && let Ok((connection, ldap)) = LdapConnAsync::new(&url).await
            {
                tokio::spawn(connection.drive());
                return (url, process, ldap);
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    panic!("slapd does not answer");
}

fn configuration(folder: &Path) -> String {
    let schemas = ["core", "cosine", "nis", "inetorgperson"];
    let includes = schemas.map(|name| format!("include /etc/ldap/schema/{name}.schema\n")).concat();
    let windows = WINDOWS_ATTRIBUTES.map(|(number, name, rule, syntax)| {
        format!(
            "attributetype (1.2.840.113556.1.{number} NAME '{name}' EQUALITY {rule}Match \
             SYNTAX 1.3.6.1.4.1.1466.115.121.1.{syntax})\n"
        )
    });
    let includes = includes + &windows.concat();
    let folder = folder.display();
    format!(
        "{includes}modulepath /usr/lib/ldap\nmoduleload back_mdb\nmoduleload ppolicy\n\
         pidfile {folder}/pid\ndatabase mdb\ndbnosync\ndirectory {folder}\nsuffix {BASE}\n\
         rootdn cn=root,{BASE}\nrootpw root\noverlay ppolicy\nppolicy_default cn=policy,{BASE}\n"
    )
}
