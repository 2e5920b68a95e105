//! Finds what a source file imports, in `use` declarations and in `crate::` and `super::` paths.

use super::source::Source;

pub(crate) struct Import {
    /// From the crate's root. The name of another crate is taken for a child of the importing module.
    path: Vec<String>,
    /// Its name in the importing module.
    pub name: String,
    pub line: usize,
}

impl Import {
    pub(crate) fn path(&self) -> Vec<&str> {
        self.path.iter().map(String::as_str).collect()
    }
}

/// The imports of a source, without those of its tests.
pub(crate) fn imports(source: &Source) -> Vec<Import> {
    let code = source.shipped();
    let tokens = tokens(&code);
    let (mut rest, mut found) = (tokens.as_slice(), Vec::new());
    // The enclosing module of each open block.
    let mut scopes = vec![source.module_path()];
    loop {
        let module = scopes.last().expect("unbalanced braces");
        rest = match rest {
            [] => return found,
            [("use", _), tail @ ..] => read_tree(tail, module.clone(), &mut found),
            [("crate" | "super", _), ("::", _), ..] => read_tree(rest, module.clone(), &mut found),
            [("mod", _), (name, _), ("{", _), tail @ ..] => {
                scopes.push([module.as_slice(), &[*name]].concat());
                tail
            }
            [("{", _), tail @ ..] => {
                scopes.push(module.clone());
                tail
            }
            [("}", _), tail @ ..] => {
                scopes.pop();
                tail
            }
            [_, tail @ ..] => tail,
        };
    }
}

/// A word, `::` or another character, with its line.
type Token<'c> = (&'c str, usize);

fn tokens(code: &str) -> Vec<Token<'_>> {
    let mut tokens = Vec::new();
    for (mut rest, line) in code.lines().map(str::trim_start).zip(1..) {
        while let Some(first) = rest.chars().next() {
            let length = match rest.find(|c: char| !c.is_alphanumeric() && c != '_') {
                Some(0) if rest.starts_with("::") => 2,
                Some(0) => first.len_utf8(),
                end => end.unwrap_or(rest.len()),
            };
            tokens.push((&rest[..length], line));
            rest = rest[length..].trim_start();
        }
    }
    tokens
}

/// Reads a path or a group of paths that continues `path`. Returns the tokens after it.
fn read_tree<'c>(
    tokens: &'c [Token<'c>],
    mut path: Vec<&'c str>,
    found: &mut Vec<Import>,
) -> &'c [Token<'c>] {
    let (&(segment, line), mut rest) = tokens.split_first().expect("an unfinished path");
    match segment {
        "{" => loop {
            rest = match rest {
                [("}", _), tail @ ..] => return tail,
                [(",", _), tail @ ..] => tail,
                _ => read_tree(rest, path.clone(), found),
            };
        },
        "crate" => path.clear(),
        "super" => _ = path.pop(),
        "self" => {}
        _ => path.push(segment),
    }
    let (name, rest) = match rest {
        [("::", _), tail @ ..] => return read_tree(tail, path, found),
        [("as", _), (alias, _), tail @ ..] => (*alias, tail),
        _ => (path.last().copied().unwrap_or(segment), rest),
    };
    found.push(Import {
        path: path.into_iter().map(str::to_owned).collect(),
        name: name.to_owned(),
        line,
    });
    rest
}
