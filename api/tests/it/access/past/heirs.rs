//! Tests that a path passes on the restrictions with which its last holder left, and no others.

use serde_json::json;

use crate::access::Office;
use crate::people_fixtures::Person;

impl Office {
    pub(crate) async fn close_to_bob(&self, path: &str) {
        self.set(&self.bob.id, "deny", &format!("common-files/{path}")).await;
    }

    /// Deletes a user's rows by the id of the entry at a path, and checks the status.
    pub(crate) async fn lift_rows(&self, who: &Person, path: &str, status: u16) {
        let id = self.id(&format!("common-files/{path}")).await;
        let row = json!({"RoleID": who.id, "NodeID": id});
        let answer = self.node.rest(&self.admin.token, "POST", "/a/acl/bulk/delete", &row).await;
        assert_eq!(answer.status, status, "{path}: {}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_name_passes_on_nothing_that_came_after_the_departure() {
    let office = Office::with(&["common-files/early.txt"]).await;
    let Office { ana, bob, .. } = &office;
    office.close_to_bob("early.txt").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    office.play(ana, "DELETE ~/early.txt 204").await;
    for way in ["denied", "ruled", "tagged"] {
        office.play(ana, &format!("PUT ~/scan x 201\nMOVE ~/scan ~/{way} 201")).await;
        let resource = format!("acl:{}", office.id(&format!("common-files/{way}")).await);
        match way {
            "denied" => office.close_to_bob(way).await,
            "ruled" => office.rule_on(&resource, "read", json!({})).await,
            _ => office.classify(way, "secret").await,
        }
        office.play(ana, &format!("PUT ~/scan x 201\nMOVE ~/scan ~/menu-{way} 201")).await;
        office.play(bob, &format!("GET ~/{way} 404\nGET ~/menu-{way} 200")).await;
    }
    office.play(ana, "MKCOL ~/new 201\nMOVE ~/new ~/hr 201").await;
    office.close_to_bob("hr").await;
    office.play(ana, "MKCOL ~/new 201\nPUT ~/early.txt x 201").await;
    office.play(bob, "PROPFIND ~/new 207\nGET ~/early.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_path_keeps_its_denial_however_its_folders_come_back() {
    let office = Office::with(&[]).await;
    let departures = [
        "DELETE @/hr 204",
        "MOVE @/hr @/people 201",
        "DELETE @/hr/in/pay.txt 204\nDELETE @/hr/in 204\nDELETE @/hr 204",
    ];
    let arrivals =
        ["MKCOL @/hr 201\nMKCOL @/hr/in 201\nPUT @/hr/in/pay.txt first 201", "COPY ~/new @/hr 201"];
    office.create(&["common-files/new/in/pay.txt"]).await;
    for (row, denied) in ["hr", "hr/in", "hr/in/pay.txt"].into_iter().enumerate() {
        for (column, departure) in departures.into_iter().enumerate() {
            let top = format!("{row}-{column}");
            office.create(&[&format!("common-files/{top}/hr/in/pay.txt")]).await;
            office.close_to_bob(&format!("{top}/{denied}")).await;
            for (round, arrival) in arrivals.into_iter().enumerate() {
                let departure = departure.replace("people", &format!("people{round}"));
                let script = format!("{departure}\n{arrival}\nGET @/hr/in/pay.txt 200");
                office.play(&office.ana, &script.replace('@', &format!("~/{top}"))).await;
                office.play(&office.bob, &format!("GET ~/{top}/hr/in/pay.txt 404")).await;
            }
        }
    }
    office.play(&office.bob, "GET ~/new/in/pay.txt 200\nPROPFIND ~/2-0/hr/in 207").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_folder_inherits_with_its_members_or_is_refused() {
    let files = ["hr", "d", "linked"].map(|name| format!("common-files/{name}/pay.txt"));
    let office = Office::with(&files.each_ref().map(String::as_str)).await;
    let id = office.document("new/pay.txt").await;
    office.link("linked").await;
    office.close_to_bob("hr").await;
    office.close_to_bob("d/pay.txt").await;
    let script = "DELETE ~/d/pay.txt 204\nDELETE ~/d 204\nMOVE ~/new ~/d 403
                  DELETE ~/hr 204\nMOVE ~/linked ~/hr 403\nMOVE ~/new ~/hr 201";
    office.play(&office.ana, script).await;
    assert_eq!(office.identity("hr/pay.txt").await, (id, 3, true));
    office.play(&office.bob, "GET ~/hr/pay.txt 404\nGET ~/linked/pay.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_from_another_datasource_inherits_unless_it_is_restricted() {
    let paths = ["common-files/hr/a.txt", "common-files/own.txt", "personal-files/d/a.txt"];
    let office = Office::with(&paths).await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, bob, .. } = &office;
    office.set(&node.person("eve").await.id, "deny", "common-files/own.txt").await;
    office.document("f.txt").await;
    office.close_to_bob("f.txt").await;
    office.close_to_bob("hr").await;
    let script = "PUT personal-files/f one 201\nPUT personal-files/f two 204
                  MOVE ~/own.txt personal-files/own.txt 201";
    office.play(ana, script).await;
    for method in ["COPY", "MOVE"] {
        let script = format!(
            "DELETE ~/f.txt 204\nMOVE personal-files/own.txt ~/f.txt 403
             {method} personal-files/f ~/f.txt 201
             DELETE ~/hr 204\n{method} personal-files/d ~/hr 201\nGET ~/hr/a.txt 200"
        );
        office.play(ana, &script).await;
        assert_eq!(office.text("f.txt").await, "two");
        office.play(bob, "GET ~/f.txt 404\nGET ~/hr/a.txt 404").await;
    }
    assert!(matches!(office.identity("f.txt").await, (_, 2, false)));
    office.play(ana, "GET personal-files/f 404\nGET personal-files/own.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_heir_is_opened_alone_with_its_other_restrictions_and_its_link() {
    let office = Office::with(&["common-files/f.txt", "common-files/hr/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let eve = node.person("eve").await;
    let reader = node.person("reader").await;
    let guest = node.external(ana, "guest").await;
    for (heir, file, make) in [("f.txt", "f.txt", ""), ("hr", "hr/a.txt", "MKCOL ~/hr 201\n")] {
        for (who, action) in [(bob, "deny"), (&eve, "deny"), (&reader, "read"), (&guest, "read")] {
            office.set(&who.id, action, &format!("common-files/{heir}")).await;
        }
        let script = format!(
            "MOVE ~/{heir} ~/old-{heir} 201\n{make}PUT ~/{file} one 201\nPUT ~/{file} two 204"
        );
        office.play(ana, &script).await;
        let link = office.link(heir).await + if heir == file { "" } else { "a.txt" };
        office.play(bob, &format!("GET ~/{file} 404")).await;
        office.lift_rows(bob, heir, 200).await;
        office.play(bob, &format!("GET ~/{file} 200\nGET ~/old-{file} 404")).await;
        office.play(&eve, &format!("GET ~/{file} 404")).await;
        office.play(&guest, &format!("GET ~/{file} 404")).await;
        office.play(&reader, &format!("GET ~/{file} 200\nPUT ~/{file} x 403")).await;
        assert_eq!(office.served(&link).await, "two");
        assert_eq!(office.identity(file).await.1, 2);
        office.lift_rows(&eve, heir, 200).await;
        office.play(&eve, &format!("GET ~/{file} 200\nGET ~/old-{file} 404")).await;
    }
    let resource = format!("acl:{}", office.id("common-files/old-hr").await);
    office.rule_on(&resource, "download", json!({})).await;
    office.play(ana, "MOVE ~/old-hr ~/older 201\nMKCOL ~/old-hr 201").await;
    office.lift_rows(bob, "old-hr", 409).await;
    office.node.stop().await;
}
