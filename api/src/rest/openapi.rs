//! `/openapi.json`: the description of the REST API, generated from its handlers and messages.

use std::sync::LazyLock;

use axum::Router;
use axum::response::IntoResponse;
use axum::routing::get;
use bytes::Bytes;
use http::header::CONTENT_TYPE;
use serde_json::Value;
use utoipa::OpenApi;

use crate::app::App;
use crate::rest;

mod conventions;
mod examples;

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Skep",
        description = "The endpoints of the Pydio Cells v4 API that Skep serves, and its own \
            under /a/skep. 64-bit numbers are strings. Every error is a restError.",
        license(name = "Apache-2.0", identifier = "Apache-2.0")
    ),
    paths(
        rest::session::session,
        rest::frontend::state,
        rest::frontend::boot_configuration,
        rest::frontend::discovery,
        rest::tree::stat_root,
        rest::tree::stat,
        rest::bulk::bulk,
        rest::tree::create,
        rest::tree::delete,
        rest::tree::restore,
        rest::batch::batch,
        rest::namespaces::list,
        rest::namespaces::update,
        rest::namespaces::tags,
        rest::namespaces::add_tag,
        rest::namespaces::remove_tags,
        rest::user_meta::update,
        rest::user_meta::search,
        rest::user_meta::bookmarks,
        rest::user_meta::get,
        rest::user_meta::set,
        rest::user_meta::delete,
        rest::versions::list,
        rest::versions::promote,
        rest::versions::describe,
        rest::versions::delete,
        rest::locks::list,
        rest::locks::delete,
        rest::changes::changes,
        rest::search::search_nodes,
        rest::thumbnail::thumbnail,
        rest::jobs::start,
        rest::jobs::list,
        rest::jobs::control,
        rest::jobs::scheduler::delete_job,
        rest::jobs::details::show,
        rest::jobs::details::run_again,
        rest::tokens::create,
        rest::tokens::create_key_pair,
        rest::tokens::impersonate,
        rest::tokens::list,
        rest::tokens::delete,
        rest::tokens::delete_all,
        rest::people::accounts::get_user,
        rest::people::accounts::put_user,
        rest::people::accounts::put_user_roles,
        rest::people::search::search_users,
        rest::people::search::search_roles,
        rest::people::roles::get_role,
        rest::people::roles::put_role,
        rest::people::roles::delete_role,
        rest::people::roles::change_team,
        rest::people::contacts::list_contacts,
        rest::people::contacts::team_members,
        rest::people::contacts::relation,
        rest::people::summary::summary,
        rest::people::sync_layout::get_sync_layout,
        rest::people::sync_layout::put_sync_layout,
        rest::people::import::check_import,
        rest::activity::activity_stream,
        rest::activity::subscribe,
        rest::activity::subscriptions,
        rest::users::delete,
        rest::users::grant,
        rest::workspaces::list,
        rest::workspaces::user_state,
        rest::workspaces::put,
        rest::workspaces::delete,
        rest::policies::list,
        rest::policies::get,
        rest::policies::put,
        rest::policies::delete,
        rest::policies::preview,
        rest::datasources::list,
        rest::datasources::get,
        rest::datasources::change,
        rest::status::status,
        rest::acl::search_acl,
        rest::acl::put_acl,
        rest::acl::delete_acl,
        rest::rights::explain,
        rest::rights::who,
        rest::security::policies::list_policy_groups,
        rest::security::policies::put_policy_group,
        rest::security::policies::delete_policy_group,
        rest::security::policies::try_policy_group,
        rest::security::audit::search_audit,
        rest::security::audit::count_audit,
        rest::security::audit::export_audit,
        rest::security::audit::audit_settings,
        rest::security::audit::put_audit_settings,
        rest::security::audit::audit_archive,
        rest::security::audit::put_audit_archive,
        rest::security::chart::chart_audit,
        rest::page::start,
        rest::page::bins::list_bins,
        rest::page::buckets::list_buckets,
        rest::page::item_path::item_path,
        rest::page::organisation::get_organisation,
        rest::page::organisation::put_organisation,
        rest::page::listing::list,
        rest::page::listing::recent,
        rest::page::listing::usage,
        rest::page::exposure::get_exposure,
        rest::page::merge::check_merge,
        rest::page::merge::merge_version,
        rest::page::signed::sign,
        rest::page::signed::content,
        rest::page::selection::download,
        rest::page::text::read,
        rest::page::text::encode,
        rest::page::downloads::get_file,
        rest::page::uploads::put_whole,
        rest::page::deletion::delete_file,
        rest::page::nodes::list,
        rest::page::uploads::open,
        rest::page::uploads::status,
        rest::page::uploads::put_part,
        rest::page::uploads::commit,
        rest::page::uploads::abort,
        rest::cluster::overview,
        rest::cluster::act,
        rest::cluster::back_up,
        rest::cluster::replace_node,
        rest::purge::purge,
        rest::webhooks::list,
        rest::webhooks::create,
        rest::webhooks::remove,
        rest::webhooks::test,
        rest::office::show,
        rest::office::enable,
        rest::office::disable,
        rest::office::test,
        rest::office::open,
        rest::office::create,
        rest::scanning::settings,
        rest::scanning::change,
        rest::scanning::test,
        rest::scanning::status,
        rest::scanning::again,
        rest::scanning::release,
        rest::spreading::plan,
        rest::spreading::move_home,
        rest::undo::start,
        rest::undo::show,
        rest::undo::authors,
        rest::placement::placement,
        rest::placement::placement_contents,
    ),
    security(("bearer" = []), ("basic" = []))
)]
struct Api;

pub(crate) fn routes() -> Router<App> {
    Router::new().route("/openapi.json", get(openapi))
}

/// Serves the document. It is built once and shared, because anonymous clients may request it.
async fn openapi() -> impl IntoResponse {
    static DOCUMENT: LazyLock<Bytes> = LazyLock::new(|| {
        serde_json::to_vec(&document()).expect("the document is serializable").into()
    });
    ([(CONTENT_TYPE, "application/json")], DOCUMENT.clone())
}

/// Builds the document, and adds `/a/meta/bulk/get` as the older alias of `/a/tree/stats`.
pub(super) fn document() -> Value {
    let mut document = Api::openapi();
    document.merge(rest::sign_in::SignInApi::openapi());
    document.merge(rest::sharing::SharingApi::openapi());
    let mut document = serde_json::to_value(document).expect("the document is serializable");
    let mut alias = document["paths"]["/a/tree/stats"].clone();
    alias["post"]["operationId"] = "get_bulk_meta".into();
    document["paths"]["/a/meta/bulk/get"] = alias;
    conventions::apply(&mut document);
    document
}

#[cfg(test)]
mod tests {
    use super::document;

    #[test]
    fn every_call_and_the_error_are_described() {
        let document = document();
        for path in [
            "/a/tree/stat/{path}",
            "/a/tree/stats",
            "/a/meta/bulk/get",
            "/a/jobs/user/{JobName}",
            "/a/skep/status",
            "/a/frontend/session",
            "/a/changes",
        ] {
            assert!(document["paths"].get(path).is_some(), "{path} is not described");
        }
        let schemas = &document["components"]["schemas"];
        assert!(schemas["restError"]["properties"].get("Detail").is_some(), "{schemas}");
        assert!(
            schemas["treeNode"]["properties"].get("MTime").is_some(),
            "fields have their wire names"
        );
    }
}
