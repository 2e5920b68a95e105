//! Copies text into a body and replaces the characters that its format escapes.
//!
//! Long lists are mostly text without such characters, so it is copied in runs.

/// For each byte, whether a character that begins with it may need escaping. Most strings are
/// short, and for those a lookup table is faster than comparisons.
pub(crate) type Special = [bool; 256];

/// The table of the bytes that match a pattern.
macro_rules! special {
    ($pattern:pat) => {{
        let mut table = [false; 256];
        let mut byte = 0;
        while byte < table.len() {
            table[byte] = matches!(byte as u8, $pattern);
            byte += 1;
        }
        table
    }};
}

pub(crate) use special;

/// Appends `text` to `out`. Each character whose first byte is `special` is left to `escape`.
pub(crate) fn append(
    out: &mut String,
    text: &str,
    special: &Special,
    escape: impl Fn(&mut String, char),
) {
    let special = |byte| special[usize::from(byte)];
    // Scanning all bytes without an early exit is faster.
    if !text.bytes().fold(false, |any, byte| any | special(byte)) {
        return out.push_str(text);
    }
    let mut rest = text;
    while let Some(at) = rest.bytes().position(special) {
        let (plain, from) = rest.split_at(at);
        out.push_str(plain);
        let mut chars = from.chars();
        chars.next().into_iter().for_each(|c| escape(out, c));
        rest = chars.as_str();
    }
    out.push_str(rest);
}
