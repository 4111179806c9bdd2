//! The step in which a home moves to another part. The oracle is told nothing, so the tree and its
//! readers must stay as they are.

use serde_json::json;

use super::{Played, Player};
use crate::across_protocols::checks::Property;
use crate::across_protocols::places::Area;
use crate::across_protocols::protocols::Protocol;
use crate::across_protocols::steps::User;

impl Player<'_> {
    pub(super) async fn move_home(&mut self, user: User) -> Played {
        let world = self.world;
        self.check_past().await?;
        // Within the hour, a restricted entry that has left its path would keep the home.
        world.node.skip_seconds(3_601).await;
        let shares = self.observe_shares().await;
        let old_part = world.node.home_group(&world.id(user));
        let asked = json!({"Datasource": "personal", "Login": user.login(), "Again": true});
        let plan = world.administer("POST", "/a/skep/spread/plan", asked).await;
        let mut request = json!({"Login": user.login(), "To": plan["Moves"][0]["To"]});
        world.unwatch_home(user).await;
        while request["Job"] != "" {
            let mut state = world.administer("POST", "/a/skep/spread/move", request.clone()).await;
            request["Job"] = state["Job"].take();
        }
        world.watch_home(user, user).await;
        assert_ne!(world.node.home_group(&world.id(user)), old_part, "the home has stayed");

        for (place, version, content) in self.versions_in(Area::Home(user)) {
            let got = world.admin(Protocol::Dav).read(&place.to_string(), &version).await;
            Property::Inheritance
                .require(got == [content], || format!("{content:?} at {place} reads as {got:?}"))?;
        }
        self.check_same_shares(&shares).await?;
        self.history_start = self.snapshots.len();
        Ok(true)
    }
}
