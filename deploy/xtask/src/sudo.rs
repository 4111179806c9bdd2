//! Decides whether packages can be installed through `sudo`.

use crate::output;
use std::io::{IsTerminal, stderr, stdin};
use std::process::{Command, Stdio};
use std::sync::Once;

/// Returns true if `sudo -n` works. At a terminal, sudo may first ask for the password. It asks
/// only once, so that a long run never stops for a person who has left or declined.
pub(crate) fn is_granted() -> bool {
    static PROMPT: Once = Once::new();
    PROMPT.call_once(|| {
        if without_prompt() == SudoAnswer::Refused
            && stdin().is_terminal()
            && stderr().is_terminal()
        {
            output::line("sudo needs your password to install packages; Ctrl-D declines");
            let _granted_or_not = Command::new("sudo").arg("-v").status();
        }
    });
    without_prompt() == SudoAnswer::Granted
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SudoAnswer {
    Granted,
    Refused,
    NotInstalled,
}

fn without_prompt() -> SudoAnswer {
    match Command::new("sudo").args(["-n", "true"]).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => SudoAnswer::Granted,
        Ok(_refusal) => SudoAnswer::Refused,
        Err(_missing) => SudoAnswer::NotInstalled,
    }
}
