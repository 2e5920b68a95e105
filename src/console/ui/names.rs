//! Usernames as people write them: `d'artagnan` for the stored `d\27artagnan` (XEP-0106). Links and
//! hidden form fields keep the stored name.

use hearth_base::escape::{escape_node, unescape_node};
use hearth_base::jid::{BareJid, Localpart};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::users::User;

use crate::context::call::Call;

/// The display form of a username or a bare JID. A domain contains no escape sequences.
pub(crate) fn shown(name: &str) -> String {
    unescape_node(name)
}

/// The display form of a full JID. Its resource is not escaped.
pub(crate) fn shown_session(jid: &str) -> String {
    match jid.split_once('/') {
        Some((bare, resource)) => format!("{}/{resource}", shown(bare)),
        None => shown(jid),
    }
}

/// Whether a search matches a user, with the username in either form.
pub(crate) fn matches(terms: &SearchTerms, name: &Localpart, user: &User) -> bool {
    let (full, email) = (user.name.as_deref(), user.email.as_deref());
    terms.matches_user(name, user)
        || (name.contains('\\') && terms.matches_fields([Some(shown(name).as_str()), full, email]))
}

/// The stored name of the user with this display name, if there is one.
pub(crate) fn stored_user(call: &Call, typed: &str) -> Option<String> {
    let name = escape_node(&typed.to_lowercase());
    call.state.users.contains(&name).then_some(name)
}

/// The stored form of a typed username or JID. Text that is valid as it stands is not changed, and
/// neither is text that names no user.
pub(crate) fn stored(call: &Call, typed: &str) -> String {
    let escaped = match typed.rsplit_once('@') {
        None if Localpart::parse(typed).is_err() => stored_user(call, typed),
        Some((name, domain)) if BareJid::parse(typed).is_err() => {
            stored_user(call, name).map(|name| format!("{name}@{domain}"))
        }
        _ => None,
    };
    escaped.unwrap_or_else(|| typed.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_localpart_is_unescaped() {
        assert_eq!(shown("d\\27artagnan"), "d'artagnan");
        assert_eq!(
            shown_session("a\\2fb@example.org/c\\20d"),
            "a/b@example.org/c\\20d"
        );
    }
}
