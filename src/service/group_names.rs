//! Group names are compared exactly, but some of Openfire's databases ignore case and accents.

use std::collections::HashMap;

use hearth_state::State;
use unicode_normalization::UnicodeNormalization;

/// The pairs of names that differ only in letter case.
pub fn case_variants<'n>(
    names: impl Iterator<Item = &'n str>,
) -> impl Iterator<Item = (&'n str, &'n str)> {
    let mut seen = HashMap::new();
    names.filter_map(move |name| Some((seen.insert(name.to_lowercase(), name)?, name)))
}

pub fn without_accents(name: &str) -> String {
    let is_accent = |c: &char| ('\u{300}'..='\u{36f}').contains(c);
    name.nfd().filter(|c| !is_accent(c)).collect()
}

/// The message of the health check.
pub(crate) fn warning(state: &State) -> Option<String> {
    let (one, other) = case_variants(state.groups.iter().map(|(name, _)| &**name)).next()?;
    Some(format!(
        "the groups {one:?} and {other:?} differ only in letter case, but have separate members, rules and permissions"
    ))
}
