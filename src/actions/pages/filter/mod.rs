//! The filter language, a subset of AIP-160: `email:"@example.org" AND properties.shift="night"`.

mod predicate;
#[cfg(test)]
mod tests;

use super::field::FieldPath;

pub use predicate::Predicate;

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

impl Filter {
    /// `None` on a syntax error.
    pub fn parse(text: &str) -> Option<Self> {
        let (mut comparisons, mut input) = (Vec::new(), text.trim());
        loop {
            let is_end = |c: char| c.is_whitespace() || "!<>=:".contains(c);
            let (field, rest) = input.split_at(input.find(is_end)?);
            let rest = rest.trim_start();
            let (operator, rest) = OPERATORS
                .iter()
                .find_map(|(symbol, operator)| Some((*operator, rest.strip_prefix(*symbol)?)))?;
            let (operand, rest) = split_operand(rest.trim_start())?;
            if field.is_empty() || comparisons.len() == COMPARISONS_MAX {
                return None;
            }
            comparisons.push(Comparison {
                field: FieldPath::parse(field),
                operator,
                operand,
            });
            input = rest.trim_start();
            if input.is_empty() {
                return Some(Self(comparisons));
            }
            input = input.strip_prefix("AND")?;
            input = input.strip_prefix(char::is_whitespace)?.trim_start();
        }
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

/// Splits off an operand, which is a word or a quoted string.
fn split_operand(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find(char::is_whitespace).unwrap_or(text.len());
        let (word, rest) = text.split_at(end);
        return (!word.is_empty()).then(|| (word.to_owned(), rest));
    };
    let (mut operand, mut chars) = (String::new(), quoted.char_indices());
    while let Some((at, c)) = chars.next() {
        match c {
            '"' => return Some((operand, quoted.get(at + 1..)?)),
            '\\' => operand.push(chars.next()?.1),
            c => operand.push(c),
        }
    }
    None
}
