//! The reference of commands, from their definitions for clap.
//!
//! The page explains a flag that many commands have at its top, and any other argument once under
//! each top-level command that has it.

use std::collections::BTreeMap;

use clap::{Arg, ArgAction, Command};

use super::{check, code_list, table};

/// The number of commands from which a flag with the same meaning is explained at the top.
const SHARED_USES_MIN: usize = 5;

/// An argument as the page shows it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Argument {
    name: String,
    meaning: String,
    is_flag: bool,
}

#[test]
fn the_page_is_current() {
    let mut root = skep::cli::command();
    root.build();
    let contents = visible(&root).map(|command| {
        [
            format!("[`{0}`](#skep-{0})", command.get_name()),
            command.get_about().unwrap().to_string(),
        ]
    });
    let mut page = after_help(&root) + &table(["Command", "Purpose"], contents);
    // Nearly every command has the arguments of this one, so no section names them.
    let plain = root.find_subcommand("config").unwrap().find_subcommand("check").unwrap();
    let implied: Vec<_> = arguments(plain).collect();
    let mut shared = frequent_flags(&root);
    shared.retain(|flag| !implied.contains(flag));
    page += "\n## Shared arguments\n\nEvery command that uses a node's configuration takes:\n";
    page += &list(&implied);
    page += "\nThe commands that name them after \"Also\" take:\n";
    page += &list(&shared);
    page.extend(visible(&root).map(|command| section(command, &implied, &mut shared.clone())));
    check("cli", &page);
}

/// Returns the flags that many commands have, each in its most frequent meaning.
fn frequent_flags(root: &Command) -> Vec<Argument> {
    let mut uses = BTreeMap::<Argument, usize>::new();
    let mut commands = vec![root];
    while let Some(command) = commands.pop() {
        commands.extend(visible(command));
        for flag in arguments(command).filter(|argument| argument.is_flag) {
            *uses.entry(flag).or_default() += 1;
        }
    }
    let mut flags: Vec<_> = uses.keys().cloned().collect();
    flags.sort_by(|left, right| left.name.cmp(&right.name).then(uses[right].cmp(&uses[left])));
    flags.dedup_by(|left, right| left.name == right.name);
    flags.retain(|flag| uses[flag] >= SHARED_USES_MIN);
    flags
}

fn visible(parent: &Command) -> impl Iterator<Item = &Command> {
    parent.get_subcommands().filter(|command| !command.is_hide_set())
}

/// Describes a command and its subcommands. `explained` has the latest meaning of each name, which
/// is the one that a reader finds by looking upwards.
fn section(command: &Command, implied: &[Argument], explained: &mut Vec<Argument>) -> String {
    let name = command.get_bin_name().unwrap();
    let level = "#".repeat(name.split(' ').count());
    let about = command.get_long_about().or_else(|| command.get_about()).unwrap().to_string();
    let usage = command.clone().render_usage().to_string();
    let mut text = format!("\n{level} {name}\n\n{}.\n", about.trim_end_matches('.'));
    assert_eq!(command.get_all_aliases().next(), None, "{name} must have only one spelling");
    for line in usage.trim_start_matches("Usage:").lines() {
        text += &format!("\n`{}`\n", line.trim());
    }
    let stated = arguments(command).filter(|argument| !implied.contains(argument));
    let (known, new): (Vec<_>, Vec<_>) = stated.partition(|argument| explained.contains(argument));
    text += &list(&new);
    explained.retain(|old| new.iter().all(|argument| argument.name != old.name));
    explained.extend(new);
    // The usage line already names the other arguments.
    let flags = known.into_iter().filter(|argument| argument.is_flag);
    let names: Vec<_> = flags.map(|flag| flag.name).collect();
    if !names.is_empty() {
        text += &format!("\nAlso: {}.\n", names.join(", "));
    }
    text += &after_help(command);
    text.extend(visible(command).map(|child| section(child, implied, explained)));
    text
}

fn after_help(command: &Command) -> String {
    let block = command.get_after_help().map(|text| format!("\n```text\n{text}\n```\n"));
    block.unwrap_or_default()
}

/// Formats a Markdown list. The result is empty if there are no arguments.
fn list(arguments: &[Argument]) -> String {
    let item = |Argument { name, meaning, .. }: &Argument| format!("- {name}: {meaning}\n");
    let items: String = arguments.iter().map(item).collect();
    if items.is_empty() { items } else { format!("\n{items}") }
}

fn arguments(command: &Command) -> impl Iterator<Item = Argument> {
    let is_built_in =
        |argument: &Arg| matches!(argument.get_action(), ArgAction::Help | ArgAction::Version);
    let all = command.get_arguments();
    all.filter(move |argument| !argument.is_hide_set() && !is_built_in(argument)).map(describe)
}

fn describe(argument: &Arg) -> Argument {
    let help = argument.get_long_help().or_else(|| argument.get_help()).unwrap().to_string();
    let mut meaning = format!("{}.", help.trim_end_matches('.').replace('\n', " "));
    let mut defaults =
        Vec::from_iter(argument.get_env().map(|name| format!("${}", name.display())));
    if argument.get_action().takes_values() {
        defaults
            .extend(argument.get_default_values().iter().map(|text| text.display().to_string()));
        let values = code_list(argument.get_possible_values().iter().map(|value| value.get_name()));
        if !values.is_empty() {
            meaning += &format!(" Values: {values}.");
        }
    }
    defaults.retain(|default| !default.is_empty());
    if !defaults.is_empty() {
        meaning += &format!(" Default: {}.", code_list(defaults));
    }
    let short = argument.get_short().map(|letter| format!("-{letter}"));
    let name = code_list(short.into_iter().chain([argument.to_string()]));
    Argument { name, meaning, is_flag: !argument.is_positional() }
}
