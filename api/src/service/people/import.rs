//! Reads a list of people, and checks each row as if it were saved. It changes nothing.
//!
//! Invariant: unless the client accepts that, no row gives an existing account another address,
//! whose holder could reset its password. Saving a row that has a problem changes no account.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::state::people::{group_of, is_internal, label_of};
use skep_ports::error_code::Failure;
use skep_ports::secret::Secret;
use unicode_normalization::UnicodeNormalization;

use super::attributes::{DISPLAY_NAME, EMAIL};
use super::identity::record_id;
use super::names::{folded, folded_new};
use super::users::{self, UserForm};
use super::{Viewer, malformed};
use crate::app::Caller;
use crate::service::paths::name::check_name;

pub(crate) mod sheet;
mod table;

use table::{CsvRow, PeopleTable, PersonColumn};

/// The nesting of user groups that the state machine accepts.
const GROUP_DEPTH_MAX: usize = 16;

/// The changes that a list asks for.
#[derive(Debug)]
pub(crate) struct PeopleImport {
    /// The line that names the columns, from 1. Those above it are ignored.
    pub(crate) header_line: usize,
    pub(crate) skipped_columns: Vec<String>,
    pub(crate) people: Vec<ImportedPerson>,
    /// The paths of the groups that the list needs and that do not exist. Parents sort first.
    pub(crate) missing_groups: BTreeSet<String>,
}

/// The consequences that are no problem for a row, because the client has accepted them.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AcceptedChanges {
    /// The client will create the missing groups before it saves the rows.
    pub(crate) missing_groups: bool,
    /// Existing accounts may get other addresses.
    pub(crate) new_addresses: bool,
}

/// The present values of the account that a row names.
#[derive(Debug)]
pub(crate) struct ExistingAccount {
    pub(crate) name: String,
    pub(crate) email: String,
    pub(crate) group_path: String,
    /// True if the row replaces the address, or sets the first one.
    pub(crate) gets_address: bool,
}

/// One row of a list.
#[derive(Debug)]
pub(crate) struct ImportedPerson {
    pub(crate) line: usize,
    pub(crate) form: UserForm,
    pub(crate) existing: Option<ExistingAccount>,
    /// The reason why the row cannot be imported.
    pub(crate) problem: Option<Failure>,
}

/// Checks all rows of a CSV text.
pub(crate) fn check(
    caller: &Caller,
    text: &str,
    accepted: AcceptedChanges,
) -> Result<PeopleImport, Failure> {
    let _is_admin = caller.administer()?;
    let viewer = Viewer::calling(caller)?;
    let table = PeopleTable::parse(text).map_err(|error| malformed(error.to_string()))?;
    let mut people: Vec<ImportedPerson> = Vec::new();
    let mut missing_groups = BTreeSet::new();
    let mut spellings = group_spellings(&viewer)?;
    for row in &table.rows {
        let mut form = form_of(&table, row);
        if let Some(path) = &mut form.group_path
            && viewer.view.user_group_at(path)?.is_none()
        {
            let names: Vec<_> =
                path.split('/').map(str::trim).filter(|name| !name.is_empty()).collect();
            *path = format!("/{}", names.join("/"));
        }
        let twin = people.iter().find(|other| other.form.login == form.login);
        let twin = twin.map(|twin| format!("line {} has the same username", twin.line));
        let mut existing = None;
        let problem = match ambiguity(&table, row, &form).or(twin) {
            Some(why) => Some(malformed(why)),
            None => groups_to_create(&viewer, &form, &mut spellings)
                .and_then(|missing| {
                    let is_promised = accepted.missing_groups && !missing.is_empty();
                    missing_groups.extend(missing);
                    let promised = form.group_path.take_if(|_| is_promised);
                    let outcome = fit_to_account(&viewer, &mut form, accepted, &mut existing);
                    form.group_path = form.group_path.take().or(promised);
                    outcome
                })
                .err(),
        };
        form.create_only |= problem.is_some();
        people.push(ImportedPerson { line: row.line, form, existing, problem });
    }
    let (header_line, skipped_columns) = (table.header.line, table.skipped_columns());
    Ok(PeopleImport { header_line, skipped_columns, people, missing_groups })
}

/// Returns the paths of all groups, by their folded form.
fn group_spellings(viewer: &Viewer) -> Result<BTreeMap<Vec<String>, String>, Failure> {
    let mut spellings = BTreeMap::new();
    for group in viewer.view.user_groups()? {
        let path = viewer.view.group_path(record_id(&group.id))?;
        spellings.insert(folded_path(&path), path);
    }
    Ok(spellings)
}

fn folded_path(path: &str) -> Vec<String> {
    path.split('/').map(folded).collect()
}

/// Returns the groups that are missing on the way to a person's group, and notes their spellings.
fn groups_to_create(
    viewer: &Viewer,
    form: &UserForm,
    spellings: &mut BTreeMap<Vec<String>, String>,
) -> Result<Vec<String>, Failure> {
    let mut missing = Vec::new();
    let mut path = String::new();
    let names = form.group_path.as_deref().unwrap_or_default().split('/');
    for (depth, name) in (1..).zip(names.filter(|name| !name.is_empty())) {
        if depth > GROUP_DEPTH_MAX {
            return Err(malformed(format!("user groups nest at most {GROUP_DEPTH_MAX} deep")));
        }
        path.extend(["/", name]);
        if viewer.view.user_group_at(&path)?.is_none() {
            check_name(name)?;
            folded_new(name)?;
            // A group gives rights, so the similar one is not chosen on a guess.
            let known = spellings.entry(folded_path(&path)).or_insert_with(|| path.clone());
            if *known != path {
                return Err(malformed(format!(
                    "the group {path} is also spelled {known}; use one spelling"
                )));
            }
            missing.push(path.clone());
        }
    }
    Ok(missing)
}

fn form_of(table: &PeopleTable, row: &CsvRow) -> UserForm {
    let given = |text: String| Some(text).filter(|text| !text.is_empty());
    let cell = |column| {
        let visible = table.cell(row, column).replace(['\0', '\u{200b}', '\u{feff}'], "");
        visible.split_whitespace().collect::<Vec<_>>().join(" ").nfc().collect::<String>()
    };
    let (first, name) = (cell(PersonColumn::FirstName), cell(PersonColumn::Name));
    let name = match cell(PersonColumn::LastName) {
        last if name.is_empty() => format!("{first} {last}"),
        // Beside a first name, a column "Name" often holds only the family name.
        last if last.is_empty()
            && !name.split([' ', ',']).any(|word| first.split(' ').next() == Some(word)) =>
        {
            format!("{first} {name}")
        }
        // Beside a family name, it often holds only the first name.
        last if first.is_empty() && !contains_words(&name, &last) => format!("{name} {last}"),
        _ => name,
    };
    let mut attributes = BTreeMap::from([
        (DISPLAY_NAME.to_owned(), name.trim().to_owned()),
        (EMAIL.to_owned(), cell(PersonColumn::Email)),
    ]);
    attributes.retain(|_, value| !value.is_empty());
    let group = given(cell(PersonColumn::Group));
    UserForm {
        login: cell(PersonColumn::Login).to_lowercase().nfc().collect(),
        id: None,
        group_path: group.map(|path| format!("/{}", path.trim_matches('/'))),
        attributes,
        password: given(table.cell(row, PersonColumn::Password).to_owned()).map(Secret::new),
        old_password: None,
        confirm_email: None,
        roles: None,
        policies: None,
        create_only: true,
    }
}

fn contains_words(name: &str, part: &str) -> bool {
    let padded = |text: &str| format!(" {} ", text.to_lowercase().replace(',', " "));
    padded(name).contains(&padded(part))
}

/// Names a sign that the row does not mean what it would be taken for.
fn ambiguity(table: &PeopleTable, row: &CsvRow, form: &UserForm) -> Option<String> {
    if let Some(error) = table.formula_error(row) {
        return Some(format!("a cell shows the error {error}; correct its formula"));
    }
    let login = table.cell(row, PersonColumn::Login);
    let is_alone = row.cells.iter().filter(|cell| !cell.is_empty()).count() == 1;
    let why = if row.width() > table.header.width() {
        "this row has more cells than there are columns; put quotation marks around a cell that \
         contains the separator"
    } else if is_misread(row, form) {
        "this row has unreadable characters; choose another encoding, or save as CSV UTF-8"
    } else if form.login.is_empty() {
        "this row has no username"
    } else if !form.login.starts_with(|first: char| first.is_alphanumeric() || first == '_')
        || login == table.cell(&table.header, PersonColumn::Login)
        || (is_alone && form.login.contains([' ', ',', ';', '|']))
    {
        "this row looks like a note, or has another separator; remove or correct it"
    } else if table.cell(row, PersonColumn::Password).contains(['\n', '\0']) {
        "the password contains a line break or NUL"
    } else {
        let email = form.attributes.get(EMAIL)?;
        let is_wrong = email.parse::<lettre::Address>().is_err();
        return is_wrong.then(|| format!("{email} is not an email address"));
    };
    Some(why.to_owned())
}

/// Recognises lost characters, and the accents of MS-DOS, which are read as quotation marks.
fn is_misread(row: &CsvRow, form: &UserForm) -> bool {
    let is_lost = |sign: char| matches!(sign, char::REPLACEMENT_CHARACTER | '\u{80}'..='\u{9f}');
    let name: Vec<char> =
        form.attributes.get(DISPLAY_NAME).into_iter().flat_map(|name| name.chars()).collect();
    let has_stray_mark = name.windows(2).any(|pair| {
        (pair[0].is_alphabetic() && "‚„".contains(pair[1]))
            || (pair[0] == '”' && pair[1].is_lowercase())
    });
    has_stray_mark || row.cells.as_slice().contains(is_lost)
}

/// Turns the form into a change if the account exists, notes that account, and checks the form.
fn fit_to_account(
    viewer: &Viewer,
    form: &mut UserForm,
    accepted: AcceptedChanges,
    existing: &mut Option<ExistingAccount>,
) -> Result<(), Failure> {
    if let Some(stored) = viewer.view.user_by_login(&form.login)? {
        // Anybody can create an external user under the login of a future colleague.
        if !is_internal(&stored) {
            return Err(malformed("this username belongs to an external contact"));
        }
        (form.create_only, form.password) = (false, None);
        let address = form.attributes.get(EMAIL);
        let gets_address = address.is_some_and(|it| !it.eq_ignore_ascii_case(&stored.email));
        *existing = Some(ExistingAccount {
            name: stored.display_name.clone(),
            email: stored.email.clone(),
            group_path: viewer.view.group_path(group_of(&stored))?,
            gets_address,
        });
        if gets_address && !accepted.new_addresses {
            return Err(malformed(format!(
                "this is the account of {}, and whoever has the new address could open it",
                label_of(&stored)
            )));
        }
    }
    users::check(viewer, form)
}
