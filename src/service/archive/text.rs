//! Text search in archived messages. There is no index: a search reads one archive through.

use hearth_state::messages::Archived;
use stringprep::tables::commonly_mapped_to_nothing;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::decompose_compatible;

use super::Content;
use crate::{Invalid, folding};

/// The longest search text, in characters.
const TEXT_MAX: usize = 200;

/// Matches the messages whose body contains all of some words, in any order and ignoring case
/// and accents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextFilter {
    words: Vec<String>,
}

impl TextFilter {
    /// `None` for a blank text.
    ///
    /// # Errors
    /// The text is too long.
    pub fn parse(text: &str) -> Result<Option<Self>, Invalid> {
        Invalid::check_length(text, TEXT_MAX, "the search text", "")?;
        let words: Vec<String> = fold(text).split_whitespace().map(str::to_owned).collect();
        Ok((!words.is_empty()).then_some(Self { words }))
    }

    pub(super) fn matches(&self, archived: &Archived) -> bool {
        self.may_match(archived)
            && Content::of(archived)
                .bodies()
                .any(|body| self.matches_text(&body.text()))
    }

    /// Rules out most messages by their XML text, without parsing it.
    pub(super) fn may_match(&self, archived: &Archived) -> bool {
        let xml = fold(&archived.message.stanza);
        let words = self.words.iter();
        let mut parts = words.flat_map(|word| word.split(['&', '<', '>', '\'', '"']));
        parts.all(|part| xml.contains(part))
    }

    pub(super) fn matches_text(&self, text: &str) -> bool {
        let text = fold(text);
        self.words.iter().all(|word| text.contains(word))
    }
}

/// Removes case, accents and typographic variants, independent of the neighbouring characters.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    let mut plain = String::with_capacity(text.len());
    for character in text.nfd().filter(|one| !is_optional(*one)) {
        match character {
            '‘' | '’' | 'ʼ' => plain.push('\''),
            '“' | '”' | '„' => plain.push('"'),
            // Latin ligatures and width variants. Full NFKD can make a text 18 times as long.
            '\u{FB00}'..='\u{FB06}' | '\u{FF01}'..='\u{FFEE}' => {
                decompose_compatible(character, |part| plain.push(part));
            }
            _ => plain.push(character),
        }
    }
    // Recomposed, so that a Hangul syllable or a kana does not match a part of another one.
    folding::fold(plain.chars()).nfc().collect()
}

/// Whether people usually omit a character when they type a word.
fn is_optional(character: char) -> bool {
    match character {
        // Hebrew cantillation marks and vowel points.
        '\u{591}'..='\u{5BD}' | '\u{5BF}' | '\u{5C1}' | '\u{5C2}' | '\u{5C7}' => true,
        // Arabic tatweel, vowel marks and combining hamza.
        '\u{640}' | '\u{64B}'..='\u{65F}' | '\u{670}' => true,
        // Invisible characters, such as the soft hyphen.
        _ => commonly_mapped_to_nothing(character),
    }
}
