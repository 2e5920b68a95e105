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
        let (mut comparisons, mut input) = (Vec::new(), text.trim());
        loop {
            let is_end = |c: char| c.is_whitespace() || "!<>=:".contains(c);
            let (field, rest) = input.split_at(input.find(is_end).unwrap_or(input.len()));
            let rest = rest.trim_start();
            let (operator, rest) = OPERATORS
                .iter()
                .find_map(|(symbol, operator)| Some((*operator, rest.strip_prefix(*symbol)?)))
                .filter(|_| !field.is_empty())
                .ok_or(SyntaxError::NoComparison)?;
            let (operand, rest) = split_operand(rest.trim_start())?;
            if comparisons.len() == COMPARISONS_MAX {
                return Err(SyntaxError::TooLong);
            }
            comparisons.push(Comparison {
                field: FieldPath::parse(field),
                operator,
                operand,
            });
            input = rest.trim_start();
            if input.is_empty() {
                return Ok(Self(comparisons));
            }
            let (word, rest) = split_word(input);
            input = match word {
                "AND" => rest.trim_start(),
                _ if word.eq_ignore_ascii_case("and") => return Err(SyntaxError::LowerCaseAnd),
                _ if word.eq_ignore_ascii_case("or") => return Err(SyntaxError::Or),
                _ => return Err(SyntaxError::NoAnd),
            };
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
    let (mut operand, mut chars) = (String::new(), quoted.char_indices());
    while let Some((at, c)) = chars.next() {
        match c {
            '"' => return Ok((operand, quoted.get(at + 1..).unwrap_or_default())),
            '\\' => operand.push(chars.next().ok_or(SyntaxError::OpenQuote)?.1),
            c => operand.push(c),
        }
    }
    Err(SyntaxError::OpenQuote)
}
