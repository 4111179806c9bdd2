//! Tests the formats, the parsers and the retention rules. Real clusters are in `chaos-tests`.

mod bucket;
mod key_change;
mod runs;
mod stuck_runs;
mod wrong_answers;

use proptest::prelude::{ProptestConfig, any, prop_assert, prop_assert_eq, proptest};
use proptest::test_runner::RngSeed;
use skep_cluster::admin_wire::{BackupPage, BackupRow};
use skep_cluster::master_key::MasterKey;
use skep_placement::ids::ClusterId;

use super::credentials::BucketCredentials;
use super::errors::OffsiteError;
use super::key::BackupKey;
use super::location::TargetLocation;
use super::manifest::{BackupNumber, BackupSummary, ListedBackup};
use super::pages::PageCutter;
use super::plain_file::child_path;
use super::retention::BackupRetention;

fn key(byte: u8) -> BackupKey {
    BackupKey::of(&MasterKey::from_bytes(ClusterId([1; 16]), &[byte; 32]).unwrap())
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_seal_opens_only_unchanged(plain in any::<Vec<u8>>(), place in any::<usize>()) {
        let sealed = key(1).seal(b"a", &plain);
        let (mut flipped, place) = (sealed.to_vec(), place % sealed.len());
        flipped[place] ^= 1;
        prop_assert!(key(1).open(b"a", flipped.into()).is_none());
        prop_assert!(key(1).open(b"a", sealed.slice(..place)).is_none());
        prop_assert!(key(1).open(b"b", sealed.clone()).is_none());
        prop_assert!(key(2).open(b"a", sealed.clone()).is_none());
        prop_assert_eq!(key(1).open(b"a", sealed).unwrap().to_vec(), plain);
    }

    #[test]
    fn a_location_survives_being_stored_as_text(text in "(s3://|/|file://)?[a-c/.: %é]{0,12}") {
        if let Ok(location) = text.parse::<TargetLocation>() {
            prop_assert_eq!(location.to_string().parse::<TargetLocation>().unwrap(), location);
        }
    }

    #[test]
    fn credentials_are_read_in_every_usual_form(
        start in "\u{feff}?(\\[default\\]\n|# note\r\n)?(export )?",
        name in "(AWS_SECRET_ACCESS_KEY|aws_secret_access_key) ?= ?",
        secret in "[A-Za-z0-9/+=#]{1,40}",
        quote in "[\"']?",
        end in "(\r?\n)?",
    ) {
        let text = format!("{start}{name}{quote}{secret}{quote}{end}");
        let parsed = BucketCredentials::parse(&text).unwrap();
        prop_assert_eq!(&parsed.variables["AWS_SECRET_ACCESS_KEY"], &secret);
        prop_assert!(matches!(parsed.builder(), Err(OffsiteError::NoCredentials)));
    }

    #[test]
    fn an_extracted_name_fits_and_stays_in_its_folder(name in "[./]{0,3}|\\PC{0,255}") {
        let path = child_path("/to".as_ref(), &name);
        prop_assert_eq!(path.parent().unwrap().to_str(), Some("/to"));
        prop_assert!(path.file_name().unwrap().len() <= 255);
    }
}

#[test]
fn a_removed_row_changes_one_page() {
    let pages = |without: u32| {
        let row = |number: u32| BackupRow {
            key: number.to_be_bytes().to_vec().into(),
            value: vec![0_u8; 1_000].into(),
        };
        let rows = (0..3_000).filter(|number| *number != without).map(row).collect();
        PageCutter::default().push(BackupPage { family: 3, rows, last: false })
    };
    let (before, after) = (pages(u32::MAX), pages(7));
    assert!(before.len() > 20);
    assert_eq!(after.iter().filter(|page| !before.contains(page)).count(), 1);
}

#[test]
fn each_rule_keeps_the_last_backup_of_its_periods() {
    // There are two backups a day, from Thursday, 1 January, to Monday, 9 February 1970.
    let made = |half_days: u64| BackupSummary::new(BackupNumber(0), half_days * 43_200_000_000);
    let mut backups: Vec<_> =
        (0..80).map(|it| ListedBackup { summary: made(it), damaged: false }).collect();
    let kept = |rules: BackupRetention, backups: &[ListedBackup]| -> Vec<String> {
        rules.kept(backups).unwrap().iter().map(|id| id[4..11].to_owned()).collect()
    };
    let (none, two) = (BackupRetention::default, Some(2));
    assert_eq!(kept(none(), &backups).len(), 80);
    for (rules, older) in [
        (BackupRetention { keep_last: two, ..none() }, "0209-00"),
        (BackupRetention { keep_daily: two, ..none() }, "0208-12"),
        (BackupRetention { keep_weekly: two, ..none() }, "0208-12"),
        (BackupRetention { keep_monthly: two, ..none() }, "0131-12"),
    ] {
        assert_eq!(kept(rules, &backups), [older, "0209-12"]);
    }
    backups[79].summary.unreadable_chunks = 1;
    assert_eq!(kept(BackupRetention { keep_last: Some(0), ..none() }, &backups), ["0209-00"]);
    let only = BackupRetention { remove: vec![made(0).id], ..none() };
    assert!(matches!(only.kept(&backups[..1]), Err(OffsiteError::KeepsNothing)));
}

#[test]
fn a_wrong_date_displaces_neither_a_newer_backup_nor_the_true_one_of_that_date() {
    for (days, count, expected) in
        [([1, 2, 23, 3], 1, &[4][..]), ([1, 2, 3, 2], 2, &[2, 3, 4]), ([1, 2, 0, 3], 3, &[2, 3, 4])]
    {
        let made = |(number, day): (u64, u64)| ListedBackup {
            summary: BackupSummary::new(BackupNumber(number), day * 86_400_000_000),
            damaged: false,
        };
        let mut backups: Vec<_> = (1..).zip(days).map(made).collect();
        let rules = BackupRetention { keep_daily: Some(count), ..BackupRetention::default() };
        let kept = rules.kept(&backups).unwrap();
        backups.retain(|backup| kept.contains(&backup.summary.id));
        assert_eq!(Vec::from_iter(backups.iter().map(|it| it.summary.number)), expected);
    }
}
