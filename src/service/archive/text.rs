//! Text search in archived messages. There is no index: a search reads one archive through.

use hearth_state::messages::Archived;

use super::Content;
use crate::Invalid;

/// The longest search text, in characters.
const TEXT_MAX: usize = 200;

/// Matches the messages whose body contains all of some words, in any order and ignoring case.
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
        let words: Vec<String> = text.split_whitespace().map(fold).collect();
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

/// Lower case, independent of the neighbouring characters.
fn fold(text: &str) -> String {
    match text.is_ascii() {
        true => text.to_ascii_lowercase(),
        false => text.to_lowercase().replace('ς', "σ"),
    }
}
