//! Recognises secret properties by their keys.
//!
//! This one list serves the API, the console, the audit log, exports, imports, manifests and reports. The state machine
//! writes audit entries by it, so a change to it is a rule of a new format.

use super::Properties;
use crate::FormatRules;

/// Words that make a key secret wherever they stand in it.
const SECRET_WORDS: &[&str] = &["passwd", "password", "cookiekey", "secret", "masterkey"];

/// Words that make a key secret only at its end, because settings such as `sasl.token-days` contain them too.
const SECRET_ENDINGS: &[&str] = &[
    "accesskey",
    "apikey",
    "keypass",
    "passphrase",
    "privatekey",
    "storepass",
    "token",
    "trustpass",
];

/// Whether the key names a password or another secret. Such values cannot be read back.
pub fn is_secret(key: &str) -> bool {
    let joined = key.to_lowercase().replace(['.', '-', '_'], "");
    has_secret_word(key) || SECRET_ENDINGS.iter().any(|word| joined.ends_with(word))
}

fn has_secret_word(key: &str) -> bool {
    let key = key.to_lowercase();
    SECRET_WORDS.iter().any(|word| key.contains(word))
}

impl Properties {
    /// Whether every release that writes a format with these rules hides the value of this property.
    pub fn is_hidden(&self, key: &str, rules: FormatRules) -> bool {
        let has_secret_name = match rules.hides_credential_properties() {
            true => is_secret(key),
            false => has_secret_word(key),
        };
        has_secret_name || self.get(key).is_some_and(|stored| stored.encrypted)
    }
}
