//! `POST /a/user` and `POST /a/role`: searches in the address book.
//!
//! Invariant: filters and totals see only what the caller would be shown, so a search cannot probe
//! for hidden people or fields.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use skep_metadata::state::people::{ROOT_GROUP, RoleHolder, parse_role, role_text};
use skep_metadata::state::resource_policy::{ObjectAction, Subjects, Visibility};
use skep_metadata::wire::meta::v1::UserRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use super::messages::{RoleMessage, UserMessage};
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, number};
use crate::limits;
use crate::request::account::run_blocking;
use crate::service::people::directory::NameSearch;
use crate::service::people::identity::record_id;
use crate::service::people::{Viewer, attributes, malformed};

/// The fields that both searches have.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PeopleSearchOptions {
    /// OR (the default) or AND, which combines the filters.
    operation: String,
    /// The number of results to skip.
    #[serde(deserialize_with = "number")]
    offset: i64,
    /// The maximum number of results, or 0 for as many as one answer holds.
    #[serde(deserialize_with = "number")]
    limit: i64,
    /// Returns only the total.
    count_only: bool,
    /// Lets an administrator search as another user.
    resource_policy_query: Option<ViewerQuery>,
}

/// The user whose address book is searched.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restResourcePolicyQuery)]
pub(crate) struct ViewerQuery {
    /// CONTEXT or ANY for the caller, or USER.
    #[serde(rename = "Type")]
    kind: String,
    /// The id or login, with USER.
    user_id: String,
}

/// A search for users and user groups.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restSearchUserRequest)]
pub(crate) struct SearchUserRequest {
    /// The filters.
    queries: Option<Vec<UserQuery>>,
    #[serde(flatten)]
    options: PeopleSearchOptions,
}

/// A filter, all of whose fields must match. A pattern may start or end with `*`.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = idmUserSingleQuery)]
pub(crate) struct UserQuery {
    /// The id.
    uuid: String,
    /// A pattern for the login, or for the name of a user group.
    login: String,
    /// Words of the name, login or address, in any order and regardless of case and accents.
    words: String,
    /// The user group that contains it.
    group_path: String,
    /// Includes the groups below `GroupPath`.
    recursive: bool,
    /// The path, including the login or name.
    full_path: String,
    /// USER or GROUP.
    node_type: String,
    /// The id of a role or team that the user has.
    has_role: String,
    /// The name of the user's profile.
    has_profile: String,
    /// The name of an attribute.
    attribute_name: String,
    /// A pattern for the attribute's value.
    attribute_value: String,
    /// Accepts any value of the attribute.
    attribute_any_value: bool,
    /// Inverts the filter.
    #[serde(rename = "not")]
    is_inverted: bool,
}

/// A page of user groups by path, followed by users by login.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUsersCollection)]
pub(crate) struct UsersCollection {
    /// The users.
    users: Vec<UserMessage>,
    /// The user groups.
    groups: Vec<UserMessage>,
    /// The number of results on all pages.
    total: usize,
}

/// A search for roles and teams.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restSearchRoleRequest)]
pub(crate) struct SearchRoleRequest {
    /// The filters.
    queries: Option<Vec<RoleQuery>>,
    #[serde(flatten)]
    options: PeopleSearchOptions,
}

/// A filter, all of whose fields must match.
#[derive(Default, Deserialize, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
#[schema(as = idmRoleSingleQuery)]
pub(crate) struct RoleQuery {
    /// The ids, of roles of any kind.
    uuid: Option<Vec<String>>,
    /// The name, which may start or end with `*`.
    label: String,
    /// Selects teams.
    is_team: bool,
    /// Selects the roles of users, which are otherwise found only by id.
    is_user_role: bool,
    /// Selects the roles of user groups, which are otherwise found only by id.
    is_group_role: bool,
    /// Selects roles that apply automatically.
    has_auto_apply: bool,
    /// Inverts the filter.
    #[serde(rename = "not")]
    is_inverted: bool,
}

/// A page of roles by name.
#[derive(Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restRolesCollection)]
pub(crate) struct RolesCollection {
    /// The roles and teams.
    roles: Vec<RoleMessage>,
    /// The number of results on all pages.
    total: usize,
}

/// Lists the users and user groups that the caller may see.
#[utoipa::path(
    post, path = "/a/user", tag = "users", request_body = SearchUserRequest,
    responses((status = 200, body = UsersCollection), (status = 400, body = RestError))
)]
pub(crate) async fn search_users(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let SearchUserRequest { queries, options } = request.small_json(limits::PEOPLE_SEARCH_BYTES)?;
    let queries = queries.unwrap_or_default();
    let Some(viewer) = options.viewer(&caller, queries.len())? else {
        return Ok(answer(UsersCollection::default()));
    };
    Ok(answer(run_blocking(move || find_users(&viewer, &queries, &options)).await?))
}

/// Lists the roles and teams that the caller may see.
#[utoipa::path(
    post, path = "/a/role", tag = "roles", request_body = SearchRoleRequest,
    responses((status = 200, body = RolesCollection), (status = 400, body = RestError))
)]
pub(crate) async fn search_roles(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let SearchRoleRequest { queries, options } = request.small_json(limits::PEOPLE_SEARCH_BYTES)?;
    let queries = queries.unwrap_or_default();
    let count = queries.iter().map(|query| query.ids().len().max(1)).sum();
    let Some(viewer) = options.viewer(&caller, count)? else {
        return Ok(answer(RolesCollection::default()));
    };
    Ok(answer(run_blocking(move || find_roles(&viewer, &queries, &options)).await?))
}

fn find_users(
    viewer: &Viewer,
    queries: &[UserQuery],
    options: &PeopleSearchOptions,
) -> Result<UsersCollection, Failure> {
    let mut found = Vec::new();
    let mut asked = Vec::new();
    for role in queries.iter().filter_map(|query| parse_role(&query.has_role)) {
        asked.extend(viewer.holder(role)?.map(|_visible| role));
    }
    let mut consider = |holder: RoleHolder| {
        match holder {
            RoleHolder::Group(group)
                if viewer.may(&Visibility::of_group(&group), ObjectAction::Read) =>
            {
                let shown = UserMessage::of_group(viewer, &group)?;
                if options.combine(queries, |query| query.matches(&shown, &[])) {
                    found.push((false, shown.full_path, record_id(&group.id)));
                }
            }
            RoleHolder::User(user)
                if viewer.may(&Visibility::of_user(&user), ObjectAction::Read) =>
            {
                let shown = UserMessage::brief(viewer, &user)?;
                let roles = held(viewer, &user, &asked)?;
                if options.combine(queries, |query| query.matches(&shown, &roles)) {
                    found.push((true, user.login, record_id(&user.id)));
                }
            }
            RoleHolder::Group(_) | RoleHolder::User(_) | RoleHolder::Role(_) => {}
        }
        Ok::<_, Failure>(())
    };
    if let Some(ids) = candidates(viewer, queries, options)? {
        for id in ids.into_iter().filter(|id| *id != ROOT_GROUP) {
            viewer.view.role_holder(id)?.map_or(Ok(()), &mut consider)?;
        }
    } else {
        viewer
            .view
            .user_groups()?
            .into_iter()
            .map(RoleHolder::Group)
            .try_for_each(&mut consider)?;
        viewer.view.each_user().try_for_each(|user| consider(RoleHolder::User(user?)))?;
    }
    let mut page = UsersCollection { total: found.len(), ..UsersCollection::default() };
    for (_, _, id) in options.page(found) {
        match viewer.view.role_holder(id)? {
            Some(RoleHolder::User(user)) => page.users.push(UserMessage::of_user(viewer, &user)?),
            Some(RoleHolder::Group(of)) => page.groups.push(UserMessage::of_group(viewer, &of)?),
            Some(RoleHolder::Role(_)) | None => {}
        }
    }
    Ok(page)
}

/// Returns ids that include all results of a search, or `None` if it must look at everybody.
fn candidates(
    viewer: &Viewer,
    queries: &[UserQuery],
    options: &PeopleSearchOptions,
) -> Result<Option<BTreeSet<RecordId>>, Failure> {
    let mut all: Option<BTreeSet<RecordId>> = None;
    for query in queries {
        match query.candidates(viewer)? {
            Some(ids) => all.get_or_insert_default().extend(ids),
            None if options.operation == "AND" => {}
            None => return Ok(None),
        }
    }
    Ok(all)
}

/// Returns the roles in `asked` that a user has.
fn held(viewer: &Viewer, user: &UserRecord, asked: &[RecordId]) -> Result<Vec<RecordId>, Failure> {
    if asked.is_empty() {
        return Ok(Vec::new());
    }
    let mut roles = Subjects::of(&viewer.view, user)?.roles;
    roles.retain(|role| asked.contains(role));
    Ok(roles)
}

fn find_roles(
    viewer: &Viewer,
    queries: &[RoleQuery],
    options: &PeopleSearchOptions,
) -> Result<RolesCollection, Failure> {
    let mut found = Vec::new();
    let mut consider = |holder: RoleHolder| {
        if viewer.sees(&holder) && options.combine(queries, |query| query.matches(&holder)) {
            found.push((holder.label().to_lowercase(), holder.id()));
        }
    };
    for role in viewer.view.each_role() {
        consider(RoleHolder::Role(role?));
    }
    let positive = || queries.iter().filter(|query| !query.is_inverted);
    if positive().any(|query| query.is_user_role) {
        for user in viewer.view.each_user() {
            consider(RoleHolder::User(user?));
        }
    }
    if positive().any(|query| query.is_group_role) {
        let groups = viewer.view.user_groups()?.into_iter();
        let groups = groups.chain(viewer.view.user_group(ROOT_GROUP)?);
        groups.map(RoleHolder::Group).for_each(&mut consider);
    }
    for id in positive().flat_map(RoleQuery::ids).filter_map(|id| parse_role(id)) {
        viewer.view.role_holder(id)?.into_iter().for_each(&mut consider);
    }
    found.sort();
    found.dedup();
    let mut page = RolesCollection { total: found.len(), roles: Vec::new() };
    for (_, id) in options.page(found) {
        page.roles.extend(viewer.holder(id)?.map(|holder| RoleMessage::of(viewer, &holder)));
    }
    Ok(page)
}

impl PeopleSearchOptions {
    /// Checks the options. Returns the viewer, or `None` for a link visitor, who sees nobody.
    fn viewer(&self, caller: &Caller, filters: usize) -> Result<Option<Viewer>, Failure> {
        if filters > limits::PEOPLE_FILTERS {
            return Err(malformed(format!("Queries: send at most {}", limits::PEOPLE_FILTERS)));
        }
        if !matches!(self.operation.as_str(), "" | "OR" | "AND") || self.offset < 0 {
            return Err(malformed("Operation must be OR or AND, and Offset must not be negative"));
        }
        if caller.identity().link {
            return Ok(None);
        }
        let viewer = Viewer::calling(caller)?;
        let query = self.resource_policy_query.as_ref();
        let Some(query) = query.filter(|query| !matches!(query.kind.as_str(), "" | "CONTEXT"))
        else {
            return Ok(Some(viewer));
        };
        let _is_admin = caller.administer()?;
        match query.kind.as_str() {
            "ANY" => Ok(Some(viewer)),
            "USER" => {
                let user = record_id(&viewer.user_named(&query.user_id)?.id);
                Viewer::of(caller.view(), user).map(Some)
            }
            _ => Err(malformed("ResourcePolicyQuery: the Type must be CONTEXT, ANY or USER")),
        }
    }

    fn combine<Q>(&self, queries: &[Q], matches: impl Fn(&Q) -> bool) -> bool {
        if queries.is_empty() || self.operation == "AND" {
            return queries.iter().all(matches);
        }
        queries.iter().any(matches)
    }

    fn page<T: Ord>(&self, mut found: Vec<T>) -> impl Iterator<Item = T> {
        let limit = match usize::try_from(self.limit) {
            _ if self.count_only => 0,
            Ok(limit @ 1..=limits::PEOPLE_LISTED) => limit,
            _ => limits::PEOPLE_LISTED,
        };
        found.sort();
        found.into_iter().skip(usize::try_from(self.offset).unwrap_or(usize::MAX)).take(limit)
    }
}

impl UserQuery {
    /// Returns ids that include all matches, if the filter has an id or a whole name.
    fn candidates(&self, viewer: &Viewer) -> Result<Option<Vec<RecordId>>, Failure> {
        if self.is_inverted {
            return Ok(None);
        }
        if !self.uuid.is_empty() {
            return Ok(Some(Vec::from_iter(parse_role(&self.uuid))));
        }
        let login = Some(self.login.as_str()).filter(|it| !it.is_empty() && !it.contains('*'));
        let Some(name) = login.or_else(|| names(&self.full_path).last()) else { return Ok(None) };
        Ok(viewer.view.holders_named(name)?)
    }

    fn matches(&self, shown: &UserMessage, roles: &[RecordId]) -> bool {
        let (kind, name) =
            if shown.is_group { ("GROUP", &shown.group_label) } else { ("USER", &shown.login) };
        let attribute = shown.attributes.get(&self.attribute_name).filter(|text| !text.is_empty());
        // Ordinary users are not told which of their colleagues are administrators.
        let profile = shown.attributes.get(attributes::PROFILE).map_or("standard", String::as_str);
        let depth = if self.recursive { names(&self.group_path).count() } else { usize::MAX };
        let path = || names(&shown.group_path);
        let known_by = [attributes::DISPLAY_NAME, attributes::EMAIL];
        let known_by = known_by.into_iter().filter_map(|key| shown.attributes.get(key));
        let has_words =
            self.words.is_empty() || NameSearch::new(&self.words).is_in(known_by.chain([name]));
        let tests = [
            (&self.words, has_words),
            (&self.uuid, self.uuid == shown.uuid),
            (&self.login, is_like(&self.login, name)),
            (&self.group_path, path().take(depth).eq(names(&self.group_path))),
            (&self.full_path, path().chain([name.as_str()]).eq(names(&self.full_path))),
            (&self.node_type, self.node_type == kind || self.node_type == "UNKNOWN"),
            (&self.has_role, parse_role(&self.has_role).is_some_and(|id| roles.contains(&id))),
            (&self.has_profile, !shown.is_group && self.has_profile == profile),
            (
                &self.attribute_name,
                attribute.is_some_and(|value| {
                    self.attribute_any_value || is_like(&self.attribute_value, value)
                }),
            ),
        ];
        tests.iter().all(|(sent, holds)| sent.is_empty() || *holds) != self.is_inverted
    }
}

impl RoleQuery {
    fn ids(&self) -> &[String] {
        self.uuid.as_deref().unwrap_or_default()
    }

    fn matches(&self, holder: &RoleHolder) -> bool {
        let applies = matches!(holder, RoleHolder::Role(role) if !role.auto_applies.is_empty());
        let tests = [
            (!self.ids().is_empty(), self.ids().contains(&role_text(holder.id()))),
            (!self.label.is_empty(), is_like(&self.label, holder.label())),
            (self.is_team, holder.is_team()),
            (self.is_user_role, matches!(holder, RoleHolder::User(_))),
            (self.is_group_role, matches!(holder, RoleHolder::Group(_))),
            (self.has_auto_apply, applies),
        ];
        tests.iter().all(|(is_asked, holds)| !is_asked || *holds) != self.is_inverted
    }
}

fn names(path: &str) -> impl Iterator<Item = &str> {
    path.split('/').filter(|name| !name.is_empty())
}

/// Matches a text against a pattern that may start or end with `*`, ignoring case.
pub(crate) fn is_like(pattern: &str, text: &str) -> bool {
    let (word, text) = (pattern.trim_matches('*').to_lowercase(), text.to_lowercase());
    match (pattern.starts_with('*'), pattern.ends_with('*')) {
        (true, true) => text.contains(&word),
        (true, false) => text.ends_with(&word),
        (false, true) => text.starts_with(&word),
        (false, false) => text == word,
    }
}
