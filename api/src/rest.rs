//! The REST API: the Cells v4 endpoints under `/a`, and Skep's own under `/a/skep`.

use http::Uri;

use self::admin::{
    acl, cluster, datasources, placement, purge, scanning, spreading, status, versioning, webhooks,
};
use self::files::{
    batch, bulk, changes, locks, namespaces, search, thumbnail, tree, undo, user_meta,
};
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::route_table::{RouteTable, delete, get, post, put};

pub(crate) mod activity;
pub(crate) mod admin;
pub(crate) mod cells_fields;
mod compressed;
pub(crate) mod files;
pub(crate) mod frontend;
pub(crate) mod jobs;
mod known_fields;
pub(crate) mod messages;
pub(crate) mod office;
pub mod openapi;
pub(crate) mod page;
pub(crate) mod people;
pub(crate) mod rights;
pub(crate) mod security;
pub(crate) mod session;
pub(crate) mod sharing;
pub(crate) mod sign_in;
pub(crate) mod tokens;
pub(crate) mod users;
pub(crate) mod workspaces;
pub(crate) mod ws;

use crate::exchange::wire::RestFailure;

pub(crate) fn routes() -> RouteTable {
    RouteTable::new()
        .route("/frontend/session", post(session::session))
        .route("/frontend/state", get(frontend::state))
        .route("/frontend/bootconf", get(frontend::boot_configuration))
        .route("/config/discovery", get(frontend::discovery))
        .route("/config/versioning", get(versioning::list))
        .route(
            "/config/versioning/{uuid}",
            get(versioning::get).post(versioning::put).delete(versioning::delete),
        )
        .route("/config/versioning/{uuid}/preview", post(versioning::preview))
        .route("/config/datasource", get(datasources::list))
        .route("/config/datasource/{name}", get(datasources::get).post(datasources::change))
        .route("/graph/state/{segment}", get(workspaces::user_state))
        .route("/workspace", post(workspaces::list))
        .route("/workspace/{slug}", put(workspaces::put).delete(workspaces::delete))
        .route("/tree/stat", get(tree::stat_root))
        .route("/tree/stat/", get(tree::stat_root))
        .route("/tree/stat/{*path}", get(tree::stat))
        .route("/tree/stats", post(bulk::bulk))
        .route("/meta/bulk/get", post(bulk::bulk))
        .route("/meta/get/{*path}", post(user_meta::get))
        .route("/meta/set/{*path}", post(user_meta::set))
        .route("/meta/delete/{*path}", post(user_meta::delete))
        .route("/user-meta/namespace", get(namespaces::list).put(namespaces::update))
        .route("/user-meta/update", put(user_meta::update))
        .route("/user-meta/search", post(user_meta::search))
        .route("/user-meta/bookmarks", post(user_meta::bookmarks))
        .route("/user-meta/tags/{namespace}", get(namespaces::tags).post(namespaces::add_tag))
        .route("/user-meta/tags/{namespace}/{tags}", delete(namespaces::remove_tags))
        .route("/tree/create", post(tree::create))
        .route("/tree/delete", post(tree::delete))
        .route("/tree/batch", post(batch::batch))
        .route("/tree/restore", post(tree::restore))
        .merge(feature_routes())
        .route("/search/nodes", post(search::search_nodes))
        .route("/skep/thumbnail/{*path}", get(thumbnail::thumbnail))
        .route("/changes", get(changes::changes))
        .route("/jobs/user", post(jobs::list).put(jobs::control))
        .route("/jobs/user/{name}", put(jobs::start).post(jobs::start))
        .route("/scheduler/jobs/{id}", delete(jobs::scheduler::delete_job))
        .route("/skep/jobs/{id}", get(jobs::details::show))
        .route("/skep/jobs/{id}/again", post(jobs::details::run_again))
        .route("/auth/token/personal", post(tokens::create))
        .route("/auth/token/s3", post(tokens::create_key_pair))
        .route("/auth/token/impersonate", post(tokens::impersonate))
        .route("/auth/tokens", post(tokens::list).delete(tokens::delete_all))
        .route("/auth/tokens/{id}", delete(tokens::delete))
        .merge(people::routes())
        .merge(activity::routes())
        .route("/skep/cluster", get(cluster::overview))
        .route("/skep/cluster/placement/{pool}", get(placement::placement))
        .route("/skep/cluster/placement/{pool}/{group}", get(placement::placement_contents))
        .route("/skep/cluster/actions", post(cluster::act))
        .route("/skep/cluster/back-up", post(cluster::back_up))
        .route("/skep/cluster/replace-node", post(cluster::replace_node))
        .route("/skep/purge", post(purge::purge))
        .merge(page::routes())
        .merge(security::routes())
        .merge(sign_in::routes())
        .route("/acl", post(acl::search_acl).put(acl::put_acl))
        .route("/acl/bulk/delete", post(acl::delete_acl))
        .route("/skep/rights", post(rights::explain))
        .route("/skep/rights/who", post(rights::who))
        .merge(sharing::routes())
        .route("/skep/status", get(status::status))
        .route("/skep/grant", put(users::grant))
        .route("/skep/locks/{*path}", get(locks::list).delete(locks::delete))
}

/// Returns the routes of the features in the layer above the service.
fn feature_routes() -> RouteTable {
    RouteTable::new()
        .merge(office::routes())
        .merge(scanning::routes())
        .merge(spreading::routes())
        .merge(undo::routes())
        .merge(webhooks::routes())
}

/// Responds with 404 to a path that matches no route.
pub(crate) async fn unknown(uri: Uri) -> RestFailure {
    Failure::new(
        ErrorCode::NotFound,
        format!("{}: this server has no such call; see /openapi.json", uri.path()),
    )
    .into()
}

/// Responds with 405 to a method that the route does not support.
pub(crate) async fn wrong_method(method: http::Method, uri: Uri) -> RestFailure {
    Failure::new(
        ErrorCode::MethodNotAllowed,
        format!("{}: the method {method} is not allowed; see /openapi.json", uri.path()),
    )
    .into()
}
