//! Arranges the [catalog](super::catalog) for administrators: by topic, with a label for each
//! property and the moment at which a change takes effect.

use self::TakesEffect::{
    Delayed, Immediately, NewLogins, NewPasswords, NextPublish, NextSync, ReadOnly,
};
use self::Unit::{Bytes, Days, Hours, Milliseconds, Minutes, Seconds};
use super::catalog::*;
use super::property::AnyProperty;

/// When a change takes effect. No property needs a restart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TakesEffect {
    Immediately,
    Delayed,
    NewLogins,
    NewPasswords,
    NextPublish,
    NextSync,
    ReadOnly,
}

impl TakesEffect {
    /// Completes "Takes effect ...".
    pub fn as_str(self) -> &'static str {
        match self {
            Immediately => "immediately",
            Delayed => {
                "after seven days or a confirmation if it is shorter, and otherwise immediately"
            }
            NewLogins => "for new logins; open sessions may keep the old value",
            NewPasswords => "for passwords that are set from now on",
            NextPublish => "for items that are published from now on",
            NextSync => "at the next login or directory sync",
            ReadOnly => "at the first start of the cluster only",
        }
    }
}

/// The unit in which a size or a duration is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    Bytes,
    Milliseconds,
    Seconds,
    Minutes,
    Hours,
    Days,
}

/// A property that Hearth acts on, as it is presented.
pub struct Setting {
    pub property: &'static dyn AnyProperty,
    pub label: &'static str,
    pub takes_effect: TakesEffect,
    pub is_multiline: bool,
    pub unit: Option<Unit>,
    /// The values and titles of a number that stands for a choice.
    pub named_values: &'static [(&'static str, &'static str)],
}

const fn setting(
    property: &'static dyn AnyProperty,
    label: &'static str,
    takes_effect: TakesEffect,
) -> Setting {
    Setting {
        property,
        label,
        takes_effect,
        is_multiline: false,
        unit: None,
        named_values: &[],
    }
}

impl Setting {
    const fn multiline(mut self) -> Self {
        self.is_multiline = true;
        self
    }

    const fn stored_in(mut self, unit: Unit) -> Self {
        self.unit = Some(unit);
        self
    }

    const fn choice(mut self, named_values: &'static [(&'static str, &'static str)]) -> Self {
        self.named_values = named_values;
        self
    }

    pub fn key(&self) -> &'static str {
        self.property.key()
    }

    /// The value that applies while none is stored.
    pub fn default_value(&self) -> Option<String> {
        // The API lists a default for the administrator group, but it grants nothing.
        let default = self.property.effective(None);
        default.filter(|_| self.key() != ADMIN_GROUP.key)
    }
}

/// Settings that are edited together.
pub struct Topic {
    pub id: &'static str,
    pub title: &'static str,
    pub summary: &'static str,
    pub settings: &'static [Setting],
}

impl Topic {
    /// The start of the summary, for a list of topics.
    pub fn first_sentence(&self) -> &'static str {
        self.summary
            .split_inclusive(". ")
            .next()
            .unwrap_or_default()
            .trim_end()
    }
}

/// A property's topic and presentation. `None` if Hearth does not act on it.
pub fn find(key: &str) -> Option<(&'static Topic, &'static Setting)> {
    TOPICS.iter().chain(DIRECTORY_TOPICS).find_map(|topic| {
        let setting = topic.settings.iter().find(|setting| setting.key() == key)?;
        Some((topic, setting))
    })
}

/// All topics except those of the directory.
pub static TOPICS: &[Topic] = &[
    Topic {
        id: "server",
        title: "Server",
        summary: "The domain, the administrators and log retention. Ports and certificates are set in the configuration file of each node.",
        settings: &[
            setting(&DOMAIN, "XMPP domain", ReadOnly),
            setting(&ADMINS, "Administrators", Immediately),
            setting(&ADMIN_GROUP, "Administrator group", Immediately),
            setting(&AUDIT_DAYS, "Audit log retention", Delayed).stored_in(Days),
            setting(&FEED_DAYS, "Change feed retention", Immediately).stored_in(Days),
            setting(&FEED_ENTRIES, "Change feed size", Immediately),
            setting(&LEADER_ZONE, "Zone of the cluster leader", Immediately),
        ],
    },
    Topic {
        id: "registration",
        title: "Registration and passwords",
        summary: "Who can create an account, the welcome message, and the rules for passwords.",
        settings: &[
            setting(&REGISTRATION, "Allow in-band registration", Immediately),
            setting(&PASSWORD_CHANGE, "Allow password changes", Immediately),
            setting(
                &PASSWORD_MIN_LENGTH,
                "Minimum password length",
                NewPasswords,
            ),
            setting(&SCRAM_ITERATIONS, "SCRAM iterations", NewPasswords),
            setting(&WELCOME_ENABLED, "Send a welcome message", Immediately),
            setting(&WELCOME_MESSAGE, "Welcome message", Immediately).multiline(),
        ],
    },
    Topic {
        id: "login",
        title: "Login",
        summary: "Authentication mechanisms, login tokens and the message of the day.",
        settings: &[
            setting(&SCRAM_SHA_256_ALWAYS, "Offer SCRAM-SHA-256", NewLogins),
            setting(&CHANNEL_BINDING, "Offer channel binding", NewLogins),
            setting(&TOKEN_DAYS, "Login token lifetime", NewLogins).stored_in(Days),
            setting(&MOTD_ENABLED, "Send a message of the day", NewLogins),
            setting(
                &MOTD_SUBJECT,
                "Subject of the message of the day",
                NewLogins,
            ),
            setting(&MOTD_MESSAGE, "Message of the day", NewLogins).multiline(),
        ],
    },
    Topic {
        id: "sso",
        title: "Single sign-on",
        summary: "The OpenID Connect provider for the console and for app passwords. Test the settings with the command hearth oidc check.",
        settings: &[
            setting(&OIDC_ISSUER, "Issuer", NewLogins),
            setting(&OIDC_CLIENT_ID, "Client id", NewLogins),
            setting(&OIDC_CLIENT_SECRET, "Client secret", NewLogins),
            setting(&OIDC_CONSOLE_URL, "Console URL", NewLogins),
            setting(&OIDC_SCOPES, "Scopes", NewLogins),
            setting(&OIDC_USERNAME_CLAIM, "Username claim", NewLogins),
            setting(&OIDC_USERNAME_SUFFIX, "Username suffix", NewLogins),
            setting(&OIDC_EXCLUDED_USERS, "Excluded users", NewLogins),
            setting(&OIDC_REQUIRED_CLAIMS, "Required claims", NewLogins),
            setting(
                &OIDC_REQUIRED_FOR_ADMINS,
                "Required for administrators",
                NewLogins,
            ),
        ],
    },
    Topic {
        id: "sessions",
        title: "Client sessions",
        summary: "Idle clients, resource conflicts, stream resumption and inactive mobile clients.",
        settings: &[
            setting(&CLIENT_IDLE, "Idle timeout", Immediately).stored_in(Milliseconds),
            setting(&CONFLICT_LIMIT, "Resource conflicts", NewLogins).choice(&[
                ("0", "Replace the old session"),
                ("-1", "Refuse the new session"),
            ]),
            setting(&DETACH_TIMEOUT, "Resumption timeout", NewLogins).stored_in(Milliseconds),
            setting(&CSI_ENABLED, "Offer client state indication", NewLogins),
            setting(
                &CSI_CAPACITY,
                "Stanzas held for an inactive client",
                NewLogins,
            ),
            setting(&CSI_MAX_DELAY, "Delay for an inactive client", NewLogins)
                .stored_in(Milliseconds),
        ],
    },
    Topic {
        id: "web",
        title: "Web clients, guests and components",
        summary: "The origins that can use BOSH, anonymous login, and the queues of external components.",
        settings: &[
            setting(&BOSH_ENABLED, "Serve BOSH", Immediately),
            setting(&CORS_ENABLED, "Send CORS headers", Immediately),
            setting(&CORS_ORIGINS, "Allowed origins", Immediately),
            setting(&CORS_HEADERS, "Allowed request headers", Immediately),
            setting(&CORS_METHODS, "Allowed methods", Immediately),
            setting(&CORS_MAX_AGE, "Preflight cache time", Immediately).stored_in(Seconds),
            setting(&GUESTS_ENABLED, "Allow guests", NewLogins),
            setting(&GUESTS_MAX, "Guests in total", NewLogins),
            setting(&GUESTS_PER_ADDRESS, "Guests per address", NewLogins),
            setting(
                &COMPONENT_QUEUE_SECONDS,
                "Component queue timeout",
                Immediately,
            )
            .stored_in(Seconds),
        ],
    },
    Topic {
        id: "federation",
        title: "Federation and push",
        summary: "Which other servers are allowed, how long messages wait for them, and what push notifications reveal.",
        settings: &[
            setting(&FEDERATION_IS_OPEN, "Allowed servers", Immediately),
            setting(&FEDERATION_QUEUE_SECONDS, "Queue timeout", Immediately).stored_in(Seconds),
            setting(
                &PUSH_DETACH_SECONDS,
                "Resumption timeout with push",
                Immediately,
            )
            .stored_in(Seconds),
            setting(&PUSH_INCLUDES_SENDER, "Include the sender", Immediately),
            setting(&PUSH_INCLUDES_BODY, "Include the text", Immediately),
        ],
    },
    Topic {
        id: "messages",
        title: "Offline messages and the archive",
        summary: "How much users can send, and how long it is kept. Messages for offline users are always stored, also if chats are not archived. Each room has its own setting for archiving. Openfire's xmpp.offline.* properties have no effect.",
        settings: &[
            setting(&ARCHIVE_CHATS, "Archive one-to-one chats", Immediately),
            setting(&ARCHIVE_MAX_AGE, "Message retention", Delayed).stored_in(Days),
            setting(&RECORD_ALL, "Record all messages", Immediately),
            setting(
                &QUOTA_MESSAGE_BYTES,
                "Message data per account and day",
                Immediately,
            )
            .stored_in(Bytes),
        ],
    },
    Topic {
        id: "rooms",
        title: "Rooms",
        summary: "Who can create rooms, and what rooms offer.",
        settings: &[
            setting(
                &MUC_CREATION_RESTRICTED,
                "Restrict room creation",
                Immediately,
            ),
            setting(&MUC_CREATORS, "Room creators", Immediately),
            setting(
                &MUC_ALL_REGISTERED,
                "Let all local users create rooms",
                Immediately,
            ),
            setting(&MUC_SYSADMINS, "Chat service administrators", Immediately),
            setting(
                &MUC_RETIRE,
                "Retire the names of destroyed rooms",
                Immediately,
            ),
            setting(&MUC_VCARDS, "Allow room vCards and avatars", Immediately),
            setting(&MUC_SEARCH, "Allow room search", Immediately),
            setting(&QUOTA_ROOMS, "Rooms per account", Immediately),
            setting(&QUOTA_MUC_BYTES, "Room data per account", Immediately).stored_in(Bytes),
        ],
    },
    Topic {
        id: "contacts",
        title: "Contacts and user search",
        summary: "How users find each other, and the size of their rosters.",
        settings: &[
            setting(&SEARCH_ENABLED, "Allow user search", Immediately),
            setting(&SEARCH_SUBDOMAIN, "Search service subdomain", Immediately),
            setting(
                &SEARCH_GROUP_ONLY,
                "Search only within a user's groups",
                Immediately,
            ),
            setting(&SEARCH_EXCLUDED, "Hidden fields", Immediately),
            setting(&QUOTA_ROSTER_BYTES, "Roster size per account", Immediately).stored_in(Bytes),
        ],
    },
    Topic {
        id: "files",
        title: "File upload",
        summary: "The address, size limits and retention of uploaded files.",
        settings: &[
            setting(&UPLOAD_ENABLED, "Allow file upload", Immediately),
            setting(&UPLOAD_URL, "Base URL", Immediately),
            setting(&UPLOAD_MAX_FILE, "Maximum file size", Immediately).stored_in(Bytes),
            setting(&UPLOAD_MAX_PER_DAY, "Uploads per user and day", Immediately).stored_in(Bytes),
            setting(&UPLOAD_MAX_TOTAL, "Total storage", Immediately).stored_in(Bytes),
            setting(&UPLOAD_DAYS, "File retention", Delayed).stored_in(Days),
        ],
    },
    Topic {
        id: "calls",
        title: "Audio and video calls",
        summary: "The STUN and TURN servers that clients are told about.",
        settings: &[
            setting(&RELAY_SERVERS, "STUN and TURN servers", Immediately),
            setting(&RELAY_SECRET, "TURN secret", Immediately),
        ],
    },
    Topic {
        id: "pubsub",
        title: "Publish-subscribe",
        summary: "The PubSub service and personal nodes. Personal nodes hold avatars, bookmarks and encryption keys.",
        settings: &[
            setting(&PEP_ENABLED, "Offer personal eventing", Immediately),
            setting(&PEP_MAX_NODES, "Personal nodes per account", Immediately),
            setting(&PEP_MAX_BYTES, "Personal payloads per account", Immediately).stored_in(Bytes),
            setting(&PUBSUB_ENABLED, "Offer the PubSub service", Immediately),
            setting(
                &PUBSUB_ANYONE_CREATES,
                "Let everyone create nodes",
                Immediately,
            ),
            setting(&PUBSUB_CREATORS, "Node creators", Immediately),
            setting(&PUBSUB_SYSADMINS, "PubSub administrators", Immediately),
            setting(&PUBSUB_MAX_NODES, "Nodes of the service", Immediately),
            setting(&PUBSUB_MAX_ITEMS, "Items per node", NextPublish),
            setting(&PUBSUB_MAX_PAYLOAD, "Maximum item size", NextPublish).stored_in(Bytes),
            setting(&PUBSUB_MAX_SUBSCRIBERS, "Subscribers per node", Immediately),
            setting(
                &QUOTA_PUBSUB_NODES,
                "Service nodes per account",
                Immediately,
            ),
            setting(&QUOTA_PUBSUB_BYTES, "Stored data per account", Immediately).stored_in(Bytes),
            setting(
                &QUOTA_PUBSUB_AFFILIATIONS,
                "Affiliations and subscriptions per account",
                Immediately,
            ),
        ],
    },
    Topic {
        id: "api",
        title: "REST API",
        summary: "Who can call the REST API and the User Service.",
        settings: &[
            setting(&API_ENABLED, "Enable the REST API", Immediately),
            setting(&API_AUTH, "Accepted credentials", Immediately),
            setting(&API_SECRET, "Shared secret", Immediately),
            setting(&API_ALLOWED_IPS, "Allowed addresses", Immediately),
            setting(
                &API_CREATE_SERVICES,
                "Create missing chat services",
                Immediately,
            ),
            setting(
                &USER_SERVICE_ENABLED,
                "Enable the User Service",
                Immediately,
            ),
        ],
    },
    Topic {
        id: "addresses",
        title: "Contact addresses",
        summary: "How users and other operators can reach you (XEP-0157).",
        settings: &[
            setting(&CONTACT_ADMIN, "Administrators", Immediately),
            setting(&CONTACT_SUPPORT, "Support", Immediately),
            setting(&CONTACT_ABUSE, "Abuse reports", Immediately),
            setting(&CONTACT_SECURITY, "Security reports", Immediately),
            setting(&CONTACT_FEEDBACK, "Feedback", Immediately),
            setting(&CONTACT_SALES, "Sales", Immediately),
            setting(&CONTACT_STATUS, "Status page", Immediately),
        ],
    },
];

/// The sections of the directory settings, which are tested and saved as a whole.
pub static DIRECTORY_TOPICS: &[Topic] = &[
    Topic {
        id: "connection",
        title: "Connection",
        summary: "Where the directory is, and the account that Hearth reads it with. Leave the bind DN empty for anonymous access.",
        settings: &[
            setting(&LDAP_HOST, "Servers", NextSync),
            setting(&LDAP_TLS, "Use LDAPS", NextSync),
            setting(&LDAP_START_TLS, "Use StartTLS", NextSync),
            setting(&LDAP_ALLOW_PLAINTEXT, "Allow LDAP without TLS", NextSync),
            setting(&LDAP_PORT, "Port", NextSync),
            setting(&LDAP_BASE_DN, "Base DN", NextSync),
            setting(&LDAP_ADMIN_DN, "Bind DN", NextSync),
            setting(&LDAP_ADMIN_PASSWORD, "Bind password", NextSync),
        ],
    },
    Topic {
        id: "users",
        title: "Users",
        summary: "Which entries get an account, and where their details are.",
        settings: &[
            setting(&LDAP_USER_FILTER, "User filter", NextSync),
            setting(&LDAP_USERNAME, "Username attribute", NextSync),
            setting(&LDAP_NAME, "Full name", NextSync),
            setting(&LDAP_EMAIL, "Email attribute", NextSync),
            setting(&LDAP_ADOPT_ACCOUNTS, "Take over local accounts", NextSync),
        ],
    },
    Topic {
        id: "groups",
        title: "Groups",
        summary: "Which entries become groups, and how they list their members.",
        settings: &[
            setting(&LDAP_GROUP_FILTER, "Group filter", NextSync),
            setting(&LDAP_GROUP_NAME, "Group name attribute", NextSync),
            setting(&LDAP_GROUP_MEMBER, "Member attribute", NextSync),
            setting(&LDAP_GROUP_DESCRIPTION, "Description attribute", NextSync),
            setting(&LDAP_POSIX_MODE, "POSIX mode", NextSync),
            setting(&LDAP_FLATTEN_GROUPS, "Flatten nested groups", NextSync),
        ],
    },
    Topic {
        id: "advanced",
        title: "Advanced",
        summary: "The defaults suit most directories.",
        settings: &[
            setting(&LDAP_ALTERNATE_BASE_DN, "Second base DN", NextSync),
            setting(&LDAP_SUBTREE, "Search the whole subtree", NextSync),
            setting(&LDAP_USERNAME_SUFFIX, "Username suffix", NextSync),
            setting(&LDAP_ID, "Id attributes", NextSync),
            setting(&LDAP_VCARD, "vCard template", NextSync).multiline(),
            setting(&LDAP_CONNECT_TIMEOUT, "Connection timeout", NextSync).stored_in(Milliseconds),
            setting(&LDAP_READ_TIMEOUT, "Response timeout", NextSync).stored_in(Milliseconds),
            setting(&LDAP_PAGE_SIZE, "Page size", NextSync),
            setting(&LDAP_SYNC_MINUTES, "Sync interval", NextSync).stored_in(Minutes),
            setting(&LDAP_OFFLINE_HOURS, "Logins during an outage", NextSync).stored_in(Hours),
            setting(
                &LDAP_LEAVERS_PERCENT,
                "Removals without confirmation",
                NextSync,
            ),
            setting(&LDAP_REMOVAL_DAYS, "Retention of removed users", NextSync).stored_in(Days),
        ],
    },
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_declared_property_is_in_exactly_one_topic() {
        let topics = TOPICS.iter().chain(DIRECTORY_TOPICS);
        let settings = topics.flat_map(|topic| topic.settings);
        let mut presented: Vec<&str> = settings.map(Setting::key).collect();
        let mut declared: Vec<&str> = ALL.iter().map(|property| property.key()).collect();
        presented.sort_unstable();
        declared.sort_unstable();
        assert_eq!(presented, declared);
    }
}
