//! The list of all REST calls. A handler's `#[utoipa::path]` gives its method and its path, both to
//! the router and to `/openapi.json`.

use axum::routing::MethodFilter;
use utoipa::openapi::HttpMethod;
use utoipa::{OpenApi, Path};

use crate::exchange::route_table::{RouteTable, get, on, post};

/// The ends of the paths whose last parameter may contain slashes, which OpenAPI cannot express.
const WILDCARDS: [&str; 3] = ["/{path}", "/{NodePath}", "/a/user/{Login}"];

macro_rules! calls {
    ($($module:path => $($handler:ident)+;)+) => {
        /// Returns the routes of the calls below `prefix`, without that prefix.
        fn declared(prefix: &str) -> RouteTable {
            let mut table = RouteTable::new();
            $({
                use $module as module;
                $({
                    type Call = pastey::paste!(module::[<__path_ $handler>]);
                    if let Some(route) = route(&Call::path(), prefix) {
                        table = table.route(&route, on(filter(&Call::methods()), module::$handler));
                    }
                })+
            })+
            table
        }

        /// Adds all calls and their messages to a document.
        pub(super) fn describe(document: &mut utoipa::openapi::OpenApi) {
            $({
                use $module as module;
                #[derive(OpenApi)]
                #[openapi(paths($(module::$handler),+))]
                struct Calls;
                document.merge(Calls::openapi());
            })+
        }
    };
}

calls! {
    super::activity => activity_stream subscribe subscriptions;
    super::admin::acl => search_acl put_acl delete_acl;
    super::admin::cluster => overview act replace_node back_up;
    super::admin::datasources => list get change;
    super::admin::placement => placement placement_contents;
    super::admin::purge => purge;
    super::admin::scanning => settings change test status again release;
    super::admin::spreading => plan move_home;
    super::admin::status => status;
    super::admin::versioning => list get put delete preview;
    super::admin::webhooks => list create remove test;
    super::files::batch => batch;
    super::files::bulk => bulk;
    super::files::changes => changes;
    super::files::deletion => delete_file;
    super::files::downloads => get_file;
    super::files::listing => list recent usage;
    super::files::indexed_text => show;
    super::files::locks => list delete;
    super::files::namespaces => list update tags add_tag remove_tags;
    super::files::nodes => list;
    super::files::search => search_nodes;
    super::files::thumbnail => thumbnail;
    super::files::tree => stat_root stat create delete restore;
    super::files::undo => start show authors;
    super::files::uploads => put_whole open status put_part commit abort;
    super::files::user_meta => update search bookmarks get set delete;
    super::files::versions => list promote describe delete;
    super::frontend => discovery boot_configuration state;
    super::jobs => start list control;
    super::jobs::details => show run_again;
    super::jobs::scheduler => delete_job;
    super::office => show enable disable test open create;
    super::page => start;
    super::page::bins => list_bins;
    super::page::buckets => list_buckets;
    super::page::exposure => get_exposure;
    super::page::item_path => item_path;
    super::page::merge => check_merge merge_version;
    super::page::organisation => get_organisation put_organisation;
    super::page::restore => preview_restore follow_item;
    super::page::selection => download;
    super::page::signed => sign content;
    super::page::text => read encode;
    super::people::accounts => get_user put_user put_user_roles;
    super::people::contacts => list_contacts team_members relation;
    super::people::import => check_import;
    super::people::roles => get_role put_role delete_role change_team;
    super::people::search => search_users search_roles;
    super::people::summary => summary;
    super::people::sync_layout => get_sync_layout put_sync_layout;
    super::rights => explain who;
    super::security::audit => search_audit count_audit export_audit audit_settings
        put_audit_settings audit_archive put_audit_archive;
    super::security::chart => chart_audit;
    super::security::policies => list_policy_groups put_policy_group delete_policy_group
        try_policy_group;
    super::session => session;
    super::sharing::archive => get_archive;
    super::sharing::cells => put_cell get_cell delete_cell change_cell_members leave_cell try_cell;
    super::sharing::hand_over => hand_over preview_hand_over;
    super::sharing::links => put_link get_link delete_link link_qr_code;
    super::sharing::ownerless_homes => list_ownerless_homes;
    super::sharing::report => report_shares export_shares;
    super::sharing::resources => list_shares put_share_policies;
    super::sharing::resuming => resume_share;
    super::sharing::rules => get_sharing_rules put_sharing_rules;
    super::sign_in::connectors => list save remove try_out synchronize link unlink;
    super::sign_in::factors => list draw add remove rules put_rules;
    super::sign_in::mail => settings put_settings send_test send;
    super::sign_in::passwords => request_reset reset invite send_reset;
    super::sign_in::sessions => list end end_others document_token revoke;
    super::tokens => create create_key_pair impersonate list delete delete_all;
    super::users => delete grant;
    super::workspaces => list user_state put delete;
}

/// Returns the routes below `/a`, with the other spellings that Cells' clients use.
pub(crate) fn below_a() -> RouteTable {
    declared("/a")
        .route("/tree/stat", get(super::files::tree::stat_root))
        .route("/meta/bulk/get", post(super::files::bulk::bulk))
        .route("/jobs/user/{JobName}", post(super::jobs::start))
}

/// Returns the routes below `/n`.
pub(crate) fn below_n() -> RouteTable {
    declared("/n")
}

/// Translates a described path into the router's form, if it lies below `prefix`.
fn route(path: &str, prefix: &str) -> Option<String> {
    let mut route = path.strip_prefix(prefix)?.to_owned();
    if WILDCARDS.iter().any(|end| path.ends_with(end)) {
        route.insert(route.rfind('{')? + 1, '*');
    }
    Some(route)
}

fn filter(methods: &[HttpMethod]) -> MethodFilter {
    match methods {
        [HttpMethod::Get] => MethodFilter::GET,
        [HttpMethod::Put] => MethodFilter::PUT,
        [HttpMethod::Post] => MethodFilter::POST,
        [HttpMethod::Patch] => MethodFilter::PATCH,
        [HttpMethod::Delete] => MethodFilter::DELETE,
        _ => panic!("a REST call has one of five methods"),
    }
}

#[cfg(test)]
mod tests {
    use super::route;

    #[test]
    fn only_paths_and_logins_with_their_groups_take_slashes() {
        assert_eq!(
            route("/a/skep/uploads/{id}/{path}", "/a").unwrap(),
            "/skep/uploads/{id}/{*path}"
        );
        assert_eq!(route("/a/user/{Login}", "/a").unwrap(), "/user/{*Login}");
        assert_eq!(route("/a/user/roles/{Login}", "/a").unwrap(), "/user/roles/{Login}");
        assert_eq!(route("/n/node/{Uuid}/versions", "/a"), None);
    }
}
