//! Tests how the glyphs of a PDF page become words.

use skep_convert::Conversion;
use skep_convert::text::CUT_MARK;

const OBJECTS: &str = "%PDF-1.7
1 0 obj <</Type/Catalog/Pages 2 0 R>> endobj
2 0 obj <</Type/Pages/Kids[3 0 R]/Count 1>> endobj
3 0 obj <</Type/Page/Parent 2 0 R/Contents 4 0 R/Resources <</XObject <</Form 5 0 R>> /Font <<
  /Plain <</Subtype/Type1/Encoding <</Differences[1/fi/eacute/seven/comma]>> >>
  /Wide <</Subtype/Type0/ToUnicode 6 0 R/DescendantFonts[<</W[1[300] 2 3 900]>>]>>
>> >> >> endobj
";

fn words(content: &str) -> String {
    words_with_form(content, "BT (form) Tj ET /Form Do")
}

fn words_with_form(content: &str, form: &str) -> String {
    let page = format!("BT /Plain 10 Tf {content} ET");
    let to_unicode = "1 beginbfrange <0001> <0003> <0430> endbfrange";
    let mut file = OBJECTS.to_owned();
    for (id, stream) in (4..).zip([&page, form, to_unicode]) {
        file += &format!("{id} 0 obj <</Subtype/Form/Length {}>> stream\n", stream.len());
        file += &format!("{stream}\nendstream endobj\n");
    }
    let text = Conversion::PdfText.run((file + "trailer <</Root 1 0 R>>").into_bytes());
    String::from_utf8_lossy(&text).trim().to_owned()
}

#[test]
fn gaps_and_lines_separate_words_but_kerning_does_not() {
    assert_eq!(words("[(ho) 40 (n) -30 (ey) -280 (bee)] TJ"), "honey bee");
    assert_eq!(words("(ho) Tj 10 0 Td (ney) Tj 19 0 Td (bee) Tj"), "honey bee");
    assert_eq!(words("12 TL (bee) Tj (keep-) ' T* (er) Tj"), "bee keeper keep-er");
    assert_eq!(words("0 2 -2 0 0 0 Tm (u) Tj 0 2 -2 0 0 10 Tm (p) Tj"), "up");
}

#[test]
fn fonts_map_codes_to_text() {
    assert_eq!(words(r"(\001anc\002\004\003 \374ber) Tj"), "fiance 7 über");
    assert_eq!(words("/Wide 10 Tf <0001> Tj 3 0 Td <0002> Tj 11 0 Td <0003> Tj"), "аб в");
}

#[test]
fn a_form_that_contains_itself_does_not_loop_forever() {
    assert!(words("/Form Do").starts_with("form form"));
    assert!(Conversion::PdfText.run(b"%PDF-1.7 and nothing else".to_vec()).is_empty());
}

#[test]
fn forms_are_skipped_once_too_much_has_been_drawn() {
    let form = format!("BT (form) Tj ET {} /Form Do /Form Do", " ".repeat(1 << 20));
    let text = words_with_form("/Form Do (end) Tj", &form);
    assert_eq!(text.matches("form").count(), 32);
    assert!(text.ends_with(&format!("end {CUT_MARK}")), "{text}");
}

#[test]
fn the_fields_of_a_form_are_read_unless_they_are_concealed() {
    let text = Conversion::PdfText.run(std::fs::read("ui/tests/documents/Form.pdf").unwrap());
    assert_eq!(String::from_utf8_lossy(&text).trim(), "Order Linden honey Jürgen Šimek Zoë");
}
