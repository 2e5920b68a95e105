//! Usernames as people write them: `d'artagnan` for the stored `d\27artagnan` (XEP-0106). Links and
//! hidden form fields keep the stored name.

use hearth_base::escape::unescape_node;
use hearth_base::jid::Localpart;
use hearth_base::scopes::Area;
use hearth_service::names::{Directory, Named};
use hearth_service::users::lookup::SearchTerms;
use hearth_state::State;
use hearth_state::issuer::Issuer;
use hearth_state::users::User;
use maud::{Markup, html};

use super::ldap_managed;
use crate::context::call::Call;
use crate::http::fields::link;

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
    match hearth_service::names::username(typed) {
        Some(name) if !typed.contains('@') || state.users.contains(name.as_str()) => {
            name.to_string()
        }
        _ => typed.to_owned(),
    }
}

/// A link to an account or a group, with a mark if it is missing or locked. Anything else is marked as what it is.
pub(crate) fn describe(call: &Call, named: &Named) -> Markup {
    let may_know = call.may_read(Area::Users);

    html! {
        @match named {
            Named::Account(name) if call.state.users.contains(name) => {
                (call.anchor(&link("user", &[("name", name)]), shown(&call.service().jid(name))))
                @if may_know { (ldap_managed::user_tags(call, name)) }
            }
            Named::Account(name) => {
                (shown(&call.service().jid(name)))
                @if may_know && !call.names().has(named) { " " span.tag.warn { "no account" } }
            }
            Named::Group(name) if call.state.groups.contains(name) => {
                (call.anchor(&link("group", &[("name", name)]), name)) " " span.tag { "group" }
            }
            Named::Group(name) => { (name) " " span.tag.warn { "missing group" } }
            Named::Domain(domain) => { (domain) " " span.tag { "domain" } }
            Named::Remote(jid) => { (shown(jid)) " " span.tag { "external" } }
        }
    }
}

/// The text with a capital first letter, unless it begins with a name.
pub(crate) fn sentence(text: String) -> String {
    match text.strip_prefix("the ") {
        Some(rest) => format!("The {rest}"),
        None => text,
    }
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
