//! Type-checks a filter against the fields of a list, and evaluates it on rows.

use std::cmp::Ordering;
use std::ops::Range;

use chrono::{DateTime, Months};
use hearth_base::iso_date::day_or_timestamp;
use hearth_state::properties::boolean;

use super::{Comparison, Filter, Operator};
use crate::automation::pagination::field::{FieldError, FieldPath, FieldType, FieldValue};

/// A filter whose operands have the types of their fields.
#[derive(Debug, Default)]
pub struct Predicate(Vec<Condition>);

#[derive(Debug)]
struct Condition {
    field: FieldPath,
    operator: Operator,
    operand: Operand,
}

#[derive(Debug)]
enum Operand {
    /// `""` for a field that is not a text: the field has no value.
    Null,
    Text(String),
    /// In lower case.
    Substring(String),
    Number(f64),
    Boolean(bool),
    /// A year, month, day or instant in milliseconds, and the milliseconds per unit of the field.
    Period(Range<i64>, i64),
}

impl Filter {
    /// `type_of` knows the fields of the list.
    ///
    /// # Errors
    /// A field is unknown, or an operator or operand does not suit its type.
    pub fn compile(
        &self,
        type_of: impl Fn(&str) -> Option<FieldType>,
    ) -> Result<Predicate, FieldError> {
        let mut conditions = Vec::new();
        for comparison in &self.0 {
            let field = &comparison.field;
            let operand = typed_operand(comparison, field.resolve(&type_of)?);
            conditions.push(Condition {
                field: field.clone(),
                operator: comparison.operator,
                operand: operand
                    .map_err(|reason| field.error(format!("{} {reason}", field.name)))?,
            });
        }
        Ok(Predicate(conditions))
    }
}

fn typed_operand(comparison: &Comparison, field_type: FieldType) -> Result<Operand, &'static str> {
    const DATE: &str = "is a date: compare it with 2027-03-01 or 2027-03-01T09:30:00Z, for example";

    let text = comparison.operand.as_str();
    let operator = comparison.operator;
    let is_equality = matches!(operator, Operator::Equal | Operator::NotEqual);
    let number = || {
        let number = text.parse::<f64>().ok();
        number
            .filter(|number| number.is_finite())
            .map(Operand::Number)
    };
    let date = |unit| period(text).map(|period| Operand::Period(period, unit));

    match field_type {
        FieldType::Text | FieldType::IsoDate if operator == Operator::Has => {
            Ok(Operand::Substring(text.to_lowercase()))
        }
        FieldType::Text => Ok(Operand::Text(text.to_owned())),
        FieldType::TextList if is_equality || operator == Operator::Has => {
            Ok(Operand::Text(text.to_owned()))
        }
        FieldType::TextList => Err("is a list: use : or != to test for an element"),
        _ if is_equality && text.is_empty() => Ok(Operand::Null),
        FieldType::Integer => number().ok_or("is a number: compare it with a number"),
        FieldType::Boolean => {
            let value = boolean::parse(text).map(Operand::Boolean);
            value.ok_or("is a boolean: compare it with true or false")
        }
        FieldType::UnixMillis => date(1).or_else(number).ok_or(DATE),
        FieldType::UnixSeconds => date(1000).or_else(number).ok_or(DATE),
        FieldType::IsoDate => date(1).ok_or(DATE),
        FieldType::Properties | FieldType::Object | FieldType::Unlisted => {
            Err("cannot be compared")
        }
    }
}

/// The milliseconds that an ISO 8601 year, month, day or instant covers. The default zone is UTC.
fn period(text: &str) -> Option<Range<i64>> {
    let (first_day, months) = match text.as_bytes() {
        [b'0'..=b'9', _, _, _] => (format!("{text}-01-01"), 12),
        [_, _, _, _, b'-', _, _] => (format!("{text}-01"), 1),
        _ => return day_or_timestamp(text).map(|time| time.first.0..time.last.0 + 1),
    };

    let start = DateTime::from_timestamp_millis(day_or_timestamp(&first_day)?.first.0)?;
    let end = start.checked_add_months(Months::new(months))?;
    Some(start.timestamp_millis()..end.timestamp_millis())
}

impl Predicate {
    /// `value_of` reads a field of the row.
    pub fn matches<'r>(&self, value_of: impl Fn(&FieldPath) -> FieldValue<'r>) -> bool {
        self.0.iter().all(|one| one.matches(&value_of(&one.field)))
    }
}

impl Condition {
    fn matches(&self, value: &FieldValue) -> bool {
        let order = || self.operand.compare(value);
        match self.operator {
            Operator::Equal | Operator::Has => self.operand.accepts(value),
            Operator::NotEqual => !self.operand.accepts(value),
            Operator::Less => order().is_some_and(Ordering::is_lt),
            Operator::LessOrEqual => order().is_some_and(Ordering::is_le),
            Operator::Greater => order().is_some_and(Ordering::is_gt),
            Operator::GreaterOrEqual => order().is_some_and(Ordering::is_ge),
        }
    }
}

impl Operand {
    /// Evaluates `=` and `:`.
    fn accepts(&self, value: &FieldValue) -> bool {
        match (self, value) {
            (Self::Null, value) => matches!(value, FieldValue::Null),
            (Self::Substring(part), FieldValue::Text(text)) => {
                text.to_lowercase().contains(part.as_str())
            }
            (Self::Substring(part), _) => part.is_empty(),
            (Self::Text(wanted), FieldValue::List(items)) => {
                items.iter().any(|item| **item == **wanted)
            }
            (Self::Period(period, unit), value) => {
                millis(value, *unit).is_some_and(|millis| period.contains(&millis))
            }
            _ => self.compare(value) == Some(Ordering::Equal),
        }
    }

    /// How the value compares with this operand. A missing text is empty, and other missing values
    /// have no order.
    fn compare(&self, value: &FieldValue) -> Option<Ordering> {
        match (value, self) {
            (FieldValue::Null, Self::Text(other)) => Some("".cmp(other.as_str())),
            (FieldValue::Text(text), Self::Text(other)) => Some(str::cmp(text, other)),
            (FieldValue::Boolean(value), Self::Boolean(other)) => Some(value.cmp(other)),
            (FieldValue::Integer(number), Self::Number(other)) => {
                (*number as f64).partial_cmp(other)
            }
            (value, Self::Period(period, unit)) => Some(millis(value, *unit)?.cmp(&period.start)),
            _ => None,
        }
    }
}

fn millis(value: &FieldValue, unit: i64) -> Option<i64> {
    match value {
        FieldValue::Integer(number) => number.checked_mul(unit),
        FieldValue::Text(text) => Some(DateTime::parse_from_rfc3339(text).ok()?.timestamp_millis()),
        _ => None,
    }
}
