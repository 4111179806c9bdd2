//! The places of files, and the names that users have for them.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::steps::User;

/// The folder of the cell, in Ana's home.
pub(super) const CELL_FOLDER: &str = "team";
pub(super) const BIN: &str = "recycle_bin";
/// The start of the names that a security policy can close.
pub(super) const BANNED_NAME: &str = "pay";
/// The start of the name of a home inside that of its heir.
pub(super) const INHERITED: &str = "Files of ";

/// The root of a workspace. No two areas overlap: a home excludes those that it has inherited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Area {
    Common,
    Bucket,
    Home(User),
}

impl Area {
    pub(super) fn all() -> impl Iterator<Item = Self> {
        [Self::Common, Self::Bucket].into_iter().chain(User::ALL.map(Self::Home))
    }

    /// Returns the slug under which the administrator sees the area.
    pub(super) fn slug(self) -> String {
        match self {
            Self::Common => "common-files".to_owned(),
            Self::Bucket => "photos".to_owned(),
            Self::Home(user) => format!("home-{}", user.login()),
        }
    }

    /// Returns the workspace through which a user can be given the whole area.
    pub(super) fn view_of(self, user: User) -> Option<View> {
        match self {
            Self::Common => Some(View::Common),
            Self::Bucket => Some(View::Bucket),
            Self::Home(owner) => (owner == user).then_some(View::Home),
        }
    }
}

/// A file or folder, the same for all users. It is displayed as the administrator's path.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Place {
    pub(super) area: Area,
    pub(super) names: Vec<String>,
}

impl Place {
    pub(super) fn new(area: Area, path: &str) -> Self {
        Self { area, names: path.split_terminator('/').map(str::to_owned).collect() }
    }

    pub(super) fn parse(path: &str) -> Self {
        let (slug, below) = path.split_once('/').expect(path);
        Self::new(Area::all().find(|area| area.slug() == slug).expect(path), below)
    }

    pub(super) fn name(&self) -> &str {
        self.names.last().map_or("", String::as_str)
    }

    pub(super) fn parent(&self) -> Self {
        let mut parent = self.clone();
        parent.names.pop();
        parent
    }

    pub(super) fn sibling(&self, name: &str) -> Self {
        let mut sibling = self.parent();
        sibling.names.push(name.to_owned());
        sibling
    }

    /// Returns true for `other` itself, and for everything below it.
    pub(super) fn is_within(&self, other: &Self) -> bool {
        self.area == other.area && self.names.starts_with(&other.names)
    }

    pub(super) fn is_in_bin(&self) -> bool {
        self.names.iter().any(|name| name == BIN)
    }

    /// Returns where this place is after a move of `from`, which contains it.
    pub(super) fn moved(&self, from: &Self, to: &Self) -> Self {
        Self { area: to.area, names: [&to.names[..], &self.names[from.names.len()..]].concat() }
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.area.slug())?;
        self.names.iter().try_for_each(|name| write!(f, "/{name}"))
    }
}

impl fmt::Debug for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A folder in which users work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum View {
    Common,
    Bucket,
    Home,
    Cell,
    /// A folder in the user's home. For Ana it is the one that the cell shares.
    CellFolder,
    /// The home of this user, as the heir sees it.
    Inherited(User),
}

impl View {
    pub(super) const WORKSPACES: [Self; 4] = [Self::Common, Self::Bucket, Self::Home, Self::Cell];

    pub(super) fn root(self, user: User) -> Place {
        match self {
            Self::Common => Place::new(Area::Common, ""),
            Self::Bucket => Place::new(Area::Bucket, ""),
            Self::Home => Place::new(Area::Home(user), ""),
            Self::Cell => Place::new(Area::Home(User::Ana), CELL_FOLDER),
            Self::CellFolder => Place::new(Area::Home(user), CELL_FOLDER),
            Self::Inherited(leaver) => Place::new(Area::Home(leaver), ""),
        }
    }
}

/// Six names of files, and their two folders. None looks like a backup or a temporary file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Name {
    Offer,
    Scan,
    HrOffer,
    HrPay,
    SentOffer,
    SentPay,
    Hr,
    Sent,
}

impl Name {
    pub(super) const FILES: [Self; 6] =
        [Self::Offer, Self::Scan, Self::HrOffer, Self::HrPay, Self::SentOffer, Self::SentPay];

    pub(super) fn path(self) -> &'static str {
        match self {
            Self::Offer => "offer.txt",
            Self::Scan => "scan.txt",
            Self::HrOffer => "hr/offer.txt",
            Self::HrPay => "hr/pay.txt",
            Self::SentOffer => "sent/offer.txt",
            Self::SentPay => "sent/pay.txt",
            Self::Hr => "hr",
            Self::Sent => "sent",
        }
    }

    pub(super) fn is_file(self) -> bool {
        Self::FILES.contains(&self)
    }

    /// Returns the folder of a file, or the name itself if it is at the top.
    pub(super) fn top(self) -> Self {
        match self {
            Self::HrOffer | Self::HrPay => Self::Hr,
            Self::SentOffer | Self::SentPay => Self::Sent,
            Self::Offer | Self::Scan | Self::Hr | Self::Sent => self,
        }
    }
}

/// A place as a user names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Spot {
    pub(super) view: View,
    pub(super) name: Name,
}

impl Spot {
    pub(super) fn place(self, user: User) -> Place {
        let mut place = self.view.root(user);
        place.names.extend(self.name.path().split('/').map(str::to_owned));
        place
    }
}
