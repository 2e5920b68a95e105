//! Fuzzes the LDAP client's parsers: BER messages, search filters and distinguished names.

use hearth_ldap::ber::length as element_length;
use hearth_ldap::filter::{encode as encode_filter, escape};
use hearth_ldap::message::read as read_message;
use hearth_service::ldap::dn::key as dn_key;

/// The connection frames a message by its length, so nothing after that length may matter, and
/// nothing shorter may parse.
pub(crate) fn message(bytes: &[u8]) {
    let parsed = read_message(bytes).ok();
    let length = element_length(bytes).ok().flatten();
    match length.and_then(|length| bytes.get(..length)) {
        Some(frame) => {
            assert_eq!(read_message(frame).ok(), parsed);
            assert!(read_message(&frame[..frame.len() - 1]).is_err());
        }
        None => assert_eq!(parsed, None),
    }
}

/// A filter encodes to exactly one BER element, and an escaped value cannot change its structure.
pub(crate) fn filter(bytes: &[u8]) {
    const EQUALITY_MATCH: u8 = 0xa3;
    let text = String::from_utf8_lossy(bytes);
    if let Ok(encoded) = encode_filter(&text) {
        assert_eq!(element_length(&encoded), Ok(Some(encoded.len())));
    }
    let encoded = encode_filter(&format!("(uid={})", escape(&text))).expect("a valid filter");
    assert_eq!(encoded[0], EQUALITY_MATCH);
    assert!(encoded.ends_with(text.as_bytes()));
}

/// Letter case and the style of escaping do not change a name, and no value can imitate a separator.
pub(crate) fn dn(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    assert_eq!(dn_key(&text), dn_key(&text.to_ascii_uppercase()));
    let hex = |byte: u8| format!("\\{byte:02x}");
    let in_hex: String = text.bytes().map(hex).collect();
    let escape = |c: char| match c.is_alphanumeric() {
        true => c.to_string(),
        false => format!("\\{c}"),
    };
    let escaped: String = text.chars().map(escape).collect();
    let key = |value: &str| dn_key(&format!("cn={value},dc=example"));
    assert_eq!(key(&in_hex), key(&escaped));
    let imitation = format!("cn={in_hex}\\00\\2cdc\\00\\3dexample");
    assert_ne!(dn_key(&imitation), key(&in_hex));
}
