//! Usernames as people write them: `d'artagnan` for the stored `d\27artagnan` (XEP-0106). Links and
//! hidden form fields keep the stored name.

use hearth_base::escape::{escape_node, unescape_node};
use hearth_base::jid::{BareJid, Localpart};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::issuer::Issuer;
use hearth_state::users::User;
use maud::{Markup, html};

use crate::context::call::Call;

/// The display form of a username or a bare JID. A domain contains no escape sequences.
pub(crate) fn shown(name: &str) -> String {
    unescape_node(name)
}

/// A displayed JID that wraps before its `@` rather than within a word.
pub(crate) fn wrapping(jid: &str) -> Markup {
    let (name, domain) = jid.split_at(jid.rfind('@').unwrap_or(jid.len()));
    html! { span.jid { (name) wbr; (domain) } }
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

/// The stored form of a username that was typed in either form. Text with an `@` is more likely a
/// JID, so it is escaped only if that account exists. Invalid text is left for the caller to refuse.
pub(crate) fn username(state: &State, typed: &str) -> String {
    let typed = typed.trim();
    match Localpart::parse(typed).or_else(|_| Localpart::parse(&escape_node(typed))) {
        Ok(name) if !typed.contains('@') || state.users.contains(name.as_str()) => name.to_string(),
        _ => typed.to_owned(),
    }
}

/// Like [`username`], if that user exists.
pub(crate) fn stored_user(call: &Call, typed: &str) -> Option<String> {
    let name = username(&call.state, typed);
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

/// Who issued an API key, a webhook or a login token.
pub(crate) fn issued_by(issuer: Option<&Issuer>) -> Markup {
    html! {
        span.quiet {
            @match issuer {
                Some(issuer) => { "issued by " (shown(&issuer.name)) }
                None => "issuer not recorded",
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_jid_wraps_before_its_domain() {
        assert_eq!(
            wrapping("a@b@example.org").0,
            "<span class=\"jid\">a@b<wbr>@example.org</span>"
        );
    }

    #[test]
    fn only_the_localpart_is_unescaped() {
        assert_eq!(shown("d\\27artagnan"), "d'artagnan");
        assert_eq!(
            shown_session("a\\2fb@example.org/c\\20d"),
            "a/b@example.org/c\\20d"
        );
    }
}
