//! Text search in archived messages. There is no index: a search reads one archive through.

use hearth_state::messages::Archived;
use stringprep::tables::commonly_mapped_to_nothing;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::decompose_compatible;

use super::Content;
use super::content::XHTML_IM;
use crate::Invalid;
use crate::common::folding;

/// The longest search text, in characters.
const TEXT_MAX: usize = 200;

/// Matches the messages whose body contains some words or phrases, in any order and ignoring case and accents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextFilter {
    /// A text must contain one term of each group.
    groups: Vec<Vec<String>>,
}

impl TextFilter {
    /// Requires all the words of a text, which has no operators. `None` for a blank text.
    ///
    /// # Errors
    /// The text is too long.
    pub fn parse(text: &str) -> Result<Option<Self>, Invalid> {
        Invalid::check_length(text, TEXT_MAX, "the search text", "")?;
        let groups: Vec<_> = fold(text)
            .split_whitespace()
            .map(|word| vec![word.to_owned()])
            .collect();
        Ok((!groups.is_empty()).then_some(Self { groups }))
    }

    /// Requires one term of each group. The terms must come from [`normalize`].
    pub(super) fn from_groups(groups: Vec<Vec<String>>) -> Self {
        Self { groups }
    }

    fn is_met(&self, is_found: impl Fn(&str) -> bool) -> bool {
        self.groups
            .iter()
            .all(|group| group.iter().any(|term| is_found(term)))
    }

    pub(super) fn matches(&self, archived: &Archived) -> bool {
        self.may_match(archived)
            && Content::of(archived)
                .bodies()
                .any(|body| self.matches_text(&body.text()))
    }

    /// Rules out most messages by their XML text, without parsing it.
    pub(super) fn may_match(&self, archived: &Archived) -> bool {
        let stanza = &archived.message.stanza;
        // Markup and JSON escapes can interrupt a word.
        if stanza.contains('\\') || stanza.contains(XHTML_IM) {
            return true;
        }
        let xml = fold(stanza);
        self.is_met(|term| {
            term.split([' ', '&', '<', '>', '\'', '"'])
                .all(|part| xml.contains(part))
        })
    }

    pub(super) fn matches_text(&self, text: &str) -> bool {
        self.matches_parts(&[text])
    }

    /// Each term may be in another part, but a phrase cannot span two.
    pub(super) fn matches_parts(&self, parts: &[impl AsRef<str>]) -> bool {
        let parts: Vec<_> = parts.iter().map(|part| normalize(part.as_ref())).collect();
        self.is_met(|term| parts.iter().any(|part| part.contains(term)))
    }
}

/// The form in which texts are compared: folded, with one space between words.
pub(super) fn normalize(text: &str) -> String {
    fold(text).split_whitespace().collect::<Vec<_>>().join(" ")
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
            // The forms of kaf, yeh and heh that differ between Arabic, Persian and Urdu keyboards.
            '\u{6A9}' => plain.push('\u{643}'),
            '\u{649}' | '\u{6CC}' => plain.push('\u{64A}'),
            '\u{629}' | '\u{6C1}' | '\u{6D5}' => plain.push('\u{647}'),
            // Arabic and Persian digits, whose code points end in their values.
            '\u{660}'..='\u{669}' | '\u{6F0}'..='\u{6F9}' => {
                plain.extend(char::from_digit(u32::from(character) % 16, 10));
            }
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
