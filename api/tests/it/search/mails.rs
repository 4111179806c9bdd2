//! Tests that mails and pages yield what their readers see, also when they are damaged.

use proptest::prelude::{Strategy, any};
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::json;
use skep_convert::Conversion;
use skep_convert::text::CUT_MARK;
use tempfile::TempDir;

use super::{find, while_indexing};
use crate::harness::Node;

const MAIL: &str = "\
From: =?iso-8859-1?Q?J=FCrgen?= <jay@example.org>
To: Team: Ana <ana@example.org>;
Subject: =?utf-8?B?R3LDvMOfZQ==?=
X-Mailer: unshown
Content-Type: multipart/mixed; boundary=b

--b
Content-Type: text/plain; charset=iso-8859-1
Content-Transfer-Encoding: quoted-printable

Die =DCberwei=
sung ist da
--b
Content-Type: application/pdf; name*=utf-8''Ank%C3%BCndigung.pdf
Content-Transfer-Encoding: base64

dW5zaG93bg==
--b
Content-Type: message/rfc822

Subject: Forwarded

inner words
--b
Content-Type: text/html; charset=utf-8
Content-Transfer-Encoding: base64

PHA+SG9uaWcmc2h5O2dsYXM8L3A+
--b--
";

const PAGE: &str = "<!DOCTYPE html><title>Bees</title><style>unshown {}</style>
<script src=a.js /><script>unshown()</script><!-- unshown -->
<section>Gesch&auml;fts<b>f&uuml;hrer</b></section><section class=unshown>R&amp;D &lt;3</section>
<table><caption>Hives</caption><tr><td>one<td>two<tfoot><tr><td>sum</table>
<dl><div><dt>term<dd>meaning</div></dl><a href=unshown>Home</a><a>About</a>
<img alt=Queen src=unshown><input value=Send><input type=hidden value=unshown>";

fn text(conversion: Conversion, file: impl AsRef<[u8]>) -> String {
    let text = String::from_utf8(conversion.run(file.as_ref().to_vec())).expect("a text is UTF-8");
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn a_page_yields_its_visible_text_in_any_encoding() {
    let shown = "Bees Geschäftsführer R&D <3 Hives one two sum term meaning Home About Queen Send";
    assert_eq!(text(Conversion::HtmlText, PAGE), shown);
    let pages: [(&[u8], &str); 5] = [
        (b"<meta charset='koi8-r'>\xcd\xa3\xc4", "мёд"),
        (b"<META content=\"text/html; charset=ISO-8859-2\">mi\xf3d \xb3", "miód ł"),
        (b"<?xml version='1.0' encoding='iso-8859-7'?><p>\xec\xdd\xeb\xe9", "μέλι"),
        ("<meta charset=latin1>süß".as_bytes(), "süß"),
        (b"\xff\xfe<\0p\0>\0\xe4\0", "ä"),
    ];
    for (page, shown) in pages {
        assert_eq!(text(Conversion::HtmlText, page), shown);
    }
}

#[test]
fn only_shown_elements_yield_text() {
    for (page, shown) in [
        ("a<script>if (b<c) d('</p><p>unshown')</script>e", "a e"),
        ("a<script><!--<script></script>unshown--></SCRIPT >e", "a e"),
        ("<svg><style>unshown</style><title>a</title><text>b", "a b"),
        ("a<noframes><p>unshown</noframes><iframe><p>unshown</iframe>e", "a e"),
        ("<template><template>unshown</template><img alt=unshown></template>e", "e"),
        ("<textarea><b>&lt;</textarea><xmp><b>&lt;</xmp>", "<b>< <b>&lt;"),
        ("<noscript><p>a</noscript><title/><p>b</p alt=unshown>", "a b"),
        ("&#228;&#xE4;&auml&notit; &nbsp;a\0b <img ALT='&euro;' alt=unshown>", "äää¬it; ab €"),
        ("a<input value=unshown TYPE=Password><style>unshown", "a"),
    ] {
        assert_eq!(text(Conversion::HtmlText, page), shown, "{page}");
    }
}

/// A parser that builds a tree, or that compares attributes, needs minutes for these.
#[test]
fn unclosed_and_nested_elements_are_read_to_the_end() {
    let attributes: String = (0..100_000).map(|number| format!(" a{number}")).collect();
    for middle in ["<div>".repeat(100_000), "<b><p></i>".repeat(30_000), format!("<p{attributes}>")]
    {
        let page = format!("<h1>first</h1>{middle}last");
        assert_eq!(text(Conversion::HtmlText, page), "first last");
    }
}

#[test]
fn a_mail_yields_its_people_texts_and_the_names_of_its_attachments() {
    let shown = "Jürgen jay@example.org Team Ana ana@example.org Grüße Die Überweisung ist da \
                 Ankündigung.pdf Honig\u{ad}glas Forwarded inner words";
    assert_eq!(text(Conversion::MailText, MAIL), shown);
    assert_eq!(text(Conversion::MailText, MAIL.replace('\n', "\r\n")), shown);
    let counted = format!("{}  \n{MAIL}<plist>unshown</plist>", MAIL.len());
    for mail in [format!("\r\n{MAIL}"), MAIL.replace('\n', "\r"), counted] {
        assert_eq!(text(Conversion::MailText, mail), shown);
    }
    let labelled = "Content-Type: text/plain; charset=utf-16\n\nsüß";
    for (mail, shown) in [(MAIL, shown), (labelled, "süß")] {
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            let wide: Vec<u8> = format!("\u{feff}{mail}").encode_utf16().flat_map(order).collect();
            assert_eq!(text(Conversion::MailText, wide), shown);
        }
    }
    let mailbox = format!("From a\n{MAIL}\nFrom b\nSubject: Second\n\n>From here\n");
    assert_eq!(text(Conversion::MailboxText, mailbox), format!("{shown} Second From here"));
}

#[test]
fn an_attachment_of_no_particular_type_is_read_by_its_name() {
    let inner = "Subject: =?utf-8?B?R3LDvMOfZQ==?=\n\nhoney";
    for (name, body, shown) in [
        ("a.TXT", "honey", "a.TXT honey"),
        ("a.eml", inner, "a.eml Grüße honey"),
        ("a.bin", "honey", "a.bin"),
    ] {
        let mail = format!(
            "Content-Type: multipart/mixed; boundary=b\n\n--b\n\
             Content-Type: application/octet-stream; name={name}\n\n{body}\n--b--\n"
        );
        assert_eq!(text(Conversion::MailText, mail), shown);
    }
}

#[test]
fn a_faulty_mail_yields_what_can_be_read() {
    let cut = &MAIL[..MAIL.find("8L3A+").unwrap()];
    let mails: [(&[u8], &str); 5] = [
        (cut.as_bytes(), "Honig\u{ad}glas"),
        (b"Subject: a\n\nSch\xf6ne Gr\xfc\xdfe aus M\xfcnchen", "Schöne Grüße aus München"),
        (b"Content-Transfer-Encoding: quoted-printable\n\nx==y s=C3=BC=\n=C3=9F", "süß"),
        (b"Content-Transfer-Encoding: base64\n\naG9uZXkg\n-- the list!", "honey"),
        (b"Dear Ana: no headers\n\nat all", "Dear Ana: no headers at all"),
    ];
    for (mail, part) in mails {
        let text = text(Conversion::MailText, mail);
        assert!(text.contains(part), "{part} in {text}");
    }
}

#[test]
fn damage_never_crashes_a_reader_or_loses_the_text_before_it() {
    let config = Config { cases: 200, failure_persistence: None, ..Config::default() };
    let random = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    let edits = proptest::collection::vec((any::<Index>(), any::<u8>()), 0..12);
    let damage = (edits, any::<Index>()).no_shrink();
    let outcome = TestRunner::new_with_rng(config, random).run(&damage, |(edits, end)| {
        for (conversion, file, intact, word) in [
            (Conversion::MailText, MAIL, "X-Mailer", "Grüße"),
            (Conversion::HtmlText, PAGE, "<style>", "Bees"),
        ] {
            let (start, rest) = file.split_at(file.find(intact).unwrap());
            let mut rest = rest.as_bytes().to_vec();
            for (place, byte) in &edits {
                *place.get_mut(&mut rest) = *byte;
            }
            rest.truncate(end.index(rest.len()));
            let text = text(conversion, [start.as_bytes(), &rest].concat());
            assert!(text.contains(word) && !text.ends_with(CUT_MARK), "{text}");
        }
        Ok(())
    });
    outcome.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn mails_and_pages_are_found_by_their_text_and_damaged_ones_by_their_names() {
    let (node, folder) = (Node::start().await, TempDir::new().unwrap());
    let admin = node.token().await;
    node.write("common-files/a.EML", MAIL).await;
    node.write("common-files/a.html", PAGE).await;
    let encoded = "Subject: =?utf-8?Q?Bienen?= =?utf-8?Q?stock?=\n\nhello\n";
    node.write("common-files/mbox", &format!("From a\n{encoded}")).await;
    node.write("common-files/b.emlx", &format!("{}\n{encoded}", encoded.len())).await;
    for name in ["broken.eml", "broken.html"] {
        node.dav("PUT", &format!("/dav/common-files/{name}"), &[], vec![0_u8; 100]).await;
    }
    let words = async |words: &str| find(&node, &admin, json!({"FreeString": words})).await;
    while_indexing(&node, folder.path(), async {
        assert_eq!(words("Überweisung Honigglas").await, ["common-files/a.EML"]);
        assert_eq!(words("Geschäftsführer").await, ["common-files/a.html"]);
        assert_eq!(words("Bienenstock").await.len(), 2);
        assert!(words("unshown").await.is_empty());
        assert_eq!(words("broken").await.len(), 2);
    })
    .await;
    node.stop().await;
}
