//! Detects mojibake: text in a dump that was decoded with the wrong character encoding.
//!
//! PowerShell causes it with `>`: it decodes the bytes of the dump in a legacy code page, so that
//! `ü` becomes `├╝`. MySQL causes it with a wrong character set.

use encoding_rs::{IBM866, WINDOWS_1252};

use super::row::Row;

/// The upper 128 characters of code pages 437 (US), 850 (Western Europe) and 852 (Central Europe).
const CODE_PAGES: [&str; 3] = [
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜ¢£¥₧ƒáíóúñÑªº¿⌐¬½¼¡«»░▒▓│┤╡╢╖╕╣║╗╝╜╛┐└┴┬├─┼╞╟╚╔╩╦╠═╬╧╨╤╥╙╘╒╓╫╪┘┌█▄▌▐▀αßΓπΣσµτΦΘΩδ∞φε∩≡±≥≤⌠⌡÷≈°∙·√ⁿ²■\u{a0}",
    "ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u{ad}±‗¾¶§÷¸°¨·¹³²■\u{a0}",
    "ÇüéâäůćçłëŐőîŹÄĆÉĹĺôöĽľŚśÖÜŤťŁ×čáíóúĄąŽžĘę¬źČş«»░▒▓│┤ÁÂĚŞ╣║╗╝Żż┐└┴┬├─┼Ăă╚╔╩╦╠═╬¤đĐĎËďŇÍÎě┘┌█▄ŢŮ▀ÓßÔŃńňŠšŔÚŕŰýÝţ´\u{ad}˝˛ˇ˘§÷¸°¨˙űŘř■\u{a0}",
];
/// The number of non-ASCII values to sample.
const SAMPLE_SIZE: u32 = 10_000;

/// Counts intact and garbled non-ASCII values.
#[derive(Default)]
pub(crate) struct MojibakeDetector {
    good: u32,
    garbled: u32,
}

impl MojibakeDetector {
    pub(crate) fn sample(&mut self, row: &Row) {
        if self.good + self.garbled >= SAMPLE_SIZE {
            return;
        }
        let texts = row.values.iter().flatten();
        for text in texts.filter(|text| !text.is_ascii()) {
            match is_mojibake(text) {
                true => self.garbled += 1,
                false => self.good += 1,
            }
        }
    }

    /// Whether most values are garbled. A few may be, because users also quote mojibake in
    /// messages.
    pub(crate) fn is_garbled(&self) -> bool {
        self.garbled > self.good
    }
}

/// Whether the text is valid UTF-8 when it is encoded in one of the code pages.
fn is_mojibake(text: &str) -> bool {
    let known = [WINDOWS_1252, IBM866].into_iter().any(|page| {
        let (bytes, _, has_others) = page.encode(text);
        !has_others && std::str::from_utf8(&bytes).is_ok()
    });
    known || CODE_PAGES.iter().any(|page| is_mojibake_of(page, text))
}

fn is_mojibake_of(page: &str, text: &str) -> bool {
    let byte = |character: char| match character.is_ascii() {
        true => u8::try_from(character).ok(),
        false => {
            let at = page.chars().position(|other| other == character)?;
            u8::try_from(at + 0x80).ok()
        }
    };
    let bytes: Option<Vec<u8>> = text.chars().map(byte).collect();
    bytes.is_some_and(|bytes| std::str::from_utf8(&bytes).is_ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mojibake_is_distinguished_from_real_text() {
        for garbled in ["J├╝rgen", "MÃ¼ller", "Pawe┼é", "╨Ш╨▓╨░╨╜", "đśđ▓đ░đŻ"]
        {
            assert!(is_mojibake(garbled), "{garbled}");
        }
        for good in [
            "Müller",
            "├── src",
            "Иван",
            "李雷",
            "Paweł",
            "50 £",
            "Ça va ?",
            "🎉",
        ] {
            assert!(!is_mojibake(good), "{good}");
        }
    }
}
