//! Tells a refusal of one mail from a refusal of Skep, which an administrator can fix.

/// The enhanced status codes that blame the recipient or the message. Source: RFC 3463, RFC 7505.
const ABOUT_THE_MAIL: [&str; 11] = [
    "5.1.1", "5.1.2", "5.1.3", "5.1.4", "5.1.6", "5.1.10", "5.2.1", "5.2.2", "5.2.3", "5.3.4",
    "5.6.7",
];
/// The words with which a server that has no such codes blames its client.
const ABOUT_SKEP: [&str; 8] =
    ["relay", "auth", "sender", "helo", "ehlo", "denied", "blocked", "rcpthosts"];

/// Returns true if no change of the settings or of the server's rules would get the mail through.
pub(super) fn is_final(code: &str, text: &str) -> bool {
    let text = text.to_lowercase();
    let mut numbers = text.split(|letter: char| letter != '.' && !letter.is_ascii_digit());
    let enhanced = numbers.find(|it| it.starts_with("5.") && it.matches('.').count() == 2);
    code.starts_with("55")
        && match enhanced {
            Some(enhanced) => ABOUT_THE_MAIL.contains(&enhanced),
            None => !ABOUT_SKEP.iter().any(|word| text.contains(*word)),
        }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_refusal_of_the_mail_itself_is_final() {
        for (answer, expected) in [
            ("550 no such mailbox", true),
            ("550 5.1.1 unknown in the relay's table", true),
            ("552 5.3.4 too large", true),
            ("554 5.7.1 not from your address", false),
            ("553 5.1.8 unknown domain", false),
            ("550 Relay not permitted for 5.1.1.9", false),
            ("535 wrong password", false),
            ("451 later", false),
        ] {
            assert_eq!(super::is_final(&answer[..3], answer), expected, "{answer}");
        }
    }
}
