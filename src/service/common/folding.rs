//! Case and accent folding, for sorting and text search.

/// Removes letter case and accents from decomposed text (NFD or NFKD).
pub(crate) fn fold(decomposed: impl Iterator<Item = char>) -> String {
    let mut folded = String::with_capacity(decomposed.size_hint().0);
    for character in decomposed.flat_map(char::to_lowercase) {
        match character {
            // Only the block Combining Diacritical Marks: other scripts write vowels as marks.
            '\u{300}'..='\u{36F}' => {}
            // Unicode has no decomposition for these.
            'ß' => folded.push_str("ss"),
            'æ' => folded.push_str("ae"),
            'œ' => folded.push_str("oe"),
            'đ' | 'ð' => folded.push('d'),
            'ħ' => folded.push('h'),
            'ı' => folded.push('i'),
            'ł' => folded.push('l'),
            'ø' => folded.push('o'),
            'ς' => folded.push('σ'),
            character => folded.push(character),
        }
    }
    folded
}
