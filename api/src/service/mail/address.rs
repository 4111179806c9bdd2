//! Parses addresses into the form in which they are sent. An international domain is encoded as
//! ASCII, so that only a name before the `@` can need a server with SMTPUTF8.

use lettre::Address;
use lettre::address::AddressError;
use lettre::message::Mailbox;
use reqwest::Url;

pub(super) fn recipient(text: &str) -> Result<Address, AddressError> {
    with_ascii_domain(text.parse()?)
}

/// Parses an address that may have a display name.
pub(super) fn sender(text: &str) -> Result<Mailbox, AddressError> {
    let mailbox: Mailbox = text.parse()?;
    Ok(Mailbox::new(mailbox.name, with_ascii_domain(mailbox.email)?))
}

/// Encodes an international URL, without a final slash. Any other text stays as it is.
pub(super) fn ascii_url(text: &str) -> String {
    match Url::parse(text) {
        Ok(url) if !text.is_ascii() => url.as_str().trim_end_matches('/').to_owned(),
        _ => text.to_owned(),
    }
}

fn with_ascii_domain(address: Address) -> Result<Address, AddressError> {
    if address.domain().is_ascii() {
        return Ok(address);
    }
    // The parser of URLs applies IDNA. A domain that it reads as more than a host is refused.
    let url = Url::parse(&format!("http://{}", address.domain())).ok();
    let domain = url
        .as_ref()
        .and_then(|url| url.domain().filter(|domain| url.as_str() == format!("http://{domain}/")));
    Address::new(address.user(), domain.ok_or(AddressError::InvalidDomain)?)
}
