//! The requests of Nextcloud's apps, which name files by their ids.

use super::protocols::Client;
use super::snapshot::File;
use super::steps::Content;
use crate::sync::apps::search_for;

/// Returns the `oc:fileid` of a file.
fn number_of(file: &File) -> u64 {
    u64::from_str_radix(&file.uuid.replace('-', "")[..12], 16).expect("a UUID")
}

impl Client<'_> {
    fn area(&self, name: &str) -> String {
        format!("/remote.php/dav/{name}/{}", self.account.person.login)
    }

    /// Downloads, restores or deletes an old version. Returns the answer, unless it is a refusal.
    pub(super) async fn on_version(&self, method: &str, file: &File, id: &str) -> Option<String> {
        self.in_area(method, "versions", &format!("versions/{}/{id}", number_of(file))).await
    }

    /// Does the same with a deleted file.
    pub(super) async fn in_bin(&self, method: &str, file: &File) -> Option<String> {
        self.in_area(method, "trashbin", &format!("trash/{}", file.uuid)).await
    }

    async fn in_area(&self, method: &str, area: &str, below: &str) -> Option<String> {
        let top = self.area(area);
        let request = self.request(method, &format!("{top}/{below}"));
        let answer = self.send(request.header("destination", format!("{top}/restore/x")), "").await;
        answer.status.is_success().then(|| answer.text())
    }

    /// Returns the contents that the ids of a file and one of its versions give access to.
    pub(super) async fn read_by_id(&self, file: &File, index: usize) -> Vec<Content> {
        let version = &file.versions[index];
        if index > 0 {
            let text = self.on_version("GET", file, &version.id).await;
            return Content::all_in(&text.unwrap_or_default());
        }
        let mut contents = Content::all_in(&self.in_bin("GET", file).await.unwrap_or_default());
        let number = number_of(file).to_string();
        let url = format!("/index.php/core/preview?fileId={number}");
        let is_opened = self.opens_thumbnail(&url, &version.id).await;
        let search = search_for(&self.account.person.login, &number);
        let found = self.send(self.request("SEARCH", "/remote.php/dav"), &search).await;
        contents
            .extend(version.content.filter(|_| is_opened || found.text().contains(&version.id)));
        contents
    }

    /// A text has no thumbnail, but "not modified" shows that the version was opened for one.
    pub(super) async fn opens_thumbnail(&self, url: &str, version: &str) -> bool {
        let request =
            self.request("GET", url).header("if-none-match", format!("\"{version}-256\""));
        self.send(request, "").await.status == 304
    }

    /// Creates a public link, and returns the path of its URL.
    pub(super) async fn link_in_app(&self, path: &str) -> Option<String> {
        let request = self.request("POST", "/ocs/v2.php/apps/files_sharing/api/v1/shares");
        let answer = self.send(request, &format!("shareType=3&path={path}")).await.json();
        answer["ocs"]["data"]["token"].as_str().map(|hash| format!("/public/{hash}"))
    }
}
