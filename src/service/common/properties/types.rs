//! The types that a system property can have.
//!
//! Each type also defines the fallback for an invalid value that an earlier release stored. The
//! fallbacks match how those releases read the value, so that an upgrade neither opens access nor
//! starts deleting data.

use std::fmt::Display;
use std::ops::RangeInclusive;

use hearth_state::properties::boolean;

use super::property::{Control, Kind, Type};

/// Checks a text. The error completes "... must be".
pub type Check = fn(&str) -> Result<(), &'static str>;

/// `true` or `false`, in any letter case.
pub struct Flag {
    default: bool,
    fallback: bool,
}

impl Flag {
    /// COMPAT(openfire): invalid stored text means false, whatever the default is.
    pub const fn new(default: bool) -> Self {
        Self {
            default,
            fallback: false,
        }
    }

    /// Invalid stored text means the default.
    pub const fn or_default(mut self) -> Self {
        self.fallback = self.default;
        self
    }
}

fn parse_flag(text: &str) -> Result<bool, String> {
    boolean::parse(text).ok_or_else(|| "true or false".to_owned())
}

impl Type for Flag {
    type Value<'s> = bool;

    const KIND: Kind = Kind::Bool;

    fn control(&self) -> Control {
        Control::Checkbox
    }

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        parse_flag(text)
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        self.default
    }

    fn fallback<'s>(&self, _: &'s str) -> Self::Value<'s> {
        self.fallback
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        Some(value.to_string())
    }
}

/// A [`Flag`] whose default depends on other settings.
pub struct OptionalFlag;

impl Type for OptionalFlag {
    type Value<'s> = Option<bool>;

    const KIND: Kind = Kind::Bool;

    fn control(&self) -> Control {
        Control::Select(vec!["true", "false"])
    }

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        parse_flag(text).map(Some)
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        None
    }

    fn fallback<'s>(&self, _: &'s str) -> Self::Value<'s> {
        Some(false)
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        value.map(|value| value.to_string())
    }
}

/// An [`Integer`] whose default comes from elsewhere.
pub struct OptionalInteger(pub(super) Integer<u32>);

impl Type for OptionalInteger {
    type Value<'s> = Option<u32>;

    const KIND: Kind = Kind::Number;

    fn control(&self) -> Control {
        self.0.control()
    }

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        self.0.parse(text).map(Some)
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        None
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        value.map(|value| value.to_string())
    }
}

/// A decimal integer within a range.
pub struct Integer<N> {
    default: N,
    range: RangeInclusive<N>,
    is_clamped: bool,
}

impl<N: Copy> Integer<N> {
    /// Invalid stored text means the default.
    pub const fn new(default: N, range: RangeInclusive<N>) -> Self {
        Self {
            default,
            range,
            is_clamped: false,
        }
    }

    /// A stored integer outside the range means the nearest bound.
    pub(crate) const fn clamped(mut self) -> Self {
        self.is_clamped = true;
        self
    }
}

impl<N: Copy + Sync + Display + PartialOrd + Into<i128> + TryFrom<i128>> Type for Integer<N> {
    type Value<'s> = N;

    const KIND: Kind = Kind::Number;

    fn control(&self) -> Control {
        let (min, max) = (*self.range.start(), *self.range.end());
        Control::Number {
            min: min.into(),
            max: max.into(),
        }
    }

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        let (min, max) = (self.range.start(), self.range.end());
        let number = text.parse::<i128>().ok();
        let number = number.and_then(|number| N::try_from(number).ok());
        let number = number.filter(|number| self.range.contains(number));
        number.ok_or_else(|| format!("an integer from {min} to {max}"))
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        self.default
    }

    fn fallback<'s>(&self, invalid: &'s str) -> Self::Value<'s> {
        let (min, max) = (*self.range.start(), *self.range.end());
        let lowest: i128 = min.into();
        match invalid.parse::<i128>() {
            Ok(number) if self.is_clamped && number < lowest => min,
            Ok(_) if self.is_clamped => max,
            _ => self.default,
        }
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        Some(value.to_string())
    }
}

/// One of a fixed set of words, in any letter case.
pub struct Choice<E: 'static> {
    pub options: &'static [(&'static str, E)],
    pub default: E,
    pub fallback: E,
}

impl<E: Copy + Sync + PartialEq> Type for Choice<E> {
    type Value<'s> = E;

    const KIND: Kind = Kind::Text;

    fn control(&self) -> Control {
        Control::Select(self.options.iter().map(|(name, _)| *name).collect())
    }

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        let mut options = self.options.iter();
        let found = options.find(|(name, _)| name.eq_ignore_ascii_case(text));
        found.map(|(_, value)| *value).ok_or_else(|| {
            let names: Vec<&str> = self.options.iter().map(|(name, _)| *name).collect();
            names.join(" or ")
        })
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        self.default
    }

    fn fallback<'s>(&self, _: &'s str) -> Self::Value<'s> {
        self.fallback
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        let found = self.options.iter().find(|(_, option)| *option == value);
        found.map(|(name, _)| (*name).to_owned())
    }
}

/// A text. The value is `None` if the text is blank, or unset without a default.
pub struct Text {
    default: Option<&'static str>,
    check: Option<Check>,
    keeps_invalid: bool,
}

impl Text {
    pub(crate) const OPTIONAL: Self = Self {
        default: None,
        check: None,
        keeps_invalid: false,
    };

    pub const fn new(default: &'static str) -> Self {
        Self {
            default: Some(default),
            ..Self::OPTIONAL
        }
    }

    /// A text that is not blank must pass `check`. Invalid stored text means the default.
    pub(crate) const fn checked(mut self, check: Check) -> Self {
        self.check = Some(check);
        self
    }

    /// Invalid stored text reaches the reader, which reports an error. Use this where the default
    /// would grant more access.
    pub(crate) const fn fail_closed(mut self) -> Self {
        self.keeps_invalid = true;
        self
    }
}

impl Type for Text {
    type Value<'s> = Option<&'s str>;

    const KIND: Kind = Kind::Text;

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        if text.trim().is_empty() {
            return Ok(None);
        }
        self.check.map_or(Ok(()), |check| check(text))?;
        Ok(Some(text))
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        self.default
    }

    fn fallback<'s>(&self, invalid: &'s str) -> Self::Value<'s> {
        match self.keeps_invalid {
            true => Some(invalid),
            false => self.default,
        }
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        value.map(str::to_owned)
    }
}

/// A comma-separated list.
pub struct List {
    default: &'static str,
    check: Check,
}

impl List {
    /// Every entry must pass `check`. Invalid stored entries stay in the list and match nothing,
    /// because an empty allowlist would allow everyone.
    pub const fn new(default: &'static str, check: Check) -> Self {
        Self { default, check }
    }
}

/// The value of a [`List`].
#[derive(Clone, Copy, Debug)]
pub struct Entries<'s>(&'s str);

impl<'s> Entries<'s> {
    pub fn iter(self) -> impl Iterator<Item = &'s str> {
        let entries = self.0.split(',').map(str::trim);
        entries.filter(|entry| !entry.is_empty())
    }

    pub fn as_str(self) -> &'s str {
        self.0
    }
}

impl Type for List {
    type Value<'s> = Entries<'s>;

    const KIND: Kind = Kind::List;

    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String> {
        for entry in Entries(text).iter() {
            (self.check)(entry)
                .map_err(|what| format!("a comma-separated list, and {entry:?} is not {what}"))?;
        }
        Ok(Entries(text))
    }

    fn default<'s>(&self) -> Self::Value<'s> {
        Entries(self.default)
    }

    fn fallback<'s>(&self, invalid: &'s str) -> Self::Value<'s> {
        Entries(invalid)
    }

    fn format(&self, value: Self::Value<'_>) -> Option<String> {
        let entries: Vec<&str> = value.iter().collect();
        (!entries.is_empty()).then(|| entries.join(","))
    }
}
