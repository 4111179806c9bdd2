//! Lays out the help for a terminal: the commands in groups, and paragraphs that fit its width.

use clap::Command;

const COLUMNS_MAX: usize = 100;

/// The headings of the top-level help, each with its commands.
const GROUPS: [(&str, &str); 7] = [
    ("Setup", "dev config init join-token join key node"),
    ("Cluster", "status progress plan device datasource rebalance worker raft scrub upgrade"),
    ("People", "user group role team connector token s3-key policy audit"),
    ("File", "workspace cell link restore undo purge"),
    ("Backup and recovery", "backup restore-cluster recover unreadable"),
    ("Integration", "scan office webhook"),
    ("Other", "debug completions man version"),
];

/// Returns the commands as their help is printed.
pub(super) fn laid_out(root: Command) -> Command {
    let groups = GROUPS.map(|(heading, names)| {
        let members = names.split(' ').filter_map(|name| root.find_subcommand(name)).cloned();
        let mut list = Command::new("skep")
            .subcommands(members.zip(0..).map(|(member, place)| member.display_order(place)))
            .disable_help_subcommand(true)
            .max_term_width(COLUMNS_MAX)
            .help_template("{subcommands}");
        format!("{heading} commands:\n{}\n", list.render_help())
    });
    let groups = groups.concat();
    reflowed(root).max_term_width(COLUMNS_MAX).help_template(format!(
        "{{about}}\n\n{{usage-heading}} {{usage}}\n\n{groups}Options:\n{{options}}{{after-help}}"
    ))
}

/// Joins the lines of each paragraph, so that they are broken only once, at the terminal's width.
fn reflowed(command: Command) -> Command {
    let command = command.mut_subcommands(reflowed);
    let Some(text) = command.get_after_help().map(ToString::to_string) else { return command };
    let mut joined = String::new();
    let mut is_in_prose = false;
    for line in text.lines() {
        let is_prose = !line.is_empty() && !line.starts_with(' ');
        joined.push(if is_prose && is_in_prose { ' ' } else { '\n' });
        joined.push_str(line);
        is_in_prose = is_prose;
    }
    command.after_help(joined.trim_start().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_in_one_group() {
        let root = crate::cli::command();
        let visible = root.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<_> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<_> = GROUPS.iter().flat_map(|(_, names)| names.split(' ')).collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }
}
