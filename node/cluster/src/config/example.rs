//! Generates the commented example file from the list of keys.

use std::fmt::Write;

use super::keys::{SECTIONS, environment_name};

/// Returns the example configuration. Required keys have sample values; optional keys are commented
/// out and show their defaults.
pub fn example() -> String {
    let mut text = String::from(
        "# Configuration of a Skep node.\n\
         #\n\
         # Commented-out keys show their defaults. You can also set each key with the\n\
         # environment variable shown above it, or with `--set section.key=value`. The command\n\
         # line overrides the environment, which overrides this file. Relative paths are\n\
         # resolved against the folder of this file. Unknown keys are an error.\n",
    );
    for section in SECTIONS {
        let (open, close) = if section.repeated { ("[[", "]]") } else { ("[", "]") };
        text.push_str("\n# ");
        text.push_str(section.comment);
        if section.repeated {
            write!(
                text,
                "\n# {}=PATH,PATH=WEIGHT,… replaces all devices listed here.",
                environment_name(section.name)
            )
            .expect(STRING);
        }
        write!(text, "\n{open}{}{close}\n", section.name).expect(STRING);
        for key in section.keys {
            for line in key.comment.lines() {
                writeln!(text, "# {line}").expect(STRING);
            }
            if !section.repeated {
                writeln!(text, "# {}", environment_name(&format!("{}.{}", section.name, key.name)))
                    .expect(STRING);
            }
            let mark = if key.required { "" } else { "#" };
            writeln!(text, "{mark}{} = {}", key.name, key.example).expect(STRING);
        }
    }
    text
}

const STRING: &str = "writing to a string cannot fail";
