//! Parses the `dryRun` query parameter.

use hearth_state::properties::boolean;

use super::path::QueryString;
use crate::error::{ApiError, ErrorKind, Result};

/// The query parameter of all writes that support a dry run.
pub(crate) const DRY_RUN: &str = "dryRun";

/// Whether the query requests a dry run. A typo must not turn it into a real write, so anything
/// that resembles the parameter must be spelled correctly, apart from letter case.
///
/// # Errors
/// 400 if the parameter is misspelled, is not a boolean, or has conflicting values.
pub(crate) fn is_requested(query: &QueryString) -> Result<bool> {
    let mut requested = None;
    for (name, value) in query.iter().filter(|(name, _)| resembles_dry_run(name)) {
        if !name.eq_ignore_ascii_case(DRY_RUN) {
            let message = format!("{name:?} is not a known name; did you mean {DRY_RUN:?}?");
            return Err(ErrorKind::IllegalArgument.with(message, name));
        }

        let value = boolean::parse(value).ok_or_else(|| invalid_parameter(name))?;
        if requested.is_some_and(|before| before != value) {
            return Err(invalid_parameter(name));
        }
        requested = Some(value);
    }
    Ok(requested.unwrap_or(false))
}

fn resembles_dry_run(name: &str) -> bool {
    let letters = name.chars().filter(char::is_ascii_alphabetic);
    let letters: String = letters.map(|c| c.to_ascii_lowercase()).collect();
    letters.starts_with("dry") || letters.contains("dryrun")
}

fn invalid_parameter(name: &str) -> ApiError {
    ErrorKind::IllegalArgument.with("dryRun must be true or false", name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelled_parameter_is_rejected() {
        let requested = |query: &str| is_requested(&QueryString::parse(query).ok()?).ok();
        for (query, expected) in [
            ("", Some(false)),
            ("search=dryRun&laundry=1", Some(false)),
            ("dryRun=false", Some(false)),
            ("x=1&dryRun=true", Some(true)),
            ("dryRun=True&dryRun=true", Some(true)),
            ("dryrun=true", Some(true)),
            ("dryRun=true&dryRun=false", None),
        ] {
            assert_eq!(requested(query), expected, "{query}");
        }
        for name in ["dry_run", "dry-run", "dry", "+dryRun", "isDryRun"] {
            assert_eq!(requested(&format!("{name}=true")), None, "{name}");
        }
        for value in ["", "=", "=1", "=yes", "=treu", "=true+"] {
            assert_eq!(requested(&format!("dryRun{value}")), None, "{value}");
        }
    }
}
