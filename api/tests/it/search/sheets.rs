//! Tests the text of workbooks. A browser test compares it with their previews.

use proptest::prelude::Strategy;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use rust_xlsxwriter::{Format, Workbook};
use skep_convert::Conversion;

fn text_of(file: Vec<u8>) -> String {
    String::from_utf8(Conversion::OfficeText.run(file)).expect("a text is UTF-8")
}

#[test]
fn no_number_format_costs_a_sheet_its_text() {
    let mut runner = TestRunner::deterministic();
    let patterns = r#"([0#?.,%/;@ymdhs_*ü "\\\[\]<=$]|E\+|General|AM/PM|\[h\]){1,9}"#;
    let mut book = Workbook::new();
    let sheet = book.add_worksheet();
    for row in 0..300 {
        let format =
            Format::new().set_num_format(patterns.new_tree(&mut runner).unwrap().current());
        for (column, value) in (0..).zip([0.0, -1.5, 60.0, 2_958_465.999_999, 1e-30, 1e30]) {
            sheet.write_with_format(row, column, value, &format).unwrap();
        }
    }
    sheet.write_with_format(300, 0, 44_198, &Format::new().set_num_format_index(14)).unwrap();
    let text = text_of(book.save_to_buffer().unwrap());
    assert!(text.ends_with("2021-01-02 02.01.2021 01/02/2021"), "{text}");
}

/// The crate `ssfmt` cannot replace our formatter until it writes these.
#[test]
fn months_after_hours_and_words_before_numbers_are_kept() {
    for (pattern, value, shown) in [
        ("hh:mm dd.mm.yyyy", 44_198.562_5, "13:30 02.01.2021"),
        ("\"ID\"General", 123_456_789_012.0, "ID123456789012"),
        ("0,\"k\"", 1_900.0, "2k"),
    ] {
        let mut book = Workbook::new();
        let format = Format::new().set_num_format(pattern);
        book.add_worksheet().write_with_format(0, 0, value, &format).unwrap();
        let text = text_of(book.save_to_buffer().unwrap());
        assert!(text.ends_with(shown), "{pattern}: {text}");
    }
}

#[test]
fn the_old_format_of_excel_is_read() {
    let text = text_of(std::fs::read("ui/tests/documents/Stock.xls").unwrap());
    assert!(text.starts_with("Stock Gelée royale 12.5 2021-01-02"), "{text}");
}
