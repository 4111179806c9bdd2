//! Runs the manual's page on moving in against one node, with the real rclone.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::said;

const SKEP: &str = env!("CARGO_BIN_EXE_skep");
const CONFIG: &str = r#"cat > skep.toml <<END
node = { name = "n1", data_dir = "$PWD/node", master_key_file = "$PWD/master.key" }
api = { listen = "$API" }
rpc = { listen = "$RPC" }
device = [{ path = "$PWD/d1" }]
END"#;
const OLD_FILES: &str = "mkdir -p old/people/{ana/empty,ben} old/common
    seq 9000 > 'old/people/ana/Grüße 1.txt'; echo b > old/people/ben/b; echo c > old/common/c
    find old -type f -exec touch -d @1500000001 {} +";
const COMPARISON: &str = r#"fetch() {
        RCLONE_CONFIG_SKEP_BEARER_TOKEN=$(skep token create --user "$1")
        rclone copy "skep:$2" "new/$3" --create-empty-src-dirs --exclude 'recycle_bin/**'
    }
    fetch ana personal-files people/ana; fetch ben personal-files people/ben
    fetch admin common-files common
    diff -r old new
    test "$(find new -type f -printf '%Ts\n' | uniq)" = 1500000001"#;

/// A node with its folder. Its mail server never answers.
struct Site {
    folder: TempDir,
    url: String,
    mail: TcpListener,
    node: Option<Child>,
}

impl Site {
    fn start() -> Self {
        let bind = || TcpListener::bind("127.0.0.1:0").unwrap();
        let mail = bind();
        let [api, rpc] = [bind(), bind()].map(|socket| socket.local_addr().unwrap());
        let folder = tempfile::tempdir().unwrap();
        let mut site = Self { folder, url: format!("http://{api}"), mail, node: None };
        site.succeed(&format!("API={api} RPC={rpc}\n{CONFIG}\nskep init"));
        site.node = Some(site.shell("exec skep node 2>&1").stdout(Stdio::null()).spawn().unwrap());
        let settings = json!({
            "Host": "127.0.0.1", "Port": site.mail.local_addr().unwrap().port(),
            "Security": "none", "From": "files@example.org", "SiteUrl": site.url,
        });
        site.succeed(&format!(
            "curl -fs --retry 60 --retry-delay 1 --retry-all-errors {api}/readyz
            curl -fsS -u admin:$(skep token create --user admin) -X PUT {api}/a/skep/mail \
            -d '{settings}'"
        ));
        site
    }

    fn shell(&self, script: &str) -> Command {
        let binaries = Path::new(SKEP).parent().unwrap().display();
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", script]).current_dir(&self.folder).env_clear();
        bash.env("PATH", format!("{binaries}:{}", std::env::var("PATH").unwrap()));
        bash.env("HOME", self.folder.path()).env("SKEP_CONFIG", "skep.toml");
        bash
    }

    fn run(&self, script: &str) -> Output {
        self.shell(script).output().unwrap()
    }

    fn succeed(&self, script: &str) -> String {
        let output = self.run(script);
        assert!(output.status.success(), "{}{}", said(&output.stdout), said(&output.stderr));
        said(&output.stdout)
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if let Some(node) = &mut self.node {
            let _ended = node.kill().and_then(|()| node.wait());
        }
    }
}

fn are_installed(programs: &[&str]) -> bool {
    programs.iter().all(|program| Command::new(program).arg("--version").output().is_ok())
}

#[test]
fn the_page_moves_people_and_their_files() {
    if !are_installed(&["curl", "jq", "rclone"]) {
        return eprintln!("SKIPPED: moving in: curl, jq or rclone is not installed");
    }
    let page = fs::read_to_string("../docs/admin/moving-in.md").unwrap();
    let blocks =
        |kind: &'static str| page.split("```").filter_map(move |block| block.strip_prefix(kind));
    let site = Site::start();
    fs::write(site.folder.path().join("people.csv"), blocks("csv\n").collect::<String>()).unwrap();
    // The first block has the reader's own addresses.
    let steps: String = blocks("sh\n").skip(1).collect();
    let printed =
        site.succeed(&format!("URL={} OLD=old\n{OLD_FILES}\n{steps}{COMPARISON}", site.url));
    assert!(
        printed.ends_with("sales\nana\nben\ninvited user ana\ninvited user ben\n"),
        "{printed}"
    );
}

#[test]
fn invitations_go_on_after_a_failure_and_reach_each_person_once() {
    if !are_installed(&["curl"]) {
        return eprintln!("SKIPPED: invitations: curl is not installed");
    }
    let mut site = Site::start();
    site.succeed(
        "for login in ana ben cy; do skep user create $login --email $login@example.org; done
        skep user change cy --disabled true",
    );
    let output = site.run("skep user invite typo ana ANA --group / --json");
    assert_eq!(output.status.code(), Some(1));
    let answer: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(answer["Invited"], json!(["ana", "ben"]), "{answer}");
    assert_eq!(answer["Skipped"], json!([{"Login": "cy", "Reason": "is disabled"}]));
    assert_eq!(answer["Failed"][1]["Reason"], "admin has no valid email address");
    assert!(said(&output.stderr).ends_with("not invited: typo, admin\n"), "{output:?}");

    assert_eq!(site.succeed("skep user invite ben"), "invited user ben\n");
    assert_eq!(site.succeed("! skep user invite ana --group /typo"), "");
    assert_eq!(site.run("skep user invite").status.code(), Some(2));
    let node = site.node.as_mut().unwrap();
    node.kill().and_then(|()| node.wait()).unwrap();
    let output = site.run("skep user invite ana ben");
    assert_eq!(output.status.code(), Some(3));
    assert!(said(&output.stderr).ends_with("not invited: ana, ben\n"), "{output:?}");
}
