//! Finds people by what others know of them: a part of their name or mail address. Other things are found
//! by their texts.

use crate::base::jid::Localpart;
use crate::state::users::User;

/// What somebody is searched by: all of these words, in small letters.
#[derive(Clone, Debug)]
pub struct Words(Vec<String>);

impl Words {
    /// A text without words fits everybody.
    pub fn new(text: &str) -> Self {
        Self(
            text.to_lowercase()
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
        )
    }

    /// Whether each word is a part of the user name, the full name or the mail address.
    pub fn fits(&self, username: &Localpart, user: &User) -> bool {
        let (name, email) = (user.name.as_deref(), user.email.as_deref());
        self.are_in([Some(username.as_ref()), name, email])
    }

    /// Whether each word is a part of one of these texts.
    pub fn are_in<const N: usize>(&self, texts: [Option<&str>; N]) -> bool {
        let has = |word: &String| texts.iter().flatten().any(|text| contains(text, word));
        self.0.iter().all(has)
    }
}

/// Whether a text contains a word in small letters. Millions of texts may be looked at, so those in
/// ASCII are not copied.
fn contains(text: &str, word: &str) -> bool {
    if !text.is_ascii() {
        return text.to_lowercase().contains(word);
    }
    let (text, word) = (text.as_bytes(), word.as_bytes());
    let Some(first) = word.first() else {
        return true;
    };
    text.windows(word.len())
        .any(|part| part[0].eq_ignore_ascii_case(first) && part.eq_ignore_ascii_case(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_part_is_found_in_any_case() {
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
