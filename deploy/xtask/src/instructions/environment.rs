//! Names the things besides Rust's compiler that shift a count by a few percent.

use std::env;
use std::process::{Command, Stdio};

/// Returns the C library, the C++ compiler, valgrind, and the processor as valgrind shows it.
///
/// Valgrind hides the processor's model and newest instructions, so most count as the same.
pub(super) fn describe() -> Vec<String> {
    let compiler = env::var("CXX").unwrap_or_else(|_unset| "c++".to_owned());
    vec![
        line_of("getconf", &["GNU_LIBC_VERSION"], ""),
        line_of(&compiler, &["--version"], ""),
        line_of("valgrind", &["--version"], ""),
        line_of("valgrind", &["-v", "--tool=none", "true"], "hwcaps: "),
    ]
}

/// Returns the rest of the line after the first `marker` in a program's output.
fn line_of(program: &str, words: &[&str], marker: &str) -> String {
    let output = Command::new(program).args(words).env("LC_ALL", "C").stdin(Stdio::null()).output();
    let bytes = output.map(|output| [output.stdout, output.stderr].concat()).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let line = text.lines().find_map(|line| line.split_once(marker));
    line.map_or("unknown", |(_, rest)| rest).to_owned()
}

#[cfg(test)]
mod tests {
    use super::line_of;

    #[test]
    fn the_process_id_in_front_of_a_line_is_left_out() {
        let text = "==7== Nulgrind\n--7-- Arch and hwcaps: AMD64, avx2\n";
        assert_eq!(line_of("echo", &[text], "hwcaps: "), "AMD64, avx2");
        assert_eq!(line_of("echo", &[text], ""), "==7== Nulgrind");
        assert_eq!(line_of("/no/such/program", &[], ""), "unknown");
    }
}
