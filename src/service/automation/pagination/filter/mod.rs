//! The filter language, a subset of AIP-160: `email:"@example.org" AND properties.shift="night"`.

mod predicate;
#[cfg(test)]
mod tests;

pub use predicate::Predicate;

use super::field::FieldPath;

const COMPARISONS_MAX: usize = 10;

/// An operator comes before those that are a prefix of it.
const OPERATORS: [(&str, Operator); 7] = [
    ("!=", Operator::NotEqual),
    ("<=", Operator::LessOrEqual),
    (">=", Operator::GreaterOrEqual),
    ("=", Operator::Equal),
    ("<", Operator::Less),
    (">", Operator::Greater),
    (":", Operator::Has),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    /// A substring of a text, or an element of a list.
    Has,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Comparison {
    field: FieldPath,
    operator: Operator,
    operand: String,
}

/// A conjunction of comparisons, before it is checked against the fields of a list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter(Vec<Comparison>);

/// Why a text is not a filter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SyntaxError {
    #[error(
        "filter needs a field, an operator and a value in each comparison, such as name=\"Mira Holt\" AND email:example.org"
    )]
    NoComparison,
    #[error("filter has a double quote that is not closed")]
    OpenQuote,
    #[error("filter does not support OR: send one request for each alternative")]
    Or,
    #[error("filter needs AND in upper case")]
    LowerCaseAnd,
    #[error("filter needs AND between comparisons, and double quotes around a value with spaces")]
    NoAnd,
    #[error("filter has more than {COMPARISONS_MAX} comparisons")]
    TooLong,
}

impl Filter {
    /// # Errors
    /// See [`SyntaxError`].
    pub fn parse(text: &str) -> Result<Self, SyntaxError> {
        let mut comparisons = Vec::new();
        let mut input = text.trim();
        loop {
            let (comparison, rest) = split_comparison(input)?;
            if comparisons.len() == COMPARISONS_MAX {
                return Err(SyntaxError::TooLong);
            }
            comparisons.push(comparison);

            let rest = rest.trim_start();
            if rest.is_empty() {
                return Ok(Self(comparisons));
            }
            input = skip_and(rest)?;
        }
    }

    /// The names of the fields that it compares.
    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.0
            .iter()
            .map(|comparison| comparison.field.name.as_str())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Splits off a field, an operator and an operand.
fn split_comparison(text: &str) -> Result<(Comparison, &str), SyntaxError> {
    let ends_field = |c: char| c.is_whitespace() || "!<>=:".contains(c);
    let (field, rest) = text.split_at(text.find(ends_field).unwrap_or(text.len()));
    if field.is_empty() {
        return Err(SyntaxError::NoComparison);
    }

    let rest = rest.trim_start();
    let (operator, rest) = OPERATORS
        .iter()
        .find_map(|(symbol, operator)| Some((*operator, rest.strip_prefix(*symbol)?)))
        .ok_or(SyntaxError::NoComparison)?;
    let (operand, rest) = split_operand(rest.trim_start())?;

    let comparison = Comparison {
        field: FieldPath::parse(field),
        operator,
        operand,
    };
    Ok((comparison, rest))
}

/// The text after the `AND` between two comparisons.
fn skip_and(text: &str) -> Result<&str, SyntaxError> {
    let (word, rest) = split_word(text);
    match word {
        "AND" => Ok(rest.trim_start()),
        _ if word.eq_ignore_ascii_case("and") => Err(SyntaxError::LowerCaseAnd),
        _ if word.eq_ignore_ascii_case("or") => Err(SyntaxError::Or),
        _ => Err(SyntaxError::NoAnd),
    }
}

fn split_word(text: &str) -> (&str, &str) {
    text.split_at(text.find(char::is_whitespace).unwrap_or(text.len()))
}

/// Splits off an operand, which is a word or a quoted string.
fn split_operand(text: &str) -> Result<(String, &str), SyntaxError> {
    let Some(quoted) = text.strip_prefix('"') else {
        return match split_word(text) {
            ("", _) => Err(SyntaxError::NoComparison),
            (word, rest) => Ok((word.to_owned(), rest)),
        };
    };

    let mut operand = String::new();
    let mut chars = quoted.char_indices();
    while let Some((at, c)) = chars.next() {
        match c {
            '"' => return Ok((operand, quoted.get(at + 1..).unwrap_or_default())),
            '\\' => operand.push(chars.next().ok_or(SyntaxError::OpenQuote)?.1),
            c => operand.push(c),
        }
    }
    Err(SyntaxError::OpenQuote)
}
