//! Normalizes and compares distinguished names (DNs), which servers can spell in several ways (RFC
//! 4514).

use sha2::{Digest, Sha256};

/// A hash of a normalized DN. Equivalent DNs have the same key.
pub type DnKey = [u8; 16];

/// The key of a DN. It ignores case, spaces around separators, and how characters are escaped.
pub fn key(dn: &str) -> DnKey {
    let mut normal = Vec::with_capacity(dn.len());
    // The length of the output without trailing spaces.
    let mut end = 0;
    let mut rest = dn.chars();
    while let Some(c) = rest.next() {
        match c {
            '\\' => {
                let text = rest.as_str();
                let code = text
                    .get(..2)
                    .filter(|code| code.chars().all(|c| c.is_ascii_hexdigit()));
                let code = code.and_then(|code| u8::from_str_radix(code, 16).ok());
                match code {
                    Some(code) => {
                        push_byte(&mut normal, code);
                        rest = text.get(2..).unwrap_or_default().chars();
                    }
                    None => push(&mut normal, rest.next().unwrap_or('\\')),
                }
                end = normal.len();
            }
            // A zero byte marks a separator, to distinguish it from an escaped one.
            ',' | ';' | '=' | '+' => {
                normal.truncate(end);
                normal.extend([0, u8::try_from(c).unwrap_or(b',')]);
                end = normal.len();
                rest = rest.as_str().trim_start().chars();
            }
            c => {
                push(&mut normal, c);
                if c != ' ' {
                    end = normal.len();
                }
            }
        }
    }
    normal.truncate(end);
    // Escaped bytes may form one multi-byte character, so decode before lowercasing.
    let normal = String::from_utf8_lossy(&normal).to_lowercase();
    let digest: [u8; 32] = Sha256::digest(normal).into();
    let mut key = DnKey::default();
    key.copy_from_slice(digest.split_at(size_of::<DnKey>()).0);
    key
}

fn push(bytes: &mut Vec<u8>, c: char) {
    for byte in c.encode_utf8(&mut [0; 4]).bytes() {
        push_byte(bytes, byte);
    }
}

/// Doubles a zero byte in a value, so that it cannot be mistaken for a separator mark.
fn push_byte(bytes: &mut Vec<u8>, byte: u8) {
    bytes.push(byte);
    if byte == 0 {
        bytes.push(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equivalent_dns_have_the_same_key() {
        let same = [
            "CN=Müller\\, Ann,OU=People,DC=example",
            "cn=M\\C3\\BCller\\2C Ann, ou=People , dc=EXAMPLE",
            "cn = m\\c3\\9cller\\, ann,ou=people,dc=example",
        ];
        assert!(same.iter().all(|name| key(name) == key(same[0])));
        for other in [
            "cn=Müller,cn=Ann,ou=People,dc=example",
            "cn=Muller\\, Ann,ou=People,dc=example",
            "",
            "\\",
        ] {
            assert_ne!(key(other), key(same[0]), "{other}");
        }
    }
}
