//! The actions as types, so that a use case's signature says which proof it needs.

use skep_metadata::state::rights;

/// A kind of action, as a type.
pub trait Action: Send + Sync + 'static {
    /// The runtime value of this action.
    const ACTION: rights::Action;
}

/// Defines an action's type.
macro_rules! action {
    ($(#[$meta:meta])* $name:ident) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug)]
        pub struct $name;

        impl Action for $name {
            const ACTION: rights::Action = rights::Action::$name;
        }
    };
}

action!(
    /// See names, sizes, times and versions.
    ReadTree
);
action!(
    /// Create, rename, move and delete entries.
    WriteTree
);
action!(
    /// Download or copy the bytes of files.
    ReadContent
);
action!(
    /// See thumbnails of files.
    PreviewContent
);
action!(
    /// View the bytes of files on the page of a link.
    ViewContent
);
action!(
    /// Write the bytes of files.
    WriteContent
);
action!(
    /// Administer the cluster: users, workspaces and status.
    Administer
);
action!(
    /// See an account.
    ReadAccount
);
action!(
    /// Change an account's tokens and password.
    ChangeAccount
);
action!(
    /// See a job.
    ReadJob
);
action!(
    /// Stop a job.
    ChangeJob
);
action!(
    /// Read the notes in a namespace.
    ReadNamespace
);
action!(
    /// Write notes in a namespace.
    WriteNamespace
);

/// An action that allows reading the bytes of files.
pub trait ContentAction: Action {}

impl ContentAction for ReadContent {}
impl ContentAction for PreviewContent {}
impl ContentAction for ViewContent {}
