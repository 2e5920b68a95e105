//! [`Property`], the typed accessor for the system properties that Hearth acts on.

use hearth_state::State;

/// The type of a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Bool,
    Number,
    /// Separated by commas.
    List,
    Text,
}

/// How a value is entered in a form.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Control {
    Checkbox,
    Select(Vec<&'static str>),
    Number { min: i128, max: i128 },
    Text,
}

/// The type of a property, including its default and its valid range.
pub trait Type: Sync {
    type Value<'s>;

    const KIND: Kind;

    /// # Errors
    /// A description of the valid values, which completes "... must be".
    fn parse<'s>(&self, text: &'s str) -> Result<Self::Value<'s>, String>;

    fn default<'s>(&self) -> Self::Value<'s>;

    /// The value to use for stored text that does not parse. Earlier releases stored any text.
    fn fallback<'s>(&self, _invalid: &'s str) -> Self::Value<'s> {
        self.default()
    }

    fn control(&self) -> Control {
        Control::Text
    }

    /// The value as the API and the console show it.
    fn format(&self, value: Self::Value<'_>) -> Option<String>;
}

/// A declared property. All declarations are in [`super::catalog`].
pub struct Property<T> {
    pub key: &'static str,
    description: &'static str,
    value_type: T,
    is_listed: bool,
    is_trimmed: bool,
}

impl<T: Type> Property<T> {
    pub(super) const fn new(key: &'static str, description: &'static str, value_type: T) -> Self {
        Self {
            key,
            description,
            value_type,
            is_listed: false,
            is_trimmed: false,
        }
    }

    /// COMPAT(openfire): the API lists the property even when it is not stored.
    pub(super) const fn listed(mut self) -> Self {
        self.is_listed = true;
        self
    }

    /// Surrounding whitespace is ignored, and a blank value counts as unset.
    pub(super) const fn trimmed(mut self) -> Self {
        self.is_trimmed = true;
        self
    }

    /// The value in effect. An invalid stored value yields the fallback of the type.
    pub fn get<'s>(&self, state: &'s State) -> T::Value<'s> {
        self.resolve(state.properties.value(self.key))
    }

    pub fn default_value(&self) -> T::Value<'static> {
        self.value_type.default()
    }

    fn resolve<'s>(&self, stored: Option<&'s str>) -> T::Value<'s> {
        match stored.and_then(|text| self.significant(text)) {
            None => self.value_type.default(),
            Some(text) => {
                let parsed = self.value_type.parse(text);
                parsed.unwrap_or_else(|_| self.value_type.fallback(text))
            }
        }
    }

    fn significant<'s>(&self, text: &'s str) -> Option<&'s str> {
        match self.is_trimmed {
            true => Some(text.trim()).filter(|text| !text.is_empty()),
            false => Some(text),
        }
    }
}

/// A [`Property`] of any type, for code that handles properties by key.
pub trait AnyProperty: Sync {
    fn key(&self) -> &'static str;

    fn description(&self) -> &'static str;

    fn kind(&self) -> Kind;

    fn control(&self) -> Control;

    fn is_listed(&self) -> bool;

    /// # Errors
    /// As [`Type::parse`].
    fn validate(&self, text: &str) -> Result<(), String>;

    /// The value in effect for this stored text, formatted.
    fn effective(&self, stored: Option<&str>) -> Option<String>;
}

impl<T: Type> AnyProperty for Property<T> {
    fn key(&self) -> &'static str {
        self.key
    }

    fn description(&self) -> &'static str {
        self.description.trim().trim_end_matches('.')
    }

    fn kind(&self) -> Kind {
        T::KIND
    }

    fn control(&self) -> Control {
        self.value_type.control()
    }

    fn is_listed(&self) -> bool {
        self.is_listed
    }

    fn validate(&self, text: &str) -> Result<(), String> {
        let text = self.significant(text);
        text.map_or(Ok(()), |text| self.value_type.parse(text).map(drop))
    }

    fn effective(&self, stored: Option<&str>) -> Option<String> {
        self.value_type.format(self.resolve(stored))
    }
}
