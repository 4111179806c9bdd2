//! `skep workspace`: manages workspaces (named views of folders) and their permissions.

use clap::{Args, Subcommand, ValueEnum};
use serde_json::json;
use skep_cluster::admin_wire::{
    ChangeWorkspaceRequest, CreateWorkspaceRequest, DeleteWorkspaceRequest, GrantRequest,
    ListWorkspacesRequest, Workspace,
};

use crate::cli::client::TargetNode;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::people::group;
use crate::cli::rest::RestTarget;
use crate::cli::table::Listing;
use crate::cli::{amount, output};

const AFTER_HELP: &str = "\
Examples:
  skep workspace list
  skep workspace create plans
  skep workspace create archive --datasource archive --folder /
  skep workspace set plans --quota 50GiB --skip-recycle true
  skep workspace grant plans --user alice --permission rw
  skep workspace grant plans --group /staff --permission r";

/// Lists, creates, changes or deletes workspaces, and grants access to them.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct WorkspaceArguments {
    #[command(subcommand)]
    command: WorkspaceCommand,
}

/// A user's access to a workspace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Permission {
    /// No access.
    None,
    /// Read-only access.
    R,
    /// Read and write access.
    Rw,
}

impl Permission {
    fn text(self) -> String {
        match self {
            Permission::None => "none",
            Permission::R => "r",
            Permission::Rw => "rw",
        }
        .to_owned()
    }
}

#[derive(Debug, Subcommand)]
enum WorkspaceCommand {
    /// Lists all workspaces and their permissions.
    List(Listing),
    /// Creates a workspace that exposes a folder of a datasource.
    Create {
        #[command(flatten)]
        target: TargetNode,
        /// Name of the workspace as it appears in paths.
        slug: String,
        /// Display name; defaults to the slug.
        #[arg(long, default_value = "")]
        label: String,
        /// Description of the workspace.
        #[arg(long, default_value = "")]
        description: String,
        /// Datasource that stores the workspace's files.
        #[arg(long, default_value = "pydiods1", value_name = "NAME")]
        datasource: String,
        /// Folder of the datasource to expose, created if missing; `/` exposes the whole
        /// datasource. Defaults to a new folder named after the workspace.
        #[arg(long, default_value = "", value_name = "PATH")]
        folder: String,
        /// Allows the workspace to share files with another one; anyone with access to either
        /// workspace can open those files.
        #[arg(long)]
        allow_overlap: bool,
        /// Gives every user a personal folder in the workspace.
        #[arg(long)]
        folder_per_user: bool,
        /// Permission that every user has without a grant.
        #[arg(long, value_enum, default_value_t = Permission::None, value_name = "PERMISSION")]
        everybody: Permission,
    },
    /// Changes a workspace; omitted settings keep their values.
    Set(WorkspaceSetArguments),
    /// Deletes a workspace, and ends its grants, cells and links; its files stay in the datasource.
    Delete {
        #[command(flatten)]
        target: TargetNode,
        /// Slug of the workspace.
        slug: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Grants or revokes the access of a user or a user group to a workspace.
    Grant(GrantArguments),
}

#[derive(Debug, Args)]
struct GrantArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Slug of the workspace.
    slug: String,
    /// The user's login or id. An external user needs the id.
    #[arg(long, value_name = "LOGIN", required_unless_present = "group")]
    user: Option<String>,
    /// The path of a user group instead, such as /staff/sales.
    #[arg(long, value_name = "PATH", value_parser = group::normalized, conflicts_with = "user")]
    group: Option<String>,
    /// The new permission. It overrides --everybody and that of the groups above.
    #[arg(long, value_enum, value_name = "PERMISSION")]
    permission: Permission,
}

fn grant(
    GrantArguments { target, slug, user, group, permission }: &GrantArguments,
) -> Result<(), CliError> {
    let name = user.clone().or_else(|| group.clone()).unwrap_or_default();
    if group.is_some() {
        let rest = RestTarget::of(target.clone());
        let role = group::id_of(&rest, &name)?;
        let workspace = named(target, slug)?.id;
        // In this order, an interrupted change never gives more than was asked for.
        let (writes, reads) = (*permission == Permission::Rw, *permission != Permission::None);
        for (right, is_given) in [("write", writes), ("read", reads)] {
            let action = json!({"Name": right, "Value": u8::from(is_given).to_string()});
            rest.call(
                "PUT /a/acl",
                &json!({"RoleID": role, "WorkspaceID": workspace, "Action": action}),
            )?;
        }
    } else {
        let request = GrantRequest {
            login: name.clone(),
            workspace: slug.clone(),
            permission: permission.text(),
        };
        target
            .with_admin(async |admin| admin.ask(async |calls| calls.grant(request).await).await)?;
    }
    output::line(format!("the permission of {name} on {slug} is now {}", permission.text()));
    Ok(())
}

/// The arguments of `skep workspace set`.
#[derive(Debug, Args)]
struct WorkspaceSetArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Slug of the workspace.
    slug: String,
    /// Display name.
    #[arg(long, value_name = "TEXT")]
    label: Option<String>,
    /// Description of the workspace.
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// Maximum size of current versions, or `none` for no limit. In a workspace with a folder per
    /// user, it applies to each folder.
    #[arg(long, value_name = "SIZE", value_parser = amount::size)]
    quota: Option<u64>,
    /// Maximum number of files and folders, or `none` for no limit.
    #[arg(long, value_name = "COUNT", value_parser = amount::count)]
    quota_entries: Option<u64>,
    /// Deletes files permanently instead of moving them to a recycle bin.
    #[arg(long, value_name = "BOOL")]
    skip_recycle: Option<bool>,
    /// Permission that every user has without a grant.
    #[arg(long, value_enum, value_name = "PERMISSION")]
    everybody: Option<Permission>,
}

fn change(set: &WorkspaceSetArguments) -> Result<(), CliError> {
    let request = ChangeWorkspaceRequest {
        slug: set.slug.clone(),
        label: set.label.clone(),
        description: set.description.clone(),
        default_permission: set.everybody.map(Permission::text),
        quota_bytes: set.quota,
        quota_entries: set.quota_entries,
        skip_recycle: set.skip_recycle,
    };
    set.target.with_admin(async |admin| {
        admin.ask(async |calls| calls.change_workspace(request).await).await
    })?;
    output::line(format!("updated workspace {}", set.slug));
    Ok(())
}

pub(crate) fn run(arguments: &WorkspaceArguments) -> Result<(), CliError> {
    match &arguments.command {
        WorkspaceCommand::List(listing) => listing.print(all(&listing.target)?, list),
        WorkspaceCommand::Create {
            target,
            slug,
            label,
            description,
            datasource,
            folder,
            allow_overlap,
            folder_per_user,
            everybody,
        } => {
            let request = CreateWorkspaceRequest {
                slug: slug.clone(),
                label: label.clone(),
                description: description.clone(),
                datasource: datasource.clone(),
                folder: folder.clone(),
                may_overlap: *allow_overlap,
                folder_per_user: *folder_per_user,
                default_permission: everybody.text(),
            };
            let reply = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.create_workspace(request).await).await
            })?;
            output::line(format!("created workspace {slug} with id {}", reply.id));
        }
        WorkspaceCommand::Set(set) => change(set)?,
        WorkspaceCommand::Delete { target, slug, consent } => {
            let report = RestTarget::of(target.clone());
            consent.ask(&report, || loss(target, slug), || delete(target, slug))?;
        }
        WorkspaceCommand::Grant(arguments) => grant(arguments)?,
    }
    Ok(())
}

fn all(target: &TargetNode) -> Result<Vec<Workspace>, CliError> {
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.list_workspaces(ListWorkspacesRequest {}).await).await
    })?;
    Ok(reply.workspaces)
}

fn named(target: &TargetNode, slug: &str) -> Result<Workspace, CliError> {
    let found = all(target)?.into_iter().find(|workspace| workspace.slug == slug);
    found.ok_or_else(|| CliError::not_found(format!("there is no workspace {slug}")))
}

/// Describes what the deletion of a workspace would end.
fn loss(target: &TargetNode, slug: &str) -> Result<String, CliError> {
    named(target, slug)?;
    RestTarget::of(target.clone()).check_deletion(&format!("/a/workspace/{slug}"))?;
    Ok(format!(
        "deleting workspace {slug} would end its grants, and every cell and public link that was \
         made from it, even if it is created again; its files would stay in the datasource"
    ))
}

fn delete(target: &TargetNode, slug: &str) -> Result<(), CliError> {
    let request = DeleteWorkspaceRequest { slug: slug.to_owned() };
    target.with_admin(async |admin| {
        admin.ask(async |calls| calls.delete_workspace(request).await).await
    })?;
    output::line(format!("deleted workspace {slug}; its files are still in the datasource"));
    Ok(())
}

fn list(workspaces: Vec<Workspace>) {
    let header = [
        "slug",
        "label",
        "datasources",
        "everybody",
        "grants",
        "quota",
        "entries",
        "deleted",
        "id",
    ];
    output::table(&header, workspaces.into_iter().map(row).collect(), "no workspace");
}

fn row(workspace: Workspace) -> Vec<String> {
    let grants: Vec<String> = workspace
        .grants
        .iter()
        .map(|grant| format!("{}:{}", grant.login, grant.permission))
        .collect();
    let per_user = if workspace.folder_per_user { " (a folder per user)" } else { "" };
    let datasources = format!("{}{per_user}", workspace.datasources.join(", "));
    let limit = |number: u64, shown: String| if number == 0 { "none".to_owned() } else { shown };
    let quota = limit(workspace.quota_bytes, output::bytes(workspace.quota_bytes));
    let entries = limit(workspace.quota_entries, workspace.quota_entries.to_string());
    let deleted = if workspace.skip_recycle { "permanently" } else { "to recycle bin" }.to_owned();
    let grants = grants.join(" ");
    let everybody = workspace.default_permission;
    vec![
        workspace.slug,
        workspace.label,
        datasources,
        everybody,
        grants,
        quota,
        entries,
        deleted,
        workspace.id,
    ]
}
