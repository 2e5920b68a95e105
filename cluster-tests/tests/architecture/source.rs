//! Reads source files, and blanks comments, literals and tests.
//!
//! The rest can be searched for words.

use std::path::{Path, PathBuf};
use std::sync::LazyLock;

/// A source file.
#[derive(Clone)]
pub(crate) struct Source {
    /// Its path below `src/`.
    pub path: String,
    /// Its text, line for line, with comments and the contents of literals blanked.
    pub code: String,
}

impl Source {
    /// The source at `path` below `src/`.
    pub(crate) fn new(path: &str, text: &str) -> Self {
        Self {
            path: path.to_owned(),
            code: blank(text),
        }
    }

    /// The top-level module: the folder below `src/`, or the file itself.
    pub(crate) fn module(&self) -> &str {
        self.path
            .split('/')
            .next()
            .unwrap_or_default()
            .trim_end_matches(".rs")
    }

    /// The path of its module within the crate. It is empty for `lib.rs`.
    pub(crate) fn module_path(&self) -> Vec<&str> {
        let segments = self.path.trim_end_matches(".rs").split('/').skip(1);
        segments
            .filter(|name| !matches!(*name, "lib" | "mod"))
            .collect()
    }

    /// Whether the whole file is test code: tests, simulations or generators of random values.
    pub(crate) fn is_test(&self) -> bool {
        self.path.ends_with("/tests.rs")
            || self.path.ends_with("_tests.rs")
            || self.path.ends_with("/arbitrary.rs")
            || ["/tests/", "/testing/", "/sim/"]
                .iter()
                .any(|folder| self.path.contains(folder))
    }

    /// Its code without tests.
    pub(crate) fn shipped(&self) -> String {
        without_tests(&self.code)
    }
}

/// All sources of the server. Blanking them takes seconds, so the tests share the result.
pub(crate) fn all() -> Vec<Source> {
    static ALL: LazyLock<Vec<Source>> = LazyLock::new(read_all);
    ALL.clone()
}

fn read_all() -> Vec<Source> {
    let root = repository().join("src");
    let mut found = Vec::new();
    collect(&root, &root, &mut found);
    assert!(
        found.len() > 50,
        "only {} sources below {}",
        found.len(),
        root.display()
    );
    found.sort_by(|a: &Source, b| a.path.cmp(&b.path));
    found
}

/// The repository.
pub(crate) fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .to_owned()
}

fn collect(root: &Path, folder: &Path, found: &mut Vec<Source>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            collect(root, &path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let name = path
                .strip_prefix(root)
                .unwrap()
                .to_str()
                .unwrap()
                .to_owned();
            found.push(Source::new(&name, &std::fs::read_to_string(&path).unwrap()));
        }
    }
}

/// The line, from 1, of an offset.
pub(crate) fn line(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count() + 1
}

/// The offset of every whole-word occurrence of `word`.
pub(crate) fn words<'t>(text: &'t str, word: &'t str) -> impl Iterator<Item = usize> + 't {
    let is_part =
        |byte: Option<&u8>| byte.is_some_and(|byte| byte.is_ascii_alphanumeric() || *byte == b'_');
    text.match_indices(word)
        .map(|(at, _)| at)
        .filter(move |at| {
            let bytes = text.as_bytes();
            let starts_inside = at
                .checked_sub(1)
                .is_some_and(|before| is_part(bytes.get(before)));
            !starts_inside && !is_part(bytes.get(at + word.len()))
        })
}

/// The same text with blanks for comments and the contents of literals.
fn blank(text: &str) -> String {
    let mut code = String::with_capacity(text.len());
    let mut rest = text;
    while !rest.is_empty() {
        let length = literal(rest, code.chars().next_back()).unwrap_or(0);
        if length == 0 {
            let c = rest.chars().next().unwrap();
            code.push(c);
            rest = &rest[c.len_utf8()..];
        } else {
            code.extend(
                rest[..length]
                    .chars()
                    .map(|c| if c == '\n' { '\n' } else { ' ' }),
            );
            rest = &rest[length..];
        }
    }
    code
}

/// The length of the comment or literal at the start of `rest`, if there is one.
fn literal(rest: &str, before: Option<char>) -> Option<usize> {
    if rest.starts_with("//") {
        return Some(rest.find('\n').unwrap_or(rest.len()));
    }
    if rest.starts_with("/*") {
        return Some(comment(rest));
    }
    let raw = rest.trim_start_matches(['b', 'c', 'r']);
    let prefix = &rest[..rest.len() - raw.len()];
    let hashes = raw.len() - raw.trim_start_matches('#').len();
    let starts_word = !before.is_some_and(|c| c.is_alphanumeric() || c == '_');
    if starts_word && prefix.len() <= 2 && prefix.ends_with('r') && raw[hashes..].starts_with('"') {
        let end = format!("\"{}", &raw[..hashes]);
        let from = prefix.len() + hashes + 1;
        return rest[from..].find(&end).map(|at| from + at + end.len());
    }
    match rest.chars().next() {
        Some('"') => Some(quoted(rest, '"')),
        // A quote that does not close after one character is a lifetime.
        Some('\'') if rest[1..].starts_with('\\') || rest[1..].chars().nth(1) == Some('\'') => {
            Some(quoted(rest, '\''))
        }
        _ => None,
    }
}

fn comment(rest: &str) -> usize {
    let mut depth = 0_usize;
    for (at, _) in rest.char_indices() {
        if rest[at..].starts_with("/*") {
            depth += 1;
        } else if rest[..at].ends_with("*/") {
            depth -= 1;
            if depth == 0 {
                return at;
            }
        }
    }
    rest.len()
}

fn quoted(rest: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in rest.char_indices().skip(1) {
        if !escaped && c == quote {
            return at + 1;
        }
        escaped = c == '\\' && !escaped;
    }
    rest.len()
}

/// Blanks each item marked `#[cfg(test)]`.
fn without_tests(code: &str) -> String {
    // The second is test support that the `testing` feature exposes to other crates.
    const MARKS: [&str; 2] = ["#[cfg(test)]", "#[cfg(any(test, feature ="];
    let mut shipped = code.to_owned();
    while let Some(from) = MARKS.iter().find_map(|mark| shipped.find(mark)) {
        let end = item_end(&shipped[from..]).map_or(shipped.len(), |end| from + end);
        let blanks: String = shipped[from..end]
            .chars()
            .map(|c| if c == '\n' { '\n' } else { ' ' })
            .collect();
        shipped.replace_range(from..end, &blanks);
    }
    shipped
}

/// Where an item ends: after its block, or after a semicolon before any block.
fn item_end(code: &str) -> Option<usize> {
    let mut depth = 0_usize;
    for (at, c) in code.char_indices() {
        match c {
            '{' | '[' | '(' => depth += 1,
            '}' | ']' | ')' => {
                depth = depth.checked_sub(1)?;
                if depth == 0 && c == '}' {
                    return Some(at + 1);
                }
            }
            ';' if depth == 0 => return Some(at + 1),
            _ => {}
        }
    }
    None
}

#[test]
fn comments_and_literals_are_blanked() {
    let text = "let a = \"x \\\" unsafe\"; // unsafe\nlet b = 'u'; /* unsafe /* */ unsafe */ fn f<'a>() {}\nlet c = r#\"unsafe \" \"#; let d = b\"unsafe\"; let e = '\\'';\n";
    let source = Source::new("x.rs", text);
    assert!(!source.code.contains("unsafe"), "{}", source.code);
    assert!(
        source.code.contains("fn f<'a>() {}")
            && source.code.contains("let d =")
            && source.code.contains("let e ="),
        "{}",
        source.code
    );
    assert_eq!(source.code.matches('\n').count(), 3);
}

#[test]
fn tests_are_blanked() {
    let text = "fn a() {}\n#[cfg(test)]\n#[allow(x)]\nmod tests {\n fn b() { c(\"}\"); }\n}\nfn d() {}\n#[cfg(test)]\nmod more;\n#[cfg(any(test, feature = \"testing\"))]\nmod support {}\nfn e() {}\n";
    let shipped = Source::new("x.rs", text).shipped();
    assert!(shipped.contains("fn a") && shipped.contains("fn d") && shipped.contains("fn e"));
    assert!(!shipped.contains("fn b") && !shipped.contains("mod"));
}

#[test]
fn only_whole_words_are_found() {
    assert_eq!(
        words("unsafe unsafe_code x_unsafe (unsafe)", "unsafe").collect::<Vec<_>>(),
        [0, 29]
    );
}
