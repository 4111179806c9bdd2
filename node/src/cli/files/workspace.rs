//! `skep workspace`: manages workspaces (named views of folders) and their permissions.

use clap::{Args, Subcommand, ValueEnum};
use skep_cluster::admin_wire::{
    ChangeWorkspaceRequest, CreateWorkspaceRequest, DeleteWorkspaceRequest, GrantRequest,
    ListWorkspacesRequest, Workspace,
};

use crate::cli::client::TargetNode;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::rest::RestTarget;
use crate::cli::{amount, output};

const AFTER_HELP: &str = "\
Examples:
  skep workspace list --config /etc/skep/skep.toml
  skep workspace create plans --config /etc/skep/skep.toml
  skep workspace create archive --config /etc/skep/skep.toml --datasource archive --folder /
  skep workspace set plans --quota 50GiB --skip-recycle true --config /etc/skep/skep.toml
  skep workspace grant plans --user alice --permission rw --config /etc/skep/skep.toml
  skep workspace grant plans --user alice --permission none --config /etc/skep/skep.toml";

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
    List {
        #[command(flatten)]
        target: TargetNode,
    },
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
    /// Grants or revokes a user's access to a workspace.
    Grant {
        #[command(flatten)]
        target: TargetNode,
        /// Slug of the workspace.
        slug: String,
        /// The user's login or id. An external user needs the id.
        #[arg(long, value_name = "LOGIN")]
        user: String,
        /// The user's new permission. It overrides --everybody and the user's groups.
        #[arg(long, value_enum, value_name = "PERMISSION")]
        permission: Permission,
    },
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
        WorkspaceCommand::List { target } => list(target)?,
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
        WorkspaceCommand::Grant { target, slug, user, permission } => {
            let request = GrantRequest {
                login: user.clone(),
                workspace: slug.clone(),
                permission: permission.text(),
            };
            target.with_admin(async |admin| {
                admin.ask(async |calls| calls.grant(request).await).await
            })?;
            output::line(format!(
                "the permission of {user} on {slug} is now {}",
                permission.text()
            ));
        }
    }
    Ok(())
}

fn all(target: &TargetNode) -> Result<Vec<Workspace>, CliError> {
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.list_workspaces(ListWorkspacesRequest {}).await).await
    })?;
    Ok(reply.workspaces)
}

/// Describes what the deletion of a workspace would end.
fn loss(target: &TargetNode, slug: &str) -> Result<String, CliError> {
    if !all(target)?.iter().any(|workspace| workspace.slug == slug) {
        return Err(CliError::not_found(format!("there is no workspace {slug}")));
    }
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

fn list(target: &TargetNode) -> Result<(), CliError> {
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
    output::table(&header, all(target)?.into_iter().map(row).collect(), "no workspace");
    Ok(())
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
