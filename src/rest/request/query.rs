//! The types of query parameters.

use hearth_state::properties::boolean;

use super::QueryString;
use crate::error::ErrorKind::IllegalArgument;
use crate::error::Result;
use crate::routes::{Parameter, ValueType};

/// A struct of query parameters. Derive it.
pub(crate) trait Parameters: Sized {
    const ALL: &[Parameter];

    fn read(query: &QueryString) -> Result<Self>;
}

/// The type of a query parameter.
pub(crate) trait QueryValue: Sized {
    const TYPE: ValueType;

    /// Reads the parameter, which may be absent. Of several values, the first counts.
    fn read(query: &QueryString, name: &str) -> Result<Self>;
}

impl QueryValue for Option<String> {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(query.get(name).map(str::to_owned))
    }
}

/// Empty if the parameter is absent.
impl QueryValue for String {
    const TYPE: ValueType = ValueType::Text;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(query.get(name).unwrap_or_default().to_owned())
    }
}

impl QueryValue for Vec<String> {
    const TYPE: ValueType = ValueType::List;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let values = query.iter().filter(|(key, _)| *key == name);
        let values = values.flat_map(|(_, value)| value.split(','));
        Ok(values.map(|value| value.trim().to_owned()).collect())
    }
}

/// False if the parameter is absent.
impl QueryValue for bool {
    const TYPE: ValueType = ValueType::Boolean;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let text = query.get(name).unwrap_or("false");
        text.parse()
            .map_err(|_| IllegalArgument.with(format!("{name} must be true or false"), text))
    }
}

/// `true` or `false` in any letter case; the pipeline has refused other values. False if the parameter is absent.
#[derive(Clone, Copy)]
pub(crate) struct Flag(pub bool);

impl QueryValue for Flag {
    const TYPE: ValueType = ValueType::Boolean;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(Self(query.get(name).is_some_and(boolean::is_true)))
    }
}

impl QueryValue for Option<Flag> {
    const TYPE: ValueType = ValueType::Boolean;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        Ok(query.get(name).map(|text| Flag(boolean::is_true(text))))
    }
}

/// A whole number in a range. It has its default if the parameter is absent or empty.
#[derive(Clone, Copy)]
pub(crate) struct Number<const MIN: usize, const MAX: usize, const DEFAULT: usize>(pub usize);

impl<const MIN: usize, const MAX: usize, const DEFAULT: usize> QueryValue
    for Number<MIN, MAX, DEFAULT>
{
    const TYPE: ValueType = ValueType::Integer;

    fn read(query: &QueryString, name: &str) -> Result<Self> {
        let text = query.get(name).unwrap_or_default();
        match text.parse() {
            _ if text.is_empty() => Ok(Self(DEFAULT)),
            Ok(number) if (MIN..=MAX).contains(&number) => Ok(Self(number)),
            _ => {
                Err(IllegalArgument
                    .with(format!("{name} must be a number from {MIN} to {MAX}"), text))
            }
        }
    }
}
