//! Checks the organisation's links, such as its imprint.
//!
//! Invariant: a link can neither run a script in a page, nor add a line to a mail.

use skep_metadata::state::limits::{ORGANISATION_LINKS_MAX, ORGANISATION_URL_BYTES_MAX};
use skep_metadata::wire::meta::v1::OrganisationLink;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::limits::NAME_BYTES;

pub(super) fn check(links: &[OrganisationLink]) -> Result<(), Failure> {
    let refuse = |why: String| Err(Failure::new(ErrorCode::BadRequest, why).at("Links"));
    if links.len() > ORGANISATION_LINKS_MAX {
        return refuse(format!("there can be at most {ORGANISATION_LINKS_MAX} links"));
    }
    for OrganisationLink { label, url } in links {
        if !(1..=NAME_BYTES).contains(&label.len()) || label.contains(char::is_control) {
            return refuse(format!("a label is one line of 1 to {NAME_BYTES} bytes"));
        }
        if url.len() > ORGANISATION_URL_BYTES_MAX {
            return refuse(format!("an address has at most {ORGANISATION_URL_BYTES_MAX} bytes"));
        }
        if !is_address(url) {
            return refuse(format!(
                "the address of {label} must start with https://, http:// or mailto: and have no \
                 spaces"
            ));
        }
    }
    Ok(())
}

fn is_address(url: &str) -> bool {
    let (scheme, rest) = url.split_once(':').unwrap_or_default();
    let has_target = match scheme.to_ascii_lowercase().as_str() {
        "https" | "http" => {
            rest.strip_prefix("//").is_some_and(|host| host.starts_with(is_host_start))
        }
        "mailto" => rest.split_once('@').is_some_and(|it| !it.0.is_empty() && !it.1.is_empty()),
        _ => false,
    };
    has_target && !url.contains(|letter: char| letter.is_whitespace() || letter.is_control())
}

fn is_host_start(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '['
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::is_address;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn only_three_schemes_pass(url in " ?(https?|MAILTO|javascript|data):(//)?[a@\n]{0,4}") {
            let starts = ["https://a", "http://a", "MAILTO:"];
            let is_safe = starts.iter().any(|start| url.starts_with(start));
            prop_assert!(!is_address(&url) || (is_safe && !url.contains('\n')));
        }
    }
}
