//! Rewords the directory's messages for the form. They are written for the API and the command
//! line, so they name properties instead of fields, and usernames are escaped.

use hearth_base::escape::unescape_node;
use hearth_service::properties::topics;

/// Advice that does not translate word by word.
const PHRASES: [(&str, &str); 6] = [
    (
        "for StartTLS on port 389, set ldap.startTlsEnabled to true and ldap.sslEnabled to false; for LDAPS on port 636, do the opposite",
        "set “Encryption” to StartTLS for port 389, or to LDAPS for port 636",
    ),
    (
        "set ldap.startTlsEnabled to true, or ldap.sslEnabled for",
        "set “Encryption” to StartTLS, or to LDAPS for",
    ),
    ("set ldap.sslEnabled to true", "set “Encryption” to LDAPS"),
    (
        "set ldap.allowPlaintext to true",
        "select ldap.allowPlaintext",
    ),
    ("\\20 is a space in", "there are spaces in"),
    ("\\40 is the @ in", "there is an @ in"),
];

pub(super) fn for_form(message: &str) -> String {
    let mut message = message.to_owned();
    for (phrase, replacement) in PHRASES {
        message = message.replace(phrase, replacement);
    }
    let words: Vec<String> = message.split(' ').map(reword).collect();
    words.join(" ")
}

fn reword(word: &str) -> String {
    let key = word.trim_end_matches([',', ':', ';', '.']);
    match topics::find(key) {
        Some((_, setting)) => word.replacen(key, &format!("“{}”", setting.label), 1),
        // DNs and filters have escapes of their own.
        None if word.contains('=') => word.to_owned(),
        None => unescape_node(word),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_and_plain_usernames_replace_keys_and_escapes() {
        assert_eq!(
            for_form("o\\27neil is cn=a\\22b at ldap.host.example: check ldap.baseDN."),
            "o'neil is cn=a\\22b at ldap.host.example: check “Base DN”."
        );
    }
}
