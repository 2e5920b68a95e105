//! Syntax checks for text and list properties. Each error says what a valid value looks like.

use std::net::Ipv6Addr;

use hearth_base::addresses::AddressList;
use hearth_base::jid::{BareJid, Domain, Localpart};
use hearth_base::userref::{Reference, reference};

use super::ice_server;
use super::search_field::Field;

type Checked = Result<(), &'static str>;

fn require(is_valid: bool, expected: &'static str) -> Checked {
    is_valid.then_some(()).ok_or(expected)
}

pub(crate) fn domain(text: &str) -> Checked {
    let is_valid = Domain::parse(text).is_ok();
    require(is_valid, "a domain name, such as example.org")
}

pub(crate) fn subdomain(text: &str) -> Checked {
    let is_valid = Domain::parse(&format!("{text}.example.org")).is_ok();
    require(is_valid, "a subdomain label, such as search")
}

pub(crate) fn header_value(text: &str) -> Checked {
    let is_valid = text.bytes().all(|byte| byte.is_ascii_graphic());
    require(is_valid, "printable ASCII text without spaces")
}

/// Whether the text is `*`, or can equal an `Origin` header (RFC 6454 §6.2) apart from a final slash.
pub fn is_origin(text: &str) -> bool {
    let Some((scheme, authority)) = text.trim_end_matches('/').split_once("://") else {
        return matches!(text, "*" | "null");
    };
    let consists_of = |text: &str, others: &str| {
        let is_allowed = |c: char| c.is_ascii_alphanumeric() || others.contains(c);
        !text.is_empty() && text.chars().all(is_allowed)
    };
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !authority.ends_with(']') => (host, Some(port)),
        _ => (authority, None),
    };
    let is_host = match host
        .strip_prefix('[')
        .and_then(|rest| rest.strip_suffix(']'))
    {
        Some(address) => address.parse::<Ipv6Addr>().is_ok(),
        None => consists_of(host, "-._"),
    };
    // Browsers omit the default port.
    let is_port = |port: &str| {
        let is_default = matches!(
            (&*scheme.to_ascii_lowercase(), port),
            ("http", "80") | ("https", "443")
        );
        !is_default
            && port
                .parse::<u16>()
                .is_ok_and(|number| number.to_string() == port)
    };
    consists_of(scheme, "+-.") && is_host && port.is_none_or(is_port)
}

pub(crate) fn origin(text: &str) -> Checked {
    require(
        is_origin(text),
        "* or an origin such as https://portal.example.org: with a scheme, and without a wildcard, a path or the default port",
    )
}

pub(crate) fn user_jid(text: &str) -> Checked {
    let is_valid = BareJid::parse(text).is_ok_and(|jid| jid.has_node());
    require(is_valid, "the JID of a user, such as ann@example.org")
}

pub(crate) fn user_or_group_jid(text: &str) -> Checked {
    let is_valid = matches!(reference(text), Ok(Reference::Jid(_) | Reference::Group(_)));
    require(is_valid, "the JID of a user or a group")
}

pub(crate) fn ip_range(text: &str) -> Checked {
    let is_valid = AddressList::parse(text).invalid_entries().is_empty();
    require(is_valid, "an IP address or a range such as 10.0.0.0/8")
}

pub(crate) fn search_field(text: &str) -> Checked {
    let mut fields = Field::ALL.into_iter();
    let is_valid = fields.any(|field| text.eq_ignore_ascii_case(field.as_str()));
    require(is_valid, "Username, Name or Email")
}

/// Whether the text is a valid base URL for files.
fn is_valid_base_url(text: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_graphic() && !matches!(c, '?' | '#' | '"' | '<' | '>');
    let rest = text.strip_prefix("https://").unwrap_or_default();
    rest.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '[') && rest.chars().all(is_plain)
}

pub(crate) fn https_url(text: &str) -> Checked {
    require(
        is_valid_base_url(text),
        "an address that begins with https://",
    )
}

pub(crate) fn issuer(text: &str) -> Checked {
    require(
        is_valid_base_url(text) && !text.contains('@'),
        "an https:// URL without credentials or a query, such as https://id.example.org/realms/staff",
    )
}

/// Authorization codes and login cookies may travel without TLS only on the loopback interface.
pub(crate) fn console_url(text: &str) -> Checked {
    let is_loopback = |rest: &str| {
        let hosts = ["localhost", "127.0.0.1", "[::1]"].into_iter();
        let mut after_host = hosts.filter_map(|host| rest.strip_prefix(host));
        after_host.any(|rest| rest.starts_with([':', '/']))
    };
    let as_https = match text.strip_prefix("http://") {
        Some(rest) if is_loopback(rest) => format!("https://{rest}"),
        _ => text.to_owned(),
    };
    require(
        issuer(&as_https).is_ok() && text.trim_end_matches('/').ends_with("/console"),
        "an https:// URL that ends with /console, such as https://chat.example.org/console",
    )
}

pub(crate) fn username(text: &str) -> Checked {
    require(Localpart::parse(text).is_ok(), "a username")
}

pub(crate) fn claim(text: &str) -> Checked {
    let (name, value) = text.split_once('=').unwrap_or_default();
    let is_valid = !name.trim().is_empty() && !value.trim().is_empty();
    require(is_valid, "a claim with its value, such as hd=example.org")
}

pub(crate) fn uri(text: &str) -> Checked {
    let (scheme, rest) = text.split_once(':').unwrap_or_default();
    let is_scheme = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
        && scheme
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
    let is_rest = !rest.is_empty() && !rest.chars().any(|c| c.is_whitespace() || c.is_control());
    require(
        is_scheme && is_rest,
        "a URI, such as mailto:help@example.org or xmpp:help@example.org",
    )
}

pub(crate) fn relay_uri(text: &str) -> Checked {
    require(
        ice_server::first_invalid(text).is_none(),
        "the address of a STUN or TURN server, such as turn:relay.example.org:3478",
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_console_url_needs_tls_except_on_loopback() {
        for (url, expected) in [
            ("https://chat.example.org/console/", true),
            ("http://127.0.0.1:9090/console", true),
            ("https://chat.example.org", false),
            ("http://chat.example.org/console", false),
            ("http://localhost.example.org/console", false),
            ("http://localhost:1@example.org/console", false),
        ] {
            assert_eq!(console_url(url).is_ok(), expected, "{url}");
        }
    }

    #[test]
    fn an_origin_is_written_as_browsers_send_it() {
        for valid in [
            "*",
            "null",
            "https://Portal.example.org/",
            "http://localhost:8080",
            "http://[::1]",
            "https://[::1]:80",
            "capacitor://localhost",
        ] {
            assert!(is_origin(valid), "{valid}");
        }
        for invalid in [
            "portal.example.org",
            "https://*.example.org",
            "https://example.org/chat",
            "https://example.org:443",
            "https://example.org:08080",
            "https://ann@example.org",
            "https://bücher.example",
            "https://",
        ] {
            assert!(!is_origin(invalid), "{invalid}");
        }
    }

    #[test]
    fn base_urls_are_validated() {
        for (url, expected) in [
            ("https://files.example.org", true),
            ("https://[2001:db8::1]:5443/files/", true),
            ("http://files.example.org", false),
            ("https://", false),
            ("https://files.example.org/?", false),
            ("https://files example.org", false),
        ] {
            assert_eq!(is_valid_base_url(url), expected, "{url}");
        }
    }
}
