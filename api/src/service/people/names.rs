//! The one rule by which two names of user groups or roles count as the same. Such *twins* look
//! alike, so a denial for one would seem to bind the members of the other.
//!
//! Invariant: only a new name is checked, so stored twins stay and can be edited.

use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use unicode_normalization::UnicodeNormalization;

use super::identity::record_id;
use super::malformed;

/// Returns a text that is equal for names that differ only in case, in the kind and number of their
/// spaces, in their Unicode form, or in characters that are not shown.
pub(crate) fn folded(name: &str) -> String {
    let shown = name.nfkd().filter(|sign| !is_invisible(*sign));
    // The way through the upper case joins ß with ss, and the two forms of sigma.
    let upper = shown.flat_map(char::to_lowercase).flat_map(char::to_uppercase);
    let lower: String = upper.flat_map(char::to_lowercase).nfkd().collect();
    // The lower case of the Turkish İ keeps its dot as a mark.
    lower.replace("i\u{307}", "i").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Refuses a new name of the user group `own` that is the twin of another one in `parent`.
pub(super) fn check_group(
    view: &SystemView,
    name: &str,
    GroupPlace { parent, own }: GroupPlace,
) -> Result<(), Failure> {
    let wanted = folded_new(name)?;
    let mut others = view.groups_in(parent)?.into_iter().filter(|it| record_id(&it.id) != own);
    let Some(twin) = others.find(|it| folded(&it.name) == wanted) else { return Ok(()) };
    let why = format!(
        "there is already a group named {}, and case and spaces do not tell names apart; use it, \
         or choose another name",
        twin.name
    );
    Err(Failure::new(ErrorCode::AlreadyExists, why))
}

/// The ids of a user group and of the one above it.
#[derive(Clone, Copy)]
pub(super) struct GroupPlace {
    pub(super) parent: RecordId,
    pub(super) own: RecordId,
}

/// Refuses a new name of the role `own` that is the twin of another role's. Teams do not count,
/// because their names are their owners' business.
pub(crate) fn check_role(view: &SystemView, name: &str, own: RecordId) -> Result<(), Failure> {
    let wanted = folded_new(name)?;
    for role in view.each_role() {
        let role = role?;
        if !role.is_team && record_id(&role.id) != own && folded(&role.label) == wanted {
            return Err(taken_role(&role.label));
        }
    }
    Ok(())
}

/// Returns the refusal of a twin of the role with this name.
pub(crate) fn taken_role(name: &str) -> Failure {
    let why = format!(
        "there is already a role named {name}, and case and spaces do not tell names apart; use \
         it, or choose another name"
    );
    Failure::new(ErrorCode::AlreadyExists, why)
}

/// Folds a new name, and refuses one that would look like none.
pub(super) fn folded_new(name: &str) -> Result<String, Failure> {
    let blank = || malformed("this name shows nothing; choose one with letters or digits");
    Some(folded(name)).filter(|name| !name.is_empty()).ok_or_else(blank)
}

/// Source: `Default_Ignorable_Code_Point` in Unicode's `DerivedCoreProperties.txt`.
fn is_invisible(sign: char) -> bool {
    matches!(sign,
        '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}'..='\u{1160}' | '\u{17b4}'..='\u{17b5}'
        | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}'
        | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}' | '\u{ffa0}'
        | '\u{fff0}'..='\u{fff8}' | '\u{1bca0}'..='\u{1bca3}' | '\u{1d173}'..='\u{1d17a}'
        | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{ProptestConfig, proptest};
    use proptest::test_runner::RngSeed;
    use unicode_normalization::UnicodeNormalization;

    use super::folded;

    #[test]
    fn only_names_that_look_alike_are_twins() {
        for (left, right, are_twins) in [
            ("Sales North", " sales \u{a0}NORTH\u{3000}", true),
            ("Sales North", "Sales\u{202f}North", true),
            ("Sales", "Sa\u{ad}les\u{200b}\u{feff}", true),
            ("Sales", "Ｓａｌｅｓ", true),
            ("Büro", "BU\u{308}RO", true),
            ("Straße", "STRASSE", true),
            ("STRAẞE", "strasse", true),
            ("ΟΔΟΣ", "οδος", true),
            ("İzmir", "izmir", true),
            ("Office", "O\u{fb03}ce", true),
            ("Büro", "Buro", false),
            ("Class 1 1", "Class 11", false),
            ("R&D", "R-D", false),
        ] {
            assert_eq!(folded(left) == folded(right), are_twins, "{left} {right}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn no_case_form_or_space_makes_another_name(name in "[a-cA-CiIİıßẞäÉσςΣǅяЯ한山 ]{0,8}") {
            let spaced = format!("\u{a0}{} ", name.replace(' ', "\u{2003} "));
            for other in [name.to_uppercase(), name.to_lowercase(), name.nfd().collect(), spaced] {
                assert_eq!(folded(&other), folded(&name), "{other}");
            }
        }
    }
}
