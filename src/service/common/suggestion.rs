//! Suggests the name that the user probably meant.

/// Longer names are not compared, because the cost is the product of two lengths.
const NAME_MAX_BYTES: usize = 256;
/// How many stored names of one kind are compared with an unknown one.
pub(crate) const MAX_COMPARED: usize = 50_000;

/// `; did you mean "x"?` for the nearest of `known`, or an empty string if none is similar.
pub fn did_you_mean<S: AsRef<str>>(typed: &str, known: impl IntoIterator<Item = S>) -> String {
    match nearest(typed, known) {
        Some((_, name)) => format!("; did you mean {:?}?", name.as_ref()),
        None => String::new(),
    }
}

/// The nearest of `known` with its edit distance, if any is similar. Letter case does not count.
pub fn nearest<S: AsRef<str>>(
    typed: &str,
    known: impl IntoIterator<Item = S>,
) -> Option<(usize, S)> {
    if typed.len() > NAME_MAX_BYTES {
        return None;
    }

    let typed = typed.to_lowercase();
    let max_edits = (typed.chars().count() / 3).clamp(1, 4);
    let similar = known.into_iter().filter_map(|name| {
        let is_comparable = name.as_ref().len().abs_diff(typed.len()) <= max_edits;
        let edits =
            is_comparable.then(|| strsim::osa_distance(&typed, &name.as_ref().to_lowercase()))?;
        (edits <= max_edits).then_some((edits, name))
    });
    similar.min_by_key(|(edits, _)| *edits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_similar_name_is_suggested() {
        let known = ["Contractors", "Contacts", "Sales"];

        assert_eq!(
            did_you_mean("contractors", known),
            r#"; did you mean "Contractors"?"#
        );
        assert_eq!(did_you_mean("Slaes", known), r#"; did you mean "Sales"?"#);
        assert_eq!(did_you_mean("Board", known), "");
    }
}
