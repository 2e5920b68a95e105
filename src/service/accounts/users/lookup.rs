//! Case-insensitive substring search for users by username, full name or email address, and for
//! other objects by their text fields.

use hearth_base::jid::Localpart;
use hearth_state::users::User;

/// The lowercased terms of a search. All of them must match.
#[derive(Clone, Debug)]
pub struct SearchTerms(Vec<String>);

impl SearchTerms {
    /// Splits a query into terms. An empty query matches everything.
    pub fn new(text: &str) -> Self {
        Self(
            text.to_lowercase()
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
        )
    }

    /// Whether each term occurs in the username, the full name or the email address.
    pub fn matches_user(&self, username: &Localpart, user: &User) -> bool {
        self.matches_fields([
            Some(username.as_ref()),
            user.name.as_deref(),
            user.email.as_deref(),
        ])
    }

    /// Whether each term occurs in one of these strings.
    pub fn matches_fields<const N: usize>(&self, texts: [Option<&str>; N]) -> bool {
        let has = |word: &String| texts.iter().flatten().any(|text| contains(text, word));
        self.0.iter().all(has)
    }
}

/// Whether a string contains a lowercase term, ignoring case. Millions of strings may be searched,
/// so ASCII ones are not copied.
fn contains(text: &str, word: &str) -> bool {
    if !text.is_ascii() {
        return text.to_lowercase().contains(word);
    }

    let word = word.as_bytes();
    let Some(first) = word.first() else {
        return true;
    };
    text.as_bytes()
        .windows(word.len())
        .any(|part| part[0].eq_ignore_ascii_case(first) && part.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substrings_match_case_insensitively() {
        for (text, word, is_in) in [
            ("Anna Müller", "müll", true),
            ("ANNA MÜLLER", "müller", true),
            ("anna.mueller@firma.example", "firma", true),
            ("Anna", "anna", true),
            ("Ann", "anna", false),
            ("Anna", "", true),
            ("Anna", "ü", false),
        ] {
            assert_eq!(contains(text, word), is_in, "{text} {word}");
        }
    }
}
