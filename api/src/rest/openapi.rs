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
        rest::files::tree::stat_root,
        rest::files::tree::stat,
        rest::files::bulk::bulk,
        rest::files::tree::create,
        rest::files::tree::delete,
        rest::files::tree::restore,
        rest::files::batch::batch,
        rest::files::namespaces::list,
        rest::files::namespaces::update,
        rest::files::namespaces::tags,
        rest::files::namespaces::add_tag,
        rest::files::namespaces::remove_tags,
        rest::files::user_meta::update,
        rest::files::user_meta::search,
        rest::files::user_meta::bookmarks,
        rest::files::user_meta::get,
        rest::files::user_meta::set,
        rest::files::user_meta::delete,
        rest::files::versions::list,
        rest::files::versions::promote,
        rest::files::versions::describe,
        rest::files::versions::delete,
        rest::files::locks::list,
        rest::files::locks::delete,
        rest::files::changes::changes,
        rest::files::search::search_nodes,
        rest::files::thumbnail::thumbnail,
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
        rest::admin::versioning::list,
        rest::admin::versioning::get,
        rest::admin::versioning::put,
        rest::admin::versioning::delete,
        rest::admin::versioning::preview,
        rest::admin::datasources::list,
        rest::admin::datasources::get,
        rest::admin::datasources::change,
        rest::admin::status::status,
        rest::admin::acl::search_acl,
        rest::admin::acl::put_acl,
        rest::admin::acl::delete_acl,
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
        rest::files::listing::list,
        rest::files::listing::recent,
        rest::files::listing::usage,
        rest::page::exposure::get_exposure,
        rest::page::merge::check_merge,
        rest::page::merge::merge_version,
        rest::page::signed::sign,
        rest::page::signed::content,
        rest::page::selection::download,
        rest::page::text::read,
        rest::page::text::encode,
        rest::files::downloads::get_file,
        rest::files::uploads::put_whole,
        rest::files::deletion::delete_file,
        rest::files::nodes::list,
        rest::files::uploads::open,
        rest::files::uploads::status,
        rest::files::uploads::put_part,
        rest::files::uploads::commit,
        rest::files::uploads::abort,
        rest::admin::cluster::overview,
        rest::admin::cluster::act,
        rest::admin::cluster::back_up,
        rest::admin::cluster::replace_node,
        rest::admin::purge::purge,
        rest::admin::webhooks::list,
        rest::admin::webhooks::create,
        rest::admin::webhooks::remove,
        rest::admin::webhooks::test,
        rest::office::show,
        rest::office::enable,
        rest::office::disable,
        rest::office::test,
        rest::office::open,
        rest::office::create,
        rest::admin::scanning::settings,
        rest::admin::scanning::change,
        rest::admin::scanning::test,
        rest::admin::scanning::status,
        rest::admin::scanning::again,
        rest::admin::scanning::release,
        rest::admin::spreading::plan,
        rest::admin::spreading::move_home,
        rest::files::undo::start,
        rest::files::undo::show,
        rest::files::undo::authors,
        rest::admin::placement::placement,
        rest::admin::placement::placement_contents,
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
