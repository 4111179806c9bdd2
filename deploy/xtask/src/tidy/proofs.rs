//! Checks that every use case (a public function of the service layer) takes an `Authorized<…>`
//! parameter by value. That parameter proves that the caller's rights were checked.
//!
//! The front ends can also call the service's `pub(crate) async` functions. Those may instead
//! borrow the proof, or a `Caller`, from which they get their own.
//!
//! A function in `api/src/service` that needs no proof must explain why in a doc line that starts
//! with `Public:`. For the methods of a type other than `Service`, the `impl` can have that line.

use super::{Finding, SourceFile};
use crate::source_text::{code_of, line_of};

const PROOF: &str = "Authorized";
const EXCEPTION: &str = "Public:";

/// Checks the service's files among these.
pub(crate) fn check(files: &[SourceFile]) -> Vec<Finding> {
    let service =
        || files.iter().filter(|it| it.is_rust() && it.path.starts_with("api/src/service"));
    let aliases = service().flat_map(|file| file.text.lines()).filter_map(alias_of_proof);
    let proofs: Vec<&str> = aliases.chain([PROOF]).collect();
    service().flat_map(|file| check_file(file, &proofs)).collect()
}

fn alias_of_proof(line: &str) -> Option<&str> {
    let (alias, kind) = line.split_once("type ")?.1.split_once(" = ")?;
    (type_name(kind) == PROOF).then(|| type_name(alias))
}

fn check_file(file: &SourceFile, proofs: &[&str]) -> Vec<Finding> {
    let code = code_of(&file.text);
    let mut findings = Vec::new();
    for (byte, _) in code.match_indices("pub").filter(|(byte, _)| !code[..*byte].ends_with(is_word))
    {
        let Some(function) = parse(&code[byte..]) else {
            continue;
        };
        let line = line_of(&code, byte);
        let mut documented = impl_line(&code[..byte]).into_iter().chain([line]);
        if function.takes_proof(proofs) || documented.any(|line| is_excepted(&file.text, line)) {
            continue;
        }
        let what = format!(
            "`{}` takes no `Authorized<…>` by value: a use case needs the proof of rights, or a \
             line `Public:` with the reason in its documentation",
            function.name
        );
        findings.push(Finding::new(&file.path, line, what));
    }
    findings
}

fn is_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

struct Function {
    name: String,
    parameters: Vec<String>,
    is_exported: bool,
}

impl Function {
    fn takes_proof(&self, proofs: &[&str]) -> bool {
        self.parameters.iter().filter_map(|parameter| split_type(parameter)).any(|kind| {
            let name = type_name(kind);
            if self.is_exported {
                proofs.contains(&name) && !kind.starts_with('&')
            } else {
                proofs.contains(&name) || name == "Caller"
            }
        })
    }
}

/// Returns a type's name without its reference, path and arguments.
fn type_name(kind: &str) -> &str {
    let path = kind.split('<').next().unwrap_or(kind).trim();
    path.rsplit(|letter| !is_word(letter)).next().unwrap_or(path)
}

/// Returns the line of the `impl` that is open at the end of `code`, unless it is for `Service`.
fn impl_line(code: &str) -> Option<usize> {
    let start = code.rfind("\nimpl")? + 1;
    let block = &code[start..];
    (!block.contains("\n}") && !block.starts_with("impl Service ")).then(|| line_of(code, start))
}

/// Returns the type in `pattern: Type`, assuming that the pattern contains no single colon.
fn split_type(parameter: &str) -> Option<&str> {
    let colon = parameter
        .match_indices(':')
        .map(|(at, _)| at)
        .find(|at| !parameter[at + 1..].starts_with(':') && !parameter[..*at].ends_with(':'))?;
    Some(parameter[colon + 1..].trim())
}

/// Parses `pub [const] [async] [unsafe] fn name<…>(…)` or `pub(crate) async fn …`. Returns `None`
/// for other items.
fn parse(code: &str) -> Option<Function> {
    let is_exported = code.starts_with("pub ");
    let mut rest =
        code.strip_prefix(if is_exported { "pub " } else { "pub(crate) async " })?.trim_start();
    for qualifier in ["const ", "async ", "unsafe "] {
        rest = rest.strip_prefix(qualifier).unwrap_or(rest).trim_start();
    }
    let rest = rest.strip_prefix("fn ")?.trim_start();
    let name_end = rest.find(|letter| !is_word(letter))?;
    let (name, mut rest) = (&rest[..name_end], rest[name_end..].trim_start());
    if rest.starts_with('<') {
        rest = rest[closing(rest)? + 1..].trim_start();
    }
    let inside = rest.get(1..closing(rest)?)?;
    Some(Function { name: name.to_owned(), parameters: split_parameters(inside), is_exported })
}

/// Returns the offset of the bracket that matches the first character, ignoring the `>` of arrows.
fn closing(text: &str) -> Option<usize> {
    let mut depth = 0u32;
    let mut before = ' ';
    for (at, letter) in text.char_indices() {
        match letter {
            '(' | '[' | '{' | '<' => depth += 1,
            '>' if matches!(before, '-' | '=') => {}
            ')' | ']' | '}' | '>' => depth = depth.checked_sub(1)?,
            _ => {}
        }
        before = letter;
        if depth == 0 {
            return Some(at);
        }
    }
    None
}

fn split_parameters(inside: &str) -> Vec<String> {
    let mut parameters = vec![String::new()];
    let mut depth = 0i32;
    let mut before = ' ';
    for letter in inside.chars() {
        match letter {
            '(' | '[' | '{' | '<' => depth += 1,
            '>' if before == '-' => {}
            ')' | ']' | '}' | '>' => depth -= 1,
            _ => {}
        }
        before = letter;
        if letter == ',' && depth == 0 {
            parameters.push(String::new());
        } else if let Some(last) = parameters.last_mut() {
            last.push(letter);
        }
    }
    parameters
        .iter()
        .map(|parameter| parameter.trim().to_owned())
        .filter(|parameter| !parameter.is_empty())
        .collect()
}

/// Returns whether the doc comment above this line contains `Public:` and a reason.
fn is_excepted(text: &str, line: usize) -> bool {
    let lines: Vec<&str> = text.lines().collect();
    let above = lines[..line - 1].iter().rev().map(|line| line.trim());
    let documentation = above.take_while(|line| {
        line.starts_with("///") || line.starts_with("#[") || line.ends_with(")]")
    });
    documentation
        .filter_map(|line| line.strip_prefix("///")?.trim().strip_prefix(EXCEPTION))
        .any(|reason| !reason.trim().is_empty())
}

#[cfg(test)]
mod tests {
    use super::super::file;
    use super::*;

    fn findings(text: &str) -> Vec<usize> {
        check(&[file("api/src/service/tree.rs", text)]).iter().map(|finding| finding.line).collect()
    }

    #[test]
    fn a_proof_by_value_passes() {
        let good = [
            "pub async fn stat(&self, proof: Authorized<Read, EntryRef>) -> Result<Stat, Fault> {}",
            "pub fn stat(proof: rights::Authorized<Read, EntryRef>, path: &str) {}",
            "    pub async fn copy<F: Fn(u8) -> u8>(\n        &self,\n        \
             from: Authorized<Read, Path>,\n        to: Authorized<Write, Path>,\n    ) {}",
            "pub async fn list(&self, page: (u32, u32), mut proof: Authorized<List, (A, B)>) {}",
            "pub(crate) fn inner(&self) {}\nfn private() {}\npub struct Tree;\n\
             pub const X: u8 = 1;\npub mod x;",
            "// pub fn in_comment(&self) {}\nconst T: &str = \"pub fn in_text(&self) {}\";",
        ];
        for text in good {
            assert!(findings(text).is_empty(), "{text}");
        }
    }

    #[test]
    fn a_use_case_without_a_proof_is_found() {
        let planted = [
            "pub async fn stat(&self, path: &str) -> Result<Stat, Fault> {}",
            "pub fn by_reference(&self, proof: &Authorized<Read, EntryRef>) {}",
            "pub fn optional(&self, proof: Option<Authorized<Read, EntryRef>>) {}",
            "pub fn of_another_name(&self, proof: NotAuthorized<Read>) {}",
            "pub fn only_returned(&self) -> Authorized<Read, EntryRef> {}",
            "pub const fn nothing() {}",
            "pub fn bound<T: Into<Authorized<Read, X>>>(proof: T) {}",
        ];
        for text in planted {
            assert_eq!(findings(text), [1], "{text}");
        }
        assert_eq!(findings("impl Tree {\n    /// Finds.\n    pub fn find(&self) {}\n}\n"), [3]);
    }

    #[test]
    fn an_exception_needs_a_reason() {
        let text = "/// Signs in.\n///\n/// Public: the caller has no rights yet.\n\
                    #[must_use]\npub fn sign_in(&self) {}";
        assert!(findings(text).is_empty());
        assert_eq!(findings("/// Public:\npub fn sign_in(&self) {}"), [2]);
        assert_eq!(
            findings("/// Public: this one.\npub fn one(&self) {}\npub fn other(&self) {}"),
            [3]
        );
    }

    #[test]
    fn functions_for_the_front_ends_need_a_proof_or_a_caller() {
        let alias = "type OwnProof = Authorized<Read, Account>;";
        let with = |kind| findings(&format!("{alias}\npub(crate) async fn f(it: {kind}) {{}}"));
        for good in ["&Authorized<A, B>", "&'a mut Caller", "OwnProof"] {
            assert!(with(good).is_empty(), "{good}");
        }
        for bad in ["&App", "OtherProof", "Option<&Caller>"] {
            assert_eq!(with(bad), [2], "{bad}");
        }
    }

    #[test]
    fn the_reason_of_an_impl_covers_only_its_methods() {
        let (reason, function) = ("/// Public: it holds one.", "pub(crate) async fn f() {}");
        let of = |name| findings(&format!("{reason}\nimpl {name} {{\n {function}\n}}\n{function}"));
        assert_eq!((of("Reader"), of("Service")), (vec![5], vec![3, 5]));
    }

    #[test]
    fn other_folders_are_not_checked() {
        assert_eq!(check(&[file("api/src/rest/files/tree.rs", "pub fn stat(&self) {}")]), []);
    }
}
