//! Openfire settings that change who can log in or what clients can do, and that Hearth does not
//! honour. Each is reported: as a decision if it restricts the accounts, or else as a warning.

use std::net::IpAddr;

use hearth_service::import::line::{Line, Property};
use hearth_service::properties::restrictions::When::{self, Is, IsNot, Set};
use hearth_service::properties::restrictions::{
    CLIENT_CERTIFICATES, MECHANISMS, OFF, ON, RESTRICTIONS, SUBSCRIPTIONS,
};
use hearth_service::properties::{
    ALL, CORS_ORIGINS, GUESTS_ENABLED, LDAP_ALLOW_PLAINTEXT, LDAP_START_TLS, PASSWORD_CHANGE,
    REGISTRATION, is_origin,
};

use super::{Openfire, components, federation};
use crate::api_access::API_ACCESS_PROPERTIES;
use crate::report::{Remedy, Severity};

const LISTENERS: &str = "Hearth's listeners are configured in the [xmpp] section of hearth.toml";
pub(super) const WEB_LISTENERS: &str = "Hearth opens ports for BOSH, such as 7070 and 7443, only if [web] listen or tls_listen is set in hearth.toml; of the httpbind properties, only httpbind.enabled and httpbind.CORS.* take effect";
const OFFLINE: &str = "Hearth always stores messages for offline users";
const ROOM_ARCHIVES: &str = "Hearth archives the messages of every room whose logEnabled is set: turn it off for the rooms that must not be archived";

/// A property (with those below it), the values that matter, and what is different in Hearth. A value that is one of the
/// [`RESTRICTIONS`] is reported as that.
const UNSUPPORTED: &[(&str, When, &str)] = &[
    ("sasl.gssapi.config", Set, MECHANISMS),
    (
        "xmpp.auth.iqauth",
        ON,
        "Hearth has no non-SASL authentication (XEP-0078)",
    ),
    (
        "xmpp.auth.sharedSecretEnabled",
        ON,
        "Hearth has no login with a shared secret",
    ),
    (
        "provider.authorization.classList",
        Set,
        "Hearth has no authorization policies: users log in only as themselves",
    ),
    (
        "xmpp.offline.autoclean.enabled",
        ON,
        "has no effect: Hearth's own retention applies to offline messages",
    ),
    (
        "xmpp.client.cert.policy",
        IsNot("disabled"),
        CLIENT_CERTIFICATES,
    ),
    (
        "xmpp.client.tls.policy",
        Is("disabled"),
        "Hearth requires TLS: check that all clients support it",
    ),
    ("xmpp.socket.plain.active", OFF, LISTENERS),
    ("xmpp.socket.plain.port", IsNot("5222"), LISTENERS),
    ("xmpp.socket.ssl.active", OFF, LISTENERS),
    ("xmpp.socket.ssl.port", IsNot("5223"), LISTENERS),
    ("httpbind.enabled", ON, WEB_LISTENERS),
    ("xmpp.server.socket.active", ON, federation::LISTENER),
    (
        "xmpp.server.socket.port",
        IsNot("5269"),
        federation::LISTENER,
    ),
    (
        "xmpp.server.tls.policy",
        Is("disabled"),
        federation::CERTIFICATES,
    ),
    (
        "xmpp.server.certificate.accept-selfsigned",
        ON,
        federation::CERTIFICATES,
    ),
    (
        "xmpp.server.certificate.verify",
        OFF,
        federation::CERTIFICATES,
    ),
    (
        "xmpp.server.permission-apply-recursive",
        OFF,
        "a federation rule always covers the subdomains of its domain in Hearth: give a subdomain its own rule if it should differ",
    ),
    ("xmpp.component.socket.active", ON, components::LISTENER),
    (
        "xmpp.proxy.enabled",
        ON,
        "Hearth has no file transfer proxy (XEP-0065): clients must use HTTP upload",
    ),
    ("xmpp.offline.type", Is("bounce"), OFFLINE),
    ("xmpp.offline.type", Is("drop"), OFFLINE),
    (
        "xmpp.audit.active",
        ON,
        "Hearth does not write stanzas to audit files",
    ),
    ("conversation.roomArchiving", OFF, ROOM_ARCHIVES),
    ("conversation.roomsArchived", Set, ROOM_ARCHIVES),
    (
        "conversation.maxRetrievable",
        IsNot("0"),
        "users can retrieve all their archived messages in Hearth, until conversation.maxAge, or else archive_days in hearth.toml, deletes them",
    ),
    ("plugin.subscription.type", IsNot("disabled"), SUBSCRIPTIONS),
    (
        "registration.group.enabled",
        ON,
        "Hearth does not add new accounts to a group",
    ),
    (
        "ldap.override.avatar",
        ON,
        "avatars that users uploaded are not imported, and users cannot replace a photo from the directory: to allow that, remove PHOTO from ldap.vcard-mapping",
    ),
    (
        "ldap.autoFollowReferrals",
        ON,
        "Hearth does not follow LDAP referrals, so users behind one cannot log in: with Active Directory, use the global catalog (port 3269)",
    ),
    (
        "ldap.autoFollowAliasReferrals",
        ON,
        "Hearth does not follow LDAP aliases, so users who are found only through one cannot log in",
    ),
    (
        "ldap.searchFields",
        Set,
        "Hearth searches users only by username, name and email",
    ),
];

fn is_loopback(host: &str) -> bool {
    let is_local = |name: &str| {
        let address = name.trim_matches(['[', ']']).parse::<IpAddr>();
        name.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
    };
    is_local(host)
        || host
            .rsplit_once(':')
            .is_some_and(|(name, _)| is_local(name))
}

impl Openfire {
    /// Whether the property, or an element of it if it is a list, has such a value, stored or by default.
    pub(super) fn has_setting(&self, key: &str, when: When) -> bool {
        let mut values = self
            .stored_values(key)
            .into_iter()
            .chain(self.applied_default(key));
        values.any(|value| when.matches(value))
    }

    pub(super) fn report_unsupported(&mut self) {
        let mut restrictions = Vec::new();
        for restriction in RESTRICTIONS {
            if self.used_setting(restriction.key, restriction.when) {
                self.report
                    .require_decision(restriction.key, restriction.reason);
                restrictions.push(restriction.key);
            }
        }

        for (key, when, reason) in UNSUPPORTED {
            if self.used_setting(key, *when) && !restrictions.contains(key) {
                // A feature that is merely on by default restricts nobody, and may never have been used.
                match self.applied_default(key) {
                    Some("true") => self.report.record_loss(*key, *reason),
                    _ => self.report.warn(*key, *reason),
                }
            }
        }
    }

    fn used_setting(&self, key: &str, when: When) -> bool {
        let was_used = !key.starts_with("ldap.") || self.used_directory_setting(key);
        was_used && self.has_setting(key, when)
    }

    /// Anonymous login is imported, but guests can do less than in Openfire.
    pub(super) fn report_guests(&mut self) {
        if self.has_setting(GUESTS_ENABLED.key, ON) {
            let reason = "takes effect: anybody can log in as a guest, message users and join open rooms, within xmpp.guests.max and xmpp.guests.maxPerAddress; set it to false after the import if you need no guests";
            self.report.record_loss(GUESTS_ENABLED.key, reason);
        }
    }

    /// Two properties default to on in Openfire and to off in Hearth, and a dump has no defaults.
    /// Users can go on changing their passwords, but an import never opens registration.
    pub(super) fn apply_registration_defaults(&mut self) {
        if self.applied_default(PASSWORD_CHANGE.key) == Some("true") && self.uses_database("auth") {
            self.report.count("properties", 1);
            self.final_lines.push(Line::Property(Property {
                key: PASSWORD_CHANGE.key.to_owned(),
                value: true.to_string(),
                replaces: false,
            }));
        }
        if self.applied_default(REGISTRATION.key) == Some("true") && self.uses_database("user") {
            let reason = "on by default in Openfire, but off in Hearth: set it to true if clients should still register accounts";
            self.report.record_loss(REGISTRATION.key, reason);
        }
    }

    /// Reports a value that the cluster will refuse, or entries that it will leave out.
    pub(super) fn report_invalid(&mut self, key: &str, value: &str) {
        if key == CORS_ORIGINS.key {
            let entries = value.split(',').map(str::trim);
            for entry in entries.filter(|entry| !entry.is_empty() && !is_origin(entry)) {
                let reason = "is left out of httpbind.CORS.domains, because it cannot match: an origin looks like https://portal.example.org";
                self.report.record_loss(entry, reason);
            }
            return;
        }
        let declared = ALL.iter().find(|property| property.key() == key);
        if let Some(Err(expected)) = declared.map(|property| property.validate(value)) {
            let reason = format!("Hearth refuses the value in the dump: it must be {expected}");
            match API_ACCESS_PROPERTIES.contains(&key) {
                true => self.report.require_decision(key, reason),
                false => self.report.warn(key, reason),
            }
        }
    }

    /// Hearth is stricter than Openfire about the connection to the directory.
    pub(super) fn report_directory_tls(&mut self) {
        let is_plain = self.has_setting("ldap.sslEnabled", OFF)
            && !self.has_setting("ldap.startTlsEnabled", ON);
        let hosts = self.property("ldap.host").unwrap_or_default();
        let mut hosts = hosts.split([',', ' ']).filter(|host| !host.is_empty());
        if !is_plain {
            let reason = "Hearth verifies the LDAP server's certificate: if a private CA issued it, ca in the [directory] section of hearth.toml must name that CA";
            self.report.record_loss("TLS to the directory", reason);
        } else if !hosts.all(is_loopback) {
            let reason = "Hearth refuses LDAP without TLS: set ldap.startTlsEnabled to true in Hearth before the import, or ldap.allowPlaintext to accept that passwords cross the network unencrypted (--check does not see them there)";
            for key in [LDAP_START_TLS.key, LDAP_ALLOW_PLAINTEXT.key] {
                let remedy = Remedy {
                    key: key.to_owned(),
                    value: Some(true.to_string()),
                };
                self.report
                    .note_unless(Severity::Decision, remedy, "ldap.sslEnabled", reason);
            }
        }
    }
}
