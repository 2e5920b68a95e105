//! LDAP settings, read from the `ldap.*` system properties. Their names and meanings match
//! Openfire's.

use std::net::IpAddr;
use std::time::Duration;

use hearth_base::escape::unescape_node;
use hearth_base::jid::Localpart;
use hearth_base::secrets::Secret;
use hearth_ldap::{Security, Server, escape, is_filter};
use hearth_state::State;

use super::DirectoryError;
use super::template::Template;
use crate::common::properties::ldap::{filter_text, strip_cdata};
use crate::common::properties::registry::REGISTRY;
use crate::common::properties::types::{Integer, Text};
use crate::common::properties::{self, Property};

/// Openfire properties that Hearth ignores, each with the reason.
const IGNORED_PROPERTIES: [(&str, &str); 16] = [
    (
        "ldap.authCache",
        "ldap.offline.hours sets how long a cached password is accepted while the directory is down",
    ),
    ("ldap.autoFollowAliasReferrals", "aliases are not followed"),
    (
        "ldap.autoFollowReferrals",
        "referrals are not followed; for several Active Directory domains, use a global catalog (port 3269)",
    ),
    ("ldap.clientSideSorting", "lists are always sorted"),
    ("ldap.connectionPoolEnabled", "this is not configurable"),
    (
        "ldap.debugEnabled",
        "use hearth directory check to diagnose problems",
    ),
    ("ldap.encloseDNs", "names are always escaped as required"),
    (
        "ldap.encloseGroupDN",
        "names are always escaped as required",
    ),
    ("ldap.encloseUserDN", "names are always escaped as required"),
    (
        "ldap.encodeMultibyteCharacters",
        "names are always escaped as required",
    ),
    (
        "ldap.findUsersFromGroupsEnabled",
        "select users with ldap.searchFilter, such as (memberOf=cn=chat,dc=example,dc=org)",
    ),
    ("ldap.initialContextFactory", "it is specific to Java"),
    (
        "ldap.ldapDebugEnabled",
        "use hearth directory check to diagnose problems",
    ),
    (
        "ldap.override.avatar",
        "users can set their own avatars if ldap.vcard-mapping has no PHOTO",
    ),
    (
        "ldap.searchFields",
        "users are searched by username, full name and email",
    ),
    ("ldap.userDNCache", "this is not configurable"),
];

/// The default page size. Active Directory returns at most 1000 entries per page.
const DEFAULT_PAGE_SIZE: u32 = 500;

#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub servers: Vec<Server>,
    /// The base DNs under which users and groups are searched.
    pub bases: Vec<String>,
    /// The bind DN and password for searches. `None` means anonymous access.
    pub bind_credentials: Option<(String, Secret)>,
    /// As in [`hearth_ldap::Search::scope`].
    pub scope: u32,
    pub page_size: u32,
    user_filter: String,
    pub username: String,
    /// The attributes that can identify an entry, in order of preference.
    pub id_attributes: Vec<String>,
    /// The suffix that usernames have in the directory but not in Hearth.
    pub suffix: String,
    pub name: Template,
    pub email: String,
    pub vcard: Option<Template>,
    pub groups: Option<GroupSettings>,
    /// Whether the directory takes over local accounts with the same username.
    pub adopts: bool,
}

/// How groups are stored in the directory.
#[derive(Clone, Debug)]
pub(crate) struct GroupSettings {
    pub filter: String,
    pub name: String,
    pub description: String,
    pub member: String,
    /// Whether members are listed by username (POSIX mode) instead of by DN.
    pub is_posix_mode: bool,
    /// Whether members of a nested group also belong to the enclosing group.
    pub flattens: bool,
}

/// A text property, or the empty string.
fn field(state: &State, property: &Property<Text>) -> String {
    property.get(state).unwrap_or_default().to_owned()
}

fn invalid_setting(text: impl Into<String>) -> DirectoryError {
    DirectoryError::Setting(text.into())
}

impl Settings {
    /// Reads the settings. Returns `None` if no directory is configured.
    ///
    /// # Errors
    /// [`DirectoryError::Setting`]
    pub(crate) fn read(state: &State) -> Result<Option<Self>, DirectoryError> {
        let Some(hosts) = properties::LDAP_HOST.get(state) else {
            return Ok(None);
        };
        let username = field(state, &properties::LDAP_USERNAME);
        let base = properties::LDAP_BASE_DN.get(state).ok_or_else(|| {
            invalid_setting("ldap.baseDN is missing: set it to the DN that contains the users, such as ou=People,dc=example,dc=org")
        })?;
        let alternate = properties::LDAP_ALTERNATE_BASE_DN.get(state);
        let password = Secret::new(
            properties::LDAP_ADMIN_PASSWORD
                .get(state)
                .unwrap_or_default(),
        );
        let bind_credentials = properties::LDAP_ADMIN_DN
            .get(state)
            .map(|dn| (dn.to_owned(), password));
        if bind_credentials
            .as_ref()
            .is_some_and(|(_, password)| password.is_empty())
        {
            return Err(invalid_setting(
                "ldap.adminPassword is missing: set it to the password of ldap.adminDN",
            ));
        }
        let is_subtree = properties::LDAP_SUBTREE.get(state);
        let page_size = u32::try_from(properties::LDAP_PAGE_SIZE.get(state)).ok();
        let vcard = properties::LDAP_VCARD.get(state).map(strip_cdata);
        let ids = properties::LDAP_ID.get(state);
        let ids = ids.unwrap_or_default().split(',').map(str::trim);
        Ok(Some(Self {
            id_attributes: ids
                .filter(|name| !name.is_empty())
                .map(str::to_owned)
                .collect(),
            servers: servers(state, hosts)?,
            bases: std::iter::once(base)
                .chain(alternate)
                .map(str::to_owned)
                .collect(),
            bind_credentials,
            scope: if is_subtree { 2 } else { 1 },
            page_size: page_size
                .filter(|page_size| *page_size > 0)
                .unwrap_or(DEFAULT_PAGE_SIZE),
            user_filter: filter(state, &properties::LDAP_USER_FILTER, &username)?,
            username,
            suffix: field(state, &properties::LDAP_USERNAME_SUFFIX),
            name: Template::from_field(&field(state, &properties::LDAP_NAME)),
            email: field(state, &properties::LDAP_EMAIL),
            vcard: vcard
                .map(Template::from_vcard)
                .transpose()
                .map_err(|expected| {
                    invalid_setting(format!("ldap.vcard-mapping must be {expected}"))
                })?,
            groups: groups(state)?,
            adopts: properties::LDAP_ADOPT_ACCOUNTS.get(state),
        }))
    }

    /// The filter that matches all users.
    pub(crate) fn all_users_filter(&self) -> String {
        self.user_filter.replace("{0}", "*")
    }

    /// The filter that matches one username.
    pub(crate) fn filter_for_user(&self, username: &Localpart) -> String {
        let ldap_name = unescape_node(username) + &self.suffix;
        self.user_filter.replace("{0}", &escape(&ldap_name))
    }
}

/// Builds the search filter as Openfire does: `{0}` is the placeholder for the name. The configured
/// filter may have been copied from Openfire's XML configuration file.
fn filter(state: &State, property: &Property<Text>, field: &str) -> Result<String, DirectoryError> {
    let (key, custom) = (property.key, property.get(state).map(filter_text));
    let filter = match &custom {
        Some(custom) => format!("(&({field}={{0}}){custom})"),
        None => format!("({field}={{0}})"),
    };
    match is_filter(&filter.replace("{0}", "x")) {
        true => Ok(filter),
        false => Err(invalid_setting(format!(
            "{key} is not a valid filter: {}; an example is (objectClass=person)",
            custom.as_ref().unwrap_or(&filter)
        ))),
    }
}

fn groups(state: &State) -> Result<Option<GroupSettings>, DirectoryError> {
    // An empty name field disables group sync.
    let Some(name) = properties::LDAP_GROUP_NAME.get(state) else {
        return Ok(None);
    };
    let name = name.trim().to_owned();
    let member = field(state, &properties::LDAP_GROUP_MEMBER);
    // Any entry may have the name attribute, so without a filter a group is recognized by having
    // members.
    let filter = match properties::LDAP_GROUP_FILTER.get(state) {
        Some(_) => filter(state, &properties::LDAP_GROUP_FILTER, &name)?.replace("{0}", "*"),
        None => format!("(&({name}=*)({member}=*))"),
    };
    if !is_filter(&filter) {
        return Err(invalid_setting(format!(
            "ldap.groupMemberField is not a valid attribute name: {member}"
        )));
    }
    Ok(Some(GroupSettings {
        filter,
        name,
        description: field(state, &properties::LDAP_GROUP_DESCRIPTION),
        member,
        is_posix_mode: properties::LDAP_POSIX_MODE.get(state),
        flattens: properties::LDAP_FLATTEN_GROUPS.get(state),
    }))
}

/// How connections to the directory are encrypted.
pub fn security(state: &State) -> Security {
    match (
        properties::LDAP_TLS.get(state),
        properties::LDAP_START_TLS.get(state),
    ) {
        (Some(true), _) => Security::Tls,
        (_, true) => Security::StartTls,
        (None, _) if properties::LDAP_ALLOW_PLAINTEXT.get(state) => Security::Plain,
        (None, _) => Security::Tls,
        (Some(false), _) => Security::Plain,
    }
}

/// The servers that would be contacted: none if their settings are missing or invalid.
pub(super) fn configured_servers(state: &State) -> Vec<Server> {
    let hosts = properties::LDAP_HOST.get(state).unwrap_or_default();
    servers(state, hosts).unwrap_or_default()
}

/// The health warning for as long as passwords leave this host unencrypted.
pub(crate) fn plaintext_warning(state: &State) -> Option<String> {
    let servers = configured_servers(state).into_iter();
    let exposed =
        servers.filter(|one| one.security == Security::Plain && !is_loopback_host(&one.host));
    let hosts: Vec<String> = exposed.map(|one| one.host).collect();
    (!hosts.is_empty()).then(|| format!(
        "passwords are sent to {} without TLS; give the LDAP server a certificate, enable TLS, and delete ldap.allowPlaintext",
        hosts.join(", ")
    ))
}

fn servers(state: &State, hosts: &str) -> Result<Vec<Server>, DirectoryError> {
    let security = security(state);
    let default_port = match security {
        Security::Tls => 636,
        Security::StartTls | Security::Plain => 389,
    };
    let port = match properties::LDAP_PORT.get(state) {
        None => default_port,
        Some(port) => port
            .parse()
            .map_err(|_| invalid_setting(format!("ldap.port is not a valid port: {port}")))?,
    };
    let timeout = |property: &Property<Integer<i64>>| {
        let millis = Some(property.get(state)).filter(|millis| *millis > 0);
        Duration::from_millis(millis.unwrap_or(property.default_value()).unsigned_abs())
    };
    let connect_time = timeout(&properties::LDAP_CONNECT_TIMEOUT);
    let response_timeout = timeout(&properties::LDAP_READ_TIMEOUT);
    let hosts = hosts.split([',', ' ', '\t', '\n', '\r']);
    let server = |host: &str| {
        let (host, port) = address(host, port);
        if security == Security::Plain
            && !is_loopback_host(&host)
            && !properties::LDAP_ALLOW_PLAINTEXT.get(state)
        {
            return Err(invalid_setting(format!(
                "passwords would be sent to {host} unencrypted: set ldap.startTlsEnabled to true, or ldap.sslEnabled for LDAPS, usually on port 636; to accept the risk instead, set ldap.allowPlaintext to true"
            )));
        }
        Ok(Server {
            host,
            port,
            security,
            connect_timeout: connect_time,
            response_timeout,
        })
    };
    hosts.filter(|host| !host.is_empty()).map(server).collect()
}

/// Splits a host from its optional port: `ldap1.example.org:10636`, `[2001:db8::1]:636`. An LDAP
/// URL is accepted too, but its scheme is ignored: TLS is configured by properties.
fn address(host: &str, port: u16) -> (String, u16) {
    let schemes = ["ldap://", "ldaps://"].iter();
    let mut bare = schemes.filter_map(|scheme| host.strip_prefix(scheme));
    let host = bare.next().unwrap_or(host).trim_end_matches('/');
    let (name, explicit_port) = match host.rsplit_once(':') {
        Some((name, explicit_port)) if !name.contains(':') || name.ends_with(']') => {
            (name, explicit_port.parse().ok())
        }
        _ => (host, None),
    };
    let name = if explicit_port.is_some() { name } else { host };
    let name = name.trim_start_matches('[').trim_end_matches(']');
    (name.to_owned(), explicit_port.unwrap_or(port))
}

/// Whether the host is `localhost` or a loopback address.
fn is_loopback_host(host: &str) -> bool {
    let address: Option<IpAddr> = host.parse().ok();
    address.map_or(host.eq_ignore_ascii_case("localhost"), |address| {
        address.is_loopback()
    })
}

/// Warnings about `ldap.*` properties that are set but ignored.
pub(crate) fn ignored_property_warnings(state: &State) -> impl Iterator<Item = String> {
    let keys = state.properties.iter().map(|(key, _)| key);
    let own = keys.filter(|key| key.starts_with("ldap."));
    own.filter_map(|key| {
        let matches_key = |(own, _): &&(&str, &str)| {
            let rest = key.strip_prefix(own);
            rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        if let Some((_, reason)) = IGNORED_PROPERTIES.iter().find(matches_key) {
            return Some(format!("{key} is ignored: {reason}"));
        }
        let mut known = REGISTRY.keys();
        let known = known.find(|known| known.eq_ignore_ascii_case(key));
        match known {
            Some(known) if known == key => None,
            Some(known) => Some(format!("{key} is ignored: the correct spelling is {known}")),
            None => Some(format!("{key} is ignored")),
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_host_may_specify_a_port() {
        for (host, name, port) in [
            ("ldap.example.org", "ldap.example.org", 636),
            ("ldap.example.org:10636", "ldap.example.org", 10636),
            ("ldap.example.org:x", "ldap.example.org:x", 636),
            ("10.0.0.1:389", "10.0.0.1", 389),
            ("ldap://ldap.example.org/", "ldap.example.org", 636),
            ("ldaps://ldap.example.org:3269", "ldap.example.org", 3269),
            ("2001:db8::1", "2001:db8::1", 636),
            ("[2001:db8::1]", "2001:db8::1", 636),
            ("[2001:db8::1]:389", "2001:db8::1", 389),
        ] {
            assert_eq!(address(host, 636), (name.to_owned(), port), "{host}");
        }
    }

    #[test]
    fn only_loopback_servers_are_exempt_from_tls() {
        let here = ["localhost", "127.0.0.1", "::1"];
        assert!(here.into_iter().all(is_loopback_host));
        assert!(!is_loopback_host("10.0.0.1") && !is_loopback_host("localhost.example.org"));
    }
}
