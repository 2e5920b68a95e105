//! Syntax checks for the `ldap.*` properties. Each error says what a valid value looks like.

use hearth_ldap::is_filter;
use hearth_xml::spans::ElementSpan;

pub(crate) fn port(text: &str) -> Result<(), &'static str> {
    let is_valid = text.parse::<u16>().is_ok_and(|port| port > 0);
    is_valid.then_some(()).ok_or("a port from 1 to 65535")
}

/// An attribute description (RFC 4512 §2.5). Some servers also allow underscores.
pub(crate) fn attribute(text: &str) -> Result<(), &'static str> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "-_.;".contains(c);
    let is_valid = text.trim().chars().all(is_allowed);
    is_valid.then_some(()).ok_or("an LDAP attribute name")
}

/// One or more filters. They are combined with a filter on the name, whose placeholder is `{0}`.
pub(crate) fn filter(text: &str) -> Result<(), &'static str> {
    let combined = format!("(&(cn=x){})", filter_text(text).replace("{0}", "x"));
    let expected = "an LDAP filter, such as (objectClass=person)";
    is_filter(&combined).then_some(()).ok_or(expected)
}

pub(crate) fn vcard(text: &str) -> Result<(), &'static str> {
    let root = ElementSpan::parse(strip_cdata(text));
    let is_valid = root.is_some_and(|root| root.tag.ends_with("vCard"));
    let expected = "a vCard in XML, such as <vCard xmlns='vcard-temp'><FN>{cn}</FN></vCard>";
    is_valid.then_some(()).ok_or(expected)
}

/// A filter without the XML escaping that it has in Openfire's configuration file.
pub(crate) fn filter_text(text: &str) -> String {
    strip_cdata(text).replace("&amp;", "&")
}

/// Removes the CDATA wrapper that Openfire keeps from its configuration file.
pub(crate) fn strip_cdata(text: &str) -> &str {
    let inner = text.strip_prefix("<![CDATA[");
    inner
        .and_then(|inner| inner.strip_suffix("]]>"))
        .unwrap_or(text)
        .trim()
}
