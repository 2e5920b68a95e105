//! Keeps what was typed into a form whose login has ended.
//!
//! The login page carries the fields, so any node can take the next request. After the login, they only fill the form
//! again: nothing is submitted.

use data_encoding::BASE64URL_NOPAD;
use hearth_service::properties::is_masked;
use hearth_state::State;

use super::fields::Fields;

/// The size of the largest form that is kept, in bytes.
pub(crate) const MAX_FORM_BYTES: usize = 32 * 1024;

/// The fields of a form without its secrets, as the value of a hidden field.
pub(crate) fn encode(state: &State, form: &Fields) -> String {
    let kept = form
        .iter()
        .filter(|(name, value)| !is_secret(state, form, name, value));

    let mut encoded = form_urlencoded::Serializer::new(String::new());
    BASE64URL_NOPAD.encode(encoded.extend_pairs(kept).finish().as_bytes())
}

pub(crate) fn decode(text: &str) -> Option<Fields> {
    let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).ok();
    Some(Fields::parse(&bytes.filter(|bytes| !bytes.is_empty())?))
}

/// The fields of a settings page are named after their properties, and `value` belongs to the property `key`.
fn is_secret(state: &State, form: &Fields, name: &str, value: &str) -> bool {
    let key = match name {
        "token" | "authorization" => return true,
        "value" => form.get("key"),
        _ => name,
    };

    let is_switch = matches!(value, "true" | "false");
    !is_switch && is_masked(state, key)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn kept(form: &str) -> Vec<String> {
        let draft = decode(&encode(&State::default(), &Fields::parse(form.as_bytes()))).unwrap();
        draft
            .iter()
            .map(|(name, value)| format!("{name}={value}"))
            .collect()
    }

    #[test]
    fn secrets_are_not_kept() {
        let form = "token=t&password=p&secret=s&authorization=a&ldap.adminPassword=l&full=Tom+B%C3%B6&register.password=true";
        assert_eq!(kept(form), ["full=Tom Bö", "register.password=true"]);

        assert_eq!(
            kept("key=plugin.bot.token&value=v"),
            ["key=plugin.bot.token"]
        );
        assert_eq!(kept("key=motd&value=v"), ["key=motd", "value=v"]);
    }
}
