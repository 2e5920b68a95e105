//! Which items of a list are wanted: `email:"@example.org" AND properties.shift="night"`. It is a part
//! of the language of AIP-160.

use serde_json::Value;

use super::value::{self, number};

/// The most comparisons in a filter.
const COMPARISONS_MAX: usize = 10;

/// Longer signs come before those that they begin with.
const SIGNS: [(&str, Sign); 7] = [
    ("!=", Sign::IsNot),
    ("<=", Sign::AtMost),
    (">=", Sign::AtLeast),
    ("=", Sign::Is),
    ("<", Sign::Below),
    (">", Sign::Above),
    (":", Sign::Has),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sign {
    Is,
    IsNot,
    Below,
    AtMost,
    Above,
    AtLeast,
    /// A text contains this, or a list has it.
    Has,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Comparison {
    field: String,
    sign: Sign,
    with: String,
}

/// All of it must be true.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter(Vec<Comparison>);

impl Filter {
    /// `None` if the text is no filter.
    pub fn parse(text: &str) -> Option<Self> {
        let (mut all, mut rest) = (Vec::new(), text.trim());
        loop {
            let is_end = |c: char| c.is_whitespace() || "!<>=:".contains(c);
            let (field, behind) = rest.split_at(rest.find(is_end)?);
            let behind = behind.trim_start();
            let found = |(text, sign): &(&str, Sign)| Some((*sign, behind.strip_prefix(*text)?));
            let (sign, behind) = SIGNS.iter().find_map(found)?;
            let (with, behind) = operand(behind.trim_start())?;
            if field.is_empty() || all.len() == COMPARISONS_MAX {
                return None;
            }
            let field = field.to_owned();
            all.push(Comparison { field, sign, with });
            rest = behind.trim_start();
            if rest.is_empty() {
                return Some(Self(all));
            }
            rest = rest.strip_prefix("AND")?;
            rest = rest.strip_prefix(char::is_whitespace)?.trim_start();
        }
    }

    pub fn fields(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|one| one.field.as_str())
    }

    pub fn fits(&self, item: &Value) -> bool {
        self.0.iter().all(|one| {
            let found = value::at(item, &one.field);
            fits(found, one.sign, &one.with)
        })
    }
}

/// What a comparison is with: a word, or a text in quotes. The rest follows.
fn operand(text: &str) -> Option<(String, &str)> {
    let Some(quoted) = text.strip_prefix('"') else {
        let end = text.find(char::is_whitespace).unwrap_or(text.len());
        let (word, rest) = text.split_at(end);
        return (!word.is_empty()).then(|| (word.to_owned(), rest));
    };
    let (mut with, mut letters) = (String::new(), quoted.char_indices());
    while let Some((at, letter)) = letters.next() {
        match letter {
            '"' => return Some((with, quoted.get(at + 1..)?)),
            '\\' => with.push(letters.next()?.1),
            letter => with.push(letter),
        }
    }
    None
}

fn fits(found: &Value, sign: Sign, with: &str) -> bool {
    use std::cmp::Ordering::{Equal, Greater, Less};
    if let Value::Array(items) = found {
        let has = items.iter().any(|item| fits(item, Sign::Is, with));
        return match sign {
            Sign::Is | Sign::Has => has,
            Sign::IsNot => !has,
            _ => false,
        };
    }
    let order = match found {
        Value::Null => Some("".cmp(with)),
        Value::Bool(is) => crate::state::properties::boolean::parse(with).map(|with| is.cmp(&with)),
        Value::String(text) => Some(text.as_str().cmp(with)),
        Value::Number(own) => {
            let both = own.as_f64().zip(number(with));
            both.and_then(|(own, with)| own.partial_cmp(&with))
        }
        Value::Array(_) | Value::Object(_) => None,
    };
    match sign {
        Sign::Is => order == Some(Equal),
        Sign::IsNot => order != Some(Equal),
        Sign::Below => order == Some(Less),
        Sign::AtMost => matches!(order, Some(Less | Equal)),
        Sign::Above => order == Some(Greater),
        Sign::AtLeast => matches!(order, Some(Greater | Equal)),
        Sign::Has => match found {
            Value::String(text) => text.to_lowercase().contains(&with.to_lowercase()),
            _ => order == Some(Equal),
        },
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_filter_compares_texts_numbers_lists_and_properties() {
        let item = json!({
            "name": "Mira \"M\" Holt", "email": "M@x.org", "priority": 5, "secure": true, "members": ["ann", "bob"],
            "begun": 1_700_000_000_000_i64, "properties": [{ "key": "shift", "value": "night" }],
        });
        for (filter, expected) in [
            (r#"name="Mira \"M\" Holt""#, true),
            ("email:m@X", true),
            ("email=m@x.org", false),
            ("priority>=5 AND priority<6 AND priority!=7", true),
            ("priority>40", false),
            ("secure=true", true),
            ("members:bob", true),
            ("members!=bob", false),
            (
                "begun>2023-11-14T00:00:00Z AND begun<2024-01-01T00:00:00Z",
                true,
            ),
            (r#"properties.shift = "night""#, true),
            ("properties.floor=2", false),
            ("nickname=\"\"", true),
        ] {
            let parsed = Filter::parse(filter);
            assert_eq!(
                parsed.map(|parsed| parsed.fits(&item)),
                Some(expected),
                "{filter}"
            );
        }
        for bad in [
            "",
            "name",
            "=x",
            "name=",
            "a=1 OR b=2",
            "a=1 ANDb=2",
            "a=\"x",
            "a=1 AND",
        ] {
            assert_eq!(Filter::parse(bad), None, "{bad}");
        }
    }
}
