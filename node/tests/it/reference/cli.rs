//! The reference of commands, from their definitions for clap.

use clap::{Arg, ArgAction, Command};

use super::{check, code_list, table};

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
    // Nearly every command has the arguments of this one, so they are explained only once.
    let plain = root.find_subcommand("config").unwrap().find_subcommand("check").unwrap();
    let shared: Vec<_> = rows(plain).collect();
    page += "\n## Shared arguments\n";
    page += &table(HEADER, shared.clone());
    page.extend(visible(&root).map(|command| section(command, &shared)));
    check("cli", &page);
}

const HEADER: [&str; 3] = ["Argument", "Default", "Meaning"];

fn visible(parent: &Command) -> impl Iterator<Item = &Command> {
    parent.get_subcommands().filter(|command| !command.is_hide_set())
}

fn section(command: &Command, shared: &[[String; 3]]) -> String {
    let name = command.get_bin_name().unwrap();
    let level = "#".repeat(name.split(' ').count());
    let about = command.get_long_about().or_else(|| command.get_about()).unwrap().to_string();
    let usage = command.clone().render_usage().to_string();
    let mut text = format!("\n{level} {name}\n\n{}.\n", about.trim_end_matches('.'));
    for alias in command.get_visible_aliases() {
        text += &format!("Alias: `{alias}`.\n");
    }
    for line in usage.trim_start_matches("Usage:").lines() {
        text += &format!("\n`{}`\n", line.trim());
    }
    text += &table(HEADER, rows(command).filter(|row| !shared.contains(row)));
    text += &after_help(command);
    text.extend(visible(command).map(|child| section(child, shared)));
    text
}

fn after_help(command: &Command) -> String {
    command.get_after_help().map(|text| format!("\n```text\n{text}\n```\n")).unwrap_or_default()
}

fn rows(command: &Command) -> impl Iterator<Item = [String; 3]> {
    let is_built_in =
        |argument: &Arg| matches!(argument.get_action(), ArgAction::Help | ArgAction::Version);
    let arguments = command.get_arguments();
    arguments.filter(move |argument| !argument.is_hide_set() && !is_built_in(argument)).map(row)
}

fn row(argument: &Arg) -> [String; 3] {
    let help = argument.get_long_help().or_else(|| argument.get_help()).unwrap().to_string();
    let mut meaning = format!("{}.", help.trim_end_matches('.'));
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
    let short = argument.get_short().map(|letter| format!("-{letter}"));
    [code_list(short.into_iter().chain([argument.to_string()])), code_list(defaults), meaning]
}
