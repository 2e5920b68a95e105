//! Text search in archived messages. There is no index: a search reads one archive through.

use hearth_state::messages::Archived;
use unicode_normalization::UnicodeNormalization;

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

    /// Most messages are ruled out by their XML text, without parsing it.
    pub(super) fn matches(&self, archived: &Archived) -> bool {
        let xml = fold(&archived.message.stanza);
        let words = self.words.iter();
        let mut parts = words.flat_map(|word| word.split(['&', '<', '>', '\'', '"']));
        parts.all(|part| xml.contains(part))
            && Content::of(archived).bodies().any(|body| {
                let text = fold(&body.text());
                self.words.iter().all(|word| text.contains(word))
            })
    }
}

/// Lower case and without accents, independent of the neighbouring characters.
fn fold(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    // Recomposed, so that a Hangul syllable or a kana does not match a part of another one.
    folding::fold(text.nfd()).nfc().collect()
}
