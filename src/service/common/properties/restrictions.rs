//! Openfire's properties that restrict users, and that Hearth cannot enforce.
//!
//! Storing one would suggest a protection that does not exist. So a write is refused, and an import asks for a decision.

/// The values of a property that make a difference.
#[derive(Clone, Copy)]
pub enum When {
    Set,
    Is(&'static str),
    IsNot(&'static str),
}

use When::{Is, IsNot, Set};

pub const ON: When = Is("true");
pub const OFF: When = Is("false");

impl When {
    pub fn matches(self, value: &str) -> bool {
        let value = value.trim();
        match self {
            _ if value.is_empty() => false,
            Set => true,
            Is(expected) => value.eq_ignore_ascii_case(expected),
            IsNot(harmless) => !value.eq_ignore_ascii_case(harmless),
        }
    }
}

pub struct Restriction {
    /// The property. Those below it are the elements of a list.
    pub key: &'static str,
    /// The values that restrict.
    pub when: When,
    /// What Hearth does, and what to use instead.
    pub reason: &'static str,
}

const fn restriction(key: &'static str, when: When, reason: &'static str) -> Restriction {
    Restriction { key, when, reason }
}

pub const MECHANISMS: &str = "Hearth offers PLAIN and SCRAM regardless of this setting, and has no Kerberos (GSSAPI) single sign-on: every user needs a password";
pub const CLIENT_CERTIFICATES: &str = "Hearth neither requires nor accepts client certificates";
pub const SUBSCRIPTIONS: &str =
    "Hearth does not answer subscription requests automatically: use shared groups";
const ADDRESSES: &str = "Hearth does not restrict logins by IP address: use a firewall";
const HTTP_ADDRESSES: &str = "Hearth has one list for the console, the API and the User Service: restrict addresses with plugin.restapi.allowedIPs, or with a firewall";

pub const RESTRICTIONS: &[Restriction] = &[
    restriction("sasl.mechs", Set, MECHANISMS),
    restriction("xmpp.client.cert.policy", Is("needed"), CLIENT_CERTIFICATES),
    restriction("xmpp.client.login.allowed", Set, ADDRESSES),
    restriction("xmpp.client.login.blocked", Set, ADDRESSES),
    restriction("xmpp.client.login.allowedAnonym", Set, ADDRESSES),
    restriction("adminConsole.access.ip-allowlist", Set, HTTP_ADDRESSES),
    restriction("adminConsole.access.ip-blocklist", Set, HTTP_ADDRESSES),
    restriction("plugin.userservice.allowedIPs", Set, HTTP_ADDRESSES),
    restriction(
        "clients.allowed",
        IsNot("all"),
        "Hearth does not restrict which client software can log in",
    ),
    restriction(
        "ldap.findUsersFromGroupsEnabled",
        ON,
        "Hearth lets every user who matches ldap.searchFilter log in, not only group members: add a memberOf condition to that filter",
    ),
    restriction(
        "xmpp.muc.allowpm.blockall",
        ON,
        "each room's allowPM decides about private messages in Hearth",
    ),
    restriction(
        "xmpp.client.roster.active",
        OFF,
        "users can always edit their rosters in Hearth",
    ),
    restriction(
        "xmpp.privateStorageEnabled",
        OFF,
        "private XML storage (XEP-0049) is always on in Hearth",
    ),
    restriction(
        "plugin.contentFilter.patterns.enabled",
        ON,
        "Hearth does not filter messages",
    ),
    restriction("plugin.subscription.type", Is("reject"), SUBSCRIPTIONS),
];

/// The restriction that this key sets, whatever the value.
pub(super) fn find(key: &str) -> Option<&'static Restriction> {
    RESTRICTIONS.iter().find(|restriction| {
        let rest = key.strip_prefix(restriction.key);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    })
}
