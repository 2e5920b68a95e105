//! The syntax of a search text: words, quoted phrases, `OR`, `AND` and a trailing `*`.
//!
//! The other operators of Lucene, which Openfire uses, also occur in ordinary text such as `+49` or a URL. They are searched
//! literally, with a warning.

use crate::Invalid;
use crate::chat::archive::TextFilter;
use crate::chat::archive::text::normalize;

const QUOTES: [char; 7] = ['"', '“', '”', '„', '«', '»', '＂'];

pub(super) struct TextQuery {
    pub filter: TextFilter,
    /// How the text was understood, such as `contains "wire" AND ("bribe" OR "gift")`.
    pub description: String,
    pub warnings: Vec<String>,
    /// Whether it means something else than the plain list of its words.
    pub has_operators: bool,
}

struct Token<'a> {
    text: &'a str,
    is_quoted: bool,
}

impl TextQuery {
    pub(super) fn parse(text: &str) -> Result<Self, Invalid> {
        let plain = TextFilter::parse(text)?
            .ok_or_else(|| invalid("has no words; omit it to find any text"))?;
        let tokens = tokenize(text)?;
        let groups = group(&tokens)?;
        let map_terms = |map: fn(&str) -> String| -> Vec<Vec<String>> {
            groups
                .iter()
                .map(|terms| terms.iter().copied().map(map).collect())
                .collect()
        };
        let filter = TextFilter::from_groups(map_terms(normalize));
        let described: Vec<_> = map_terms(|term| format!("\"{term}\""))
            .iter()
            .map(|terms| match terms.as_slice() {
                [term] => term.clone(),
                _ => format!("({})", terms.join(" OR ")),
            })
            .collect();
        Ok(Self {
            has_operators: filter != plain,
            filter,
            description: format!("contains {}", described.join(" AND ")),
            warnings: tokens.iter().filter_map(Token::warning).collect(),
        })
    }
}

impl<'a> Token<'a> {
    fn is_operator(&self) -> bool {
        !self.is_quoted && matches!(self.text, "OR" | "AND")
    }

    /// Every term also matches inside a longer word, so a trailing `*` adds nothing.
    fn term(&self) -> &'a str {
        match self.is_quoted {
            true => self.text,
            false => self.text.trim_end_matches('*'),
        }
    }

    fn warning(&self) -> Option<String> {
        let term = self.term();
        let resembles_syntax = term.starts_with(['-', '+', '!', '/', '\''])
            || term.contains(['?', '~', '^', '(', ')', '[', ']', '{', '}', '|', '\\'])
            || term.contains(QUOTES)
            || term.contains(':') && !term.contains("://") && term.starts_with(char::is_alphabetic)
            || term.starts_with("NEAR/")
            || matches!(term, "NOT" | "NEAR" | "&&" | "or" | "Or" | "and");
        (term.contains('*') || resembles_syntax && !self.is_quoted).then(|| {
            format!("\"{term}\" is searched literally. The only operators are double quotes, OR, AND and a trailing * outside quotes.")
        })
    }
}

fn invalid(problem: &str) -> Invalid {
    Invalid::Request(format!("the search text {problem}"))
}

fn tokenize(text: &str) -> Result<Vec<Token<'_>>, Invalid> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let (text, after, is_quoted) = if let Some(phrase) = rest.strip_prefix(QUOTES) {
            let (text, after) = phrase
                .split_once(QUOTES)
                .ok_or_else(|| invalid("has a phrase without a closing quote"))?;
            (text, after.trim_start_matches('*'), true)
        } else {
            let (text, after) = rest.split_once(char::is_whitespace).unwrap_or((rest, ""));
            (text, after, false)
        };
        tokens.push(Token { text, is_quoted });
        rest = after.trim_start();
    }
    Ok(tokens)
}

/// Joins the terms on both sides of each `OR` into a group of alternatives.
fn group<'a>(tokens: &[Token<'a>]) -> Result<Vec<Vec<&'a str>>, Invalid> {
    let misplaced = |name: &str| {
        invalid(&format!(
            "needs a word or a phrase on each side of {name}; quote it to find the word itself"
        ))
    };
    let (mut groups, mut operator) = (Vec::<Vec<&str>>::new(), None);
    for token in tokens {
        if token.is_operator() {
            if groups.is_empty() || operator.replace(token.text).is_some() {
                return Err(misplaced(token.text));
            }
        } else if normalize(token.term()).is_empty() {
            return Err(invalid(
                "has an empty term or a * without a word; remove it",
            ));
        } else if let (Some("OR"), Some(last)) = (operator.take(), groups.last_mut()) {
            last.push(token.term());
        } else {
            groups.push(vec![token.term()]);
        }
    }
    operator.map_or(Ok(groups), |name| Err(misplaced(name)))
}
