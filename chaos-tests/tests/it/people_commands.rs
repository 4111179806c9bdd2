//! Manages people, shares and policies from the command line, and checks the effects over HTTP.

use bytes::Bytes;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn people_and_shares_are_managed_from_the_command_line() {
    let operator = Operator(Cluster::start(ClusterOptions::nodes(1)).await);
    let (ana, bob) = (operator.create_user("ana"), operator.create_user("bob"));
    ana.make_folder("/personal-files/plans").await;
    ana.put("/personal-files/plans/a.txt", Bytes::from("the plan")).await;
    operator.shows("user delete ana --dry-run", &["without an owner"]);
    groups_roles_and_teams(&operator);
    cells(&operator, &bob).await;
    links(&operator, &bob).await;
    sessions(&operator, &bob).await;
    a_lock_out_is_undone(&operator).await;
    the_audit_names_the_operator(&operator, &bob).await;
    the_archive_is_chosen_and_stopped(&operator);
    listings_serve_scripts(&operator);
    a_dry_run_revokes_nothing(&operator);
    a_group_gets_a_workspace(&operator).await;
    an_undo_names_revoked_devices(&operator).await;
    guesses_are_refused(&operator);
    operator.confirm("team delete Design", "team list", "grants");
    operator.confirm("user delete carla", "user list", "tokens");
    operator.confirm("workspace delete common-files", "workspace list", "public link");
    for line in ["user delete carla --dry-run", "workspace delete common-files --dry-run"] {
        assert!(operator.try_run(line).is_err(), "skep {line} finds nothing to delete");
    }
    operator.run("user create root --admin");
    operator.confirm("user delete admin", "user list", "tokens");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_home_moves_only_with_consent() {
    let operator = Operator(Cluster::start(ClusterOptions::nodes(1)).await);
    operator.0.client(0).make_folder("/personal-files/plans").await;
    operator.run("datasource spread personal --yes");
    let line = "datasource spread-homes personal --user admin";
    let refusal = operator.try_run(line).expect_err("the command needs --yes");
    assert!(refusal.contains("time travel") && refusal.contains("--yes"), "{refusal}");
    operator.shows(&format!("{line} --yes"), &["moved 1 of 1"]);
}

struct Operator(Cluster);

impl Operator {
    fn try_run(&self, line: &str) -> Result<String, String> {
        self.0.skep(0, &line.split(' ').collect::<Vec<_>>()).into_stdout()
    }

    fn run(&self, line: &str) -> String {
        self.try_run(line).unwrap_or_else(|error| panic!("skep {line}: {error}"))
    }

    fn json(&self, line: &str) -> Value {
        serde_json::from_str(&self.run(&format!("{line} --json"))).expect("the output is JSON")
    }

    /// Asserts that one row of a command's table contains all the words.
    fn shows(&self, line: &str, words: &[&str]) {
        let table = self.run(line);
        let is_shown = table.lines().any(|row| words.iter().all(|word| row.contains(word)));
        assert!(is_shown, "skep {line} does not show {words:?}:\n{table}");
    }

    /// Asserts that a command names its loss, and changes the list only with `--yes`.
    fn confirm(&self, line: &str, list: &str, loss: &str) {
        let before = self.run(list);
        let refusal = self.try_run(line).expect_err("the command needs --yes");
        assert!(refusal.contains(loss) && refusal.contains("--yes"), "skep {line}: {refusal}");
        self.shows(&format!("{line} --dry-run"), &[loss]);
        assert_eq!(self.run(list), before, "skep {line} has not asked");
        self.run(&format!("{line} --yes"));
        assert_ne!(self.run(list), before, "skep {line} --yes has changed nothing");
    }

    /// Asserts that a command is refused in the same way, whether or not it is confirmed.
    fn refuses(&self, line: &str, why: &str) {
        for flag in ["", " --dry-run", " --yes"] {
            let refusal = self.try_run(&format!("{line}{flag}")).expect_err("it is refused");
            let is_right = refusal.contains(why) && !refusal.contains("with --yes");
            assert!(is_right, "skep {line}{flag}: {refusal}");
        }
    }

    fn create_user(&self, login: &str) -> Client {
        let made = self.json(&format!("user create {login}"));
        self.0.client(0).signed_in_as(login, text(&made["Password"]))
    }
}

fn text(value: &Value) -> &str {
    value.as_str().expect("the field is a string")
}

fn listings_serve_scripts(operator: &Operator) {
    for (line, field) in [
        ("node list", "zone"),
        ("device list", "weight"),
        ("workspace list", "quota_bytes"),
        ("datasource list", "history_seconds"),
        ("datasource policies", "uuid"),
    ] {
        assert!(!operator.json(line)[0][field].is_null(), "skep {line} lacks {field}");
    }
    operator.shows("node list", &["up", "active"]);
    operator.shows("status --brief", &["redundancy: none"]);
    operator.shows("audit search --since 1h", &["done"]);
    operator.shows("undo --by ana --since yesterday --dry-run", &["would be undone"]);
}

fn a_dry_run_revokes_nothing(operator: &Operator) {
    let made = operator.json("token create --user ana --label nightly");
    let delete = format!("token delete {}", text(&made["id"]));
    operator.shows(&format!("{delete} --dry-run"), &["nightly"]);
    operator.shows("user sign-out ana --dry-run", &["personal tokens"]);
    assert_eq!(operator.json("token list --user ana")[0]["id"], made["id"]);
    operator.run(&delete);
    assert!(operator.try_run(&format!("{delete} --dry-run")).is_err(), "the token is gone");
}

async fn a_group_gets_a_workspace(operator: &Operator) {
    let dan = operator.create_user("dan");
    operator.run("workspace create sales");
    operator.run("user move dan /staff");
    for (permission, reads, writes) in
        [("rw", true, true), ("r", true, false), ("none", false, false)]
    {
        operator.run(&format!("workspace grant sales --group /staff --permission {permission}"));
        operator.shows("workspace list", &[&format!("/staff:{permission}")]);
        let write = dan.put("/sales/a.txt", Bytes::from("a")).await;
        let read = dan.get("/sales/a.txt").await;
        assert_eq!(
            (matches!(read, Ok(Some(_))), matches!(write, Outcome::Acknowledged)),
            (reads, writes),
            "{permission}"
        );
    }
}

async fn an_undo_names_revoked_devices(operator: &Operator) {
    let made = operator.json("token create --user dan");
    let device = operator.0.client(0).signed_in_as("dan", text(&made["secret"]));
    device.put("/common-files/undone.txt", Bytes::from("a")).await;
    device.put("/common-files/undone.txt", Bytes::from("b")).await;
    operator.run(&format!("token delete {}", text(&made["id"])));
    let credential = format!("token:{}", text(&made["id"]));
    for line in ["undo --by dan --since 1h --dry-run", "undo --since 1h --dry-run"] {
        operator.shows(line, &["dan", &credential]);
    }
    let undo = "undo --by dan --since 1h";
    let printed = operator.run(undo);
    for words in ["1 left ruined", "common-files/undone.txt", "to mend them: skep undo --by dan"] {
        assert!(printed.contains(words), "{printed}");
    }
    let report = operator.json(undo);
    assert_eq!(report["ruined"][0]["reason"], "Overwritten", "{report}");
    let mend = text(&report["mend_command"]).strip_prefix("skep ").expect("a command");
    let mended = operator.json(mend);
    assert_eq!([&mended["reverted"], &mended["ruined_count"]], [1, 0], "{mended}");
}

fn guesses_are_refused(operator: &Operator) {
    operator.create_user("eve");
    for (line, advice) in [
        ("backup create", "./create"),
        ("backup ls", "skep backup run"),
        ("restore common-files --at 2026-11-20", "with its zone"),
        ("restore personal-files/plans --at now", "--as LOGIN"),
        ("user delete nobody", "there is no such user"),
        ("user invite eve", "PUT /a/skep/mail"),
        ("link delete r4nd0m", "column `id`"),
    ] {
        let refusal = operator.try_run(line).expect_err("it is refused");
        assert!(refusal.contains(advice), "skep {line}: {refusal}");
    }
}

fn groups_roles_and_teams(operator: &Operator) {
    for line in [
        "group create /staff",
        "group create /staff/sales",
        "user move bob /staff/sales",
        "team create Design --owner ana",
        "team add Design bob",
        "role create Auditors",
        "role add Auditors bob",
    ] {
        operator.run(line);
    }
    for (kind, name) in [("group", "/staff"), ("role", "Auditors")] {
        for (flag, expected) in [("", true), (" --off", false)] {
            operator.run(&format!("{kind} keep-apart {name}{flag}"));
            assert_eq!(operator.json(&format!("{kind} list"))[0]["KeepApart"], expected, "{kind}");
        }
        for (flag, expected) in [("", true), (" --off", false)] {
            operator.run(&format!("{kind} see-everybody {name}{flag}"));
            let listed = operator.json(&format!("{kind} list"));
            assert_eq!(listed[0]["SeesEverybody"], expected, "{kind}");
        }
    }
    operator.run("group see-everybody /");
    operator.shows("group list", &["the root group / sees everybody"]);
    operator.shows("group list", &["/staff/sales"]);
    operator.shows("group members /staff", &["bob", "standard"]);
    operator.shows("user show bob", &["/staff/sales", "Auditors", "Design"]);
    operator.refuses("group delete /staff/sales", "1 members");
    operator.refuses("user delete admin", "nobody would be left to administer");
    for line in ["user move nobody /staff", "role add Design bob"] {
        assert!(operator.try_run(line).is_err(), "skep {line} must fail");
    }
    assert_eq!(operator.json("user list").as_array().map(Vec::len), Some(3), "no user was added");
    operator.shows("role remove Auditors ana --dry-run", &["not among the members"]);
    for line in ["role remove Auditors bob --dry-run", "team remove Design bob --dry-run"] {
        operator.shows(line, &["would be removed"]);
    }
    operator.run("role remove Auditors bob");
    assert_eq!(operator.json("role members Auditors"), json!([]), "bob lost the role");
    operator.shows("team members Design", &["bob"]);
    operator.confirm("role delete Auditors", "role list", "grants");
    operator.run("user move bob /");
    operator.confirm("group delete /staff/sales", "group list", "grants");
    assert_eq!(operator.json("role list"), json!([]), "teams are not roles");
}

async fn cells(operator: &Operator, bob: &Client) {
    let create = "cell create Plans --path personal-files/plans --owner";
    assert!(operator.try_run(&format!("{create} bob")).is_err(), "bob has no such folder");
    let cell = operator.json(&format!("{create} ana --reader team:Design"));
    let (id, file) = (text(&cell["Uuid"]), format!("/{}/a.txt", text(&cell["Slug"])));
    operator.shows(&format!("cell remove {id} team:Design --dry-run"), &["would be removed"]);
    assert_eq!(bob.get(&file).await, Ok(Some("the plan".into())), "the team reads");
    operator.shows("cell list", &["Plans", "ana", id]);
    operator.run(&format!("cell remove {id} team:Design"));
    assert_eq!(bob.get(&file).await, Ok(None), "the team was removed");
    operator.run(&format!("cell add {id} bob --write"));
    operator.shows(&format!("cell members {id}"), &["bob", "read, write"]);
    operator.confirm(&format!("cell delete {id}"), "cell list", "Plans");
    assert_eq!(bob.get(&file).await, Ok(None), "the cell was deleted");
}

async fn links(operator: &Operator, visitor: &Client) {
    let create = "link create personal-files/plans/a.txt --owner ana --days 2";
    let link = operator.json(create);
    let download = format!("{}/download", text(&link["LinkUrl"]));
    let got = visitor.open(&download).await;
    assert_eq!(got, Ok((StatusCode::OK, "the plan".to_owned())), "a stranger downloads");
    operator.shows("link list", &["a.txt", "ana", "Download"]);
    operator.confirm(&format!("link delete {}", text(&link["Uuid"])), "link list", "a.txt");
    let status = visitor.open(&download).await.map(|answer| answer.0);
    assert_eq!(status, Ok(StatusCode::NOT_FOUND), "the link was deleted");
    let download = format!("{}/download", text(&operator.json(create)["LinkUrl"]));
    operator.create_user("carla");
    operator.refuses("user delete ana", "a.txt");
    operator.refuses("user delete ana", "skep user hand-over ana --heir");
    operator.shows("user hand-over ana --heir carla --dry-run", &["stops working", "a.txt"]);
    for (line, status) in [
        ("user hand-over ana --heir carla --keep-links", StatusCode::OK),
        ("user hand-over carla --heir bob", StatusCode::NOT_FOUND),
    ] {
        operator.confirm(line, "user list", "a.txt");
        assert_eq!(visitor.open(&download).await.map(|answer| answer.0), Ok(status), "{line}");
    }
    operator.shows("link list", &["a.txt", "bob"]);
    let loss = operator.run("user delete ana --dry-run");
    assert!(!loss.contains("without an owner"), "ana's files were handed over: {loss}");
}

async fn sessions(operator: &Operator, bob: &Client) {
    bob.token().await.expect("bob signs in");
    operator.shows("user sessions bob", &["127.0.0.1"]);
    operator.run("user sign-out bob");
    assert_eq!(operator.json("user sessions bob"), json!([]), "the session has ended");
}

async fn a_lock_out_is_undone(operator: &Operator) {
    let mut group = operator.json("policy show oidc-actions-policies");
    group["Policies"][0]["effect"] = json!("deny");
    let file = operator.0.folder().join("rules.json");
    let put = format!("policy put {}", file.display());
    std::fs::write(&file, b"{\"Name\": \"K\x9aln\"}").expect("the folder is writable");
    assert!(operator.try_run(&put).unwrap_err().contains("save this file as UTF-8"));
    std::fs::write(&file, group.to_string()).expect("the folder is writable");
    operator.run(&put);
    assert!(operator.try_run(&put).unwrap_err().contains("fetch it again"));
    assert!(operator.0.client(0).token().await.is_err(), "the administrator is locked out");
    operator.shows("policy show oidc-actions-policies", &["deny", "login"]);
    operator.shows("policy show no-access-after-acl-policy", &["2031-01-01T00:00+0000"]);
    operator.refuses("policy reset missing", "no such policy group");
    let show = "policy show oidc-actions-policies";
    operator.confirm("policy reset oidc-actions-policies", show, "what they deny");
    operator.0.client(0).token().await.expect("the administrator signs in again");
}

fn the_archive_is_chosen_and_stopped(operator: &Operator) {
    assert!(operator.try_run("audit archive common-files/missing").is_err(), "it is no folder");
    operator.run("audit archive common-files");
    operator.shows("audit archive", &["common-files"]);
    operator.0.skep(0, &["audit", "archive", ""]).into_stdout().expect("archiving stops");
    assert_eq!(operator.json("audit archive"), json!([]), "there is no archive");
}

async fn the_audit_names_the_operator(operator: &Operator, bob: &Client) {
    operator.shows("audit search +Action:create-cell", &["operator", "create-cell", "done"]);
    let label = Some(json!({"Label": "clear\u{1b}[2J"}));
    let token = bob.token().await.expect("bob signs in");
    bob.rest(&token, Method::POST, "/a/auth/token/personal", label).await.expect("it answers");
    operator.shows("audit search +UserName:bob", &["clear?[2J"]);
    let file = operator.0.folder().join("audit.csv");
    operator.run(&format!("audit export {} +Action:create-link", file.display()));
    let mode = std::os::unix::fs::MetadataExt::mode(&file.metadata().expect("it exists"));
    assert_eq!(mode & 0o777, 0o600, "only its owner reads the export");
    let again = operator.try_run(&format!("audit export {}", file.display()));
    assert!(again.is_err_and(|refusal| refusal.contains("new file")), "nothing is overwritten");
    let exported = std::fs::read_to_string(file).expect("the export was written");
    assert_eq!(exported.lines().count(), 3, "a heading and two links:\n{exported}");
}
