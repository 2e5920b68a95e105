//! The parameters of a request, from its query and its form.

use crate::error::ApiError;
use crate::request::dry_run::is_requested;
use crate::request::path::QueryString;

/// Holds secrets, so it has no `Debug`.
pub(crate) struct Parameters {
    query: QueryString,
    form: QueryString,
}

impl Parameters {
    pub(crate) fn read(query: &str, form: &[u8]) -> Self {
        Self {
            query: QueryString::parse(query),
            form: QueryString::parse(&String::from_utf8_lossy(form)),
        }
    }

    /// The first value of the parameter. The query takes precedence over the form.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.query.get(name).or_else(|| self.form.get(name))
    }

    /// Whether the request is a dry run.
    ///
    /// # Errors
    /// The `dryRun` parameter is malformed.
    pub(crate) fn is_dry_run(&self) -> Result<bool, ApiError> {
        Ok(is_requested(&self.query)? | is_requested(&self.form)?)
    }

    pub(crate) fn text(&self, name: &str) -> Option<String> {
        self.get(name).map(str::to_owned)
    }

    /// Splits a value at commas and drops empty parts. Whitespace is not trimmed.
    pub(crate) fn list(&self, name: &str) -> Option<Vec<String>> {
        let parts = |value: &str| {
            let parts = value.split(',').filter(|part| !part.is_empty());
            parts.map(str::to_owned).collect()
        };
        self.get(name).map(parts)
    }
}
