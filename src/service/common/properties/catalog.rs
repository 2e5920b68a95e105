//! Declares every system property that Hearth acts on: its key, type, default and valid range.
//!
//! A new property needs a declaration here and a line in [`super::topics`]. Writes are validated
//! against the declaration, the API, the console and `make docs` take the default and the description
//! from it, and code reads `NAME.get(state)`.

use hearth_base::secrets::{DEFAULT_ITERATIONS, ITERATIONS};
use hearth_state::properties as stored;
use hearth_state::quotas::Quota;

use super::checks;
use super::ldap;
use super::property::{AnyProperty, Property};
use super::types::{Choice, Flag, Integer, List, OptionalFlag, OptionalInteger, Text};

/// Each entry is a doc comment, which the console shows, and `NAME: Type = key, type;`. Options of
/// [`Property`] can follow the type.
macro_rules! properties {
    ($($(#[doc = $doc:literal])+ $name:ident: $type:ty = $key:expr, $value:expr $(, $option:ident)*;)+) => {
        $(
            $(#[doc = $doc])+
            pub static $name: Property<$type> =
                Property::new($key, concat!($($doc),+), $value)$(.$option())*;
        )+

        /// All declared properties.
        pub static ALL: &[&dyn AnyProperty] = &[$(&$name),+];
    };
}

/// The kinds of credentials that the REST API accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthKinds {
    Both,
    Basic,
    Secret,
    /// The stored value is invalid.
    None,
}

/// A limit on a number of items. Zero allows none.
pub(crate) const fn max_count(default: u32) -> Integer<u32> {
    Integer::new(default, 0..=u32::MAX).clamped()
}

/// A limit in bytes. Zero allows none.
pub(crate) const fn max_bytes(default: u64) -> Integer<u64> {
    Integer::new(default, 0..=i64::MAX.unsigned_abs()).clamped()
}

/// A number for which -1 means "no limit" or "never".
pub(crate) const fn or_unlimited(default: i64) -> Integer<i64> {
    Integer::new(default, -1..=i64::MAX).clamped()
}

/// A retention period of at most 100 years. Zero means forever.
const fn days(default: u32) -> Integer<u32> {
    Integer::new(default, 0..=stored::MAX_RETENTION_DAYS).clamped()
}

const USERS_AND_GROUPS: List = List::new("", checks::user_or_group_jid);
const LDAP_FILTER: Text = Text::OPTIONAL.checked(ldap::filter).fail_closed();

const fn ldap_attribute(default: &'static str) -> Text {
    Text::new(default).checked(ldap::attribute).fail_closed()
}

properties! {
    /// The XMPP domain, which is set at the first start and is read-only.
    DOMAIN: Text = "xmpp.domain", Text::OPTIONAL.checked(checks::domain), listed;

    // Administration and the REST API

    /// The JIDs of the administrators. The first start sets it to the account admin; an empty list makes nobody an administrator.
    ADMINS: List = stored::ADMINS, List::new("", checks::user_jid), listed;
    // COMPAT(openfire): the API lists Openfire's default, but only a stored value grants
    // permissions.
    /// A group whose members are administrators. It takes effect only once it is set.
    ADMIN_GROUP: Text = stored::ADMIN_GROUP, Text::new("openfire-administrators"), listed;
    /// Whether the REST API is enabled.
    /// The first start sets it to true; as in Openfire, deleting it disables the API.
    API_ENABLED: Flag = "plugin.restapi.enabled", Flag::new(false);
    /// Restricts the REST API to one kind of credentials: basic or secret.
    /// If unset, both are accepted.
    API_AUTH: Choice<AuthKinds> = "plugin.restapi.httpAuth", Choice {
        options: &[("basic", AuthKinds::Basic), ("secret", AuthKinds::Secret)],
        default: AuthKinds::Both,
        fallback: AuthKinds::None,
    };
    /// The shared secret of the REST API; a random one replaces a blank or deleted value. Only its hash is stored.
    API_SECRET: Text = stored::SHARED_SECRET, Text::OPTIONAL;
    /// The IP addresses and ranges that may use the REST API and the console; if empty, all may.
    API_ALLOWED_IPS: List = "plugin.restapi.allowedIPs", List::new("", checks::ip_range);
    /// Whether creating a room also creates its chat service.
    API_CREATE_SERVICES: Flag = "plugin.restapi.muc.create-missing-services.enabled", Flag::new(true).or_default();
    /// Whether the User Service is enabled. The configuration file can also disable it.
    USER_SERVICE_ENABLED: Flag = "plugin.userservice.enabled", Flag::new(true);
    /// Whether one-to-one chats are archived. If not, a message is kept for a day, or until it is delivered.
    ARCHIVE_CHATS: Flag = stored::ARCHIVE_CHATS, Flag::new(true);
    /// Days to keep the archived messages of chats and rooms; 0 keeps them forever. If unset, archive_days in the configuration file applies.
    ARCHIVE_MAX_AGE: OptionalInteger = stored::ARCHIVE_MAX_AGE, OptionalInteger(days(0)), trimmed;
    /// Whether the compliance search keeps all messages and attachments until the retention ends, even if they are retracted or not archived.
    RECORD_ALL: Flag = stored::RECORD_ALL, Flag::new(false);
    /// Days to keep audit log entries; 0 keeps them forever.
    AUDIT_DAYS: Integer<u32> = stored::AUDIT_DAYS, days(0);
    /// Days to keep entries of the change feed; -1 is unlimited.
    FEED_DAYS: Integer<i64> = "hearth.changes.days", or_unlimited(7);
    /// The maximum number of entries in the change feed; -1 is unlimited.
    /// An entry takes about 100 bytes on disk.
    FEED_ENTRIES: Integer<i64> = "hearth.changes.entries", or_unlimited(10_000_000);
    /// The zone in which the leader is kept while it has a healthy voter; if unset, the senior member leads.
    LEADER_ZONE: Text = stored::LEADER_ZONE, Text::OPTIONAL.checked(hearth_base::config::Cluster::check_zone), trimmed;

    // Accounts and authentication

    /// Whether clients can register and remove accounts (XEP-0077).
    REGISTRATION: Flag = "register.inband", Flag::new(false);
    /// Whether clients can change their passwords.
    PASSWORD_CHANGE: Flag = "register.password", Flag::new(false);
    /// The minimum length of a new password, in characters.
    PASSWORD_MIN_LENGTH: Integer<u16> = "user.credentials.minLength", Integer::new(1, 1..=128);
    /// The SCRAM iteration count for new passwords.
    SCRAM_ITERATIONS: Integer<u32> = "sasl.scram-sha-1.iteration-count", Integer::new(DEFAULT_ITERATIONS, ITERATIONS), listed;
    /// When to offer SCRAM-SHA-256 to clients that do not name their account: always, or auto (once
    /// every account has credentials for it).
    SCRAM_SHA_256_ALWAYS: Choice<bool> = "sasl.scram-sha-256", Choice {
        options: &[("auto", false), ("always", true)],
        default: false,
        fallback: false,
    };
    /// Whether to offer the SCRAM -PLUS mechanisms; disable this if a proxy terminates TLS.
    CHANNEL_BINDING: Flag = "sasl.channel-binding", Flag::new(true);
    /// Days for which a login token is valid (XEP-0484); 0 disables tokens.
    TOKEN_DAYS: Integer<i64> = "sasl.token-days", Integer::new(30, 0..=3650);
    /// Whether new accounts receive a welcome message.
    WELCOME_ENABLED: Flag = stored::WELCOME_ENABLED, Flag::new(false);
    /// The text of the welcome message.
    WELCOME_MESSAGE: Text = stored::WELCOME, Text::OPTIONAL;
    /// Whether users receive a message of the day when they log in.
    MOTD_ENABLED: Flag = "plugin.motd.enabled", Flag::new(false);
    /// The subject of the message of the day.
    MOTD_SUBJECT: Text = "plugin.motd.subject", Text::new("Message of the Day");
    /// The text of the message of the day.
    MOTD_MESSAGE: Text = "plugin.motd.message", Text::OPTIONAL;

    // Single sign-on

    /// The issuer URL of the OpenID Connect provider, exactly as its tokens name it; if empty, single
    /// sign-on is off.
    OIDC_ISSUER: Text = stored::OIDC_ISSUER, Text::OPTIONAL.checked(checks::issuer), trimmed;
    /// The client id that Hearth has at the provider.
    OIDC_CLIENT_ID: Text = "oidc.clientId", Text::OPTIONAL, trimmed;
    /// The client secret; if empty, Hearth is a public client.
    OIDC_CLIENT_SECRET: Text = "oidc.clientSecret", Text::OPTIONAL, trimmed;
    /// The URL at which browsers reach the console. Register it at the provider, with /oidc-callback
    /// appended, as the redirect URI.
    /// It needs HTTPS, except on localhost.
    OIDC_CONSOLE_URL: Text = "oidc.consoleUrl", Text::OPTIONAL.checked(checks::console_url), trimmed;
    /// The scopes to request, separated by spaces.
    OIDC_SCOPES: Text = "oidc.scopes", Text::new("openid profile email"), trimmed;
    /// The claim that names the account at its first login. Users must not be able to change it at
    /// the provider.
    OIDC_USERNAME_CLAIM: Text = "oidc.usernameClaim", Text::new("preferred_username"), trimmed;
    /// A suffix that the claim must have and that usernames lack, such as @example.org.
    OIDC_USERNAME_SUFFIX: Text = "oidc.usernameSuffix", Text::OPTIONAL, trimmed;
    /// The usernames that cannot use single sign-on, such as that of the emergency administrator.
    OIDC_EXCLUDED_USERS: List = stored::OIDC_EXCLUDED, List::new(stored::OIDC_EXCLUDED_DEFAULT, checks::username);
    /// Claims that every login must have, each with its value, such as hd=example.org.
    /// A claim that is a list must contain the value.
    OIDC_REQUIRED_CLAIMS: List = "oidc.requiredClaims", List::new("", checks::claim);
    /// Whether administrators and delegated administrators must use single sign-on, except the excluded users.
    OIDC_REQUIRED_FOR_ADMINS: Flag = "oidc.requiredForAdmins", Flag::new(false);

    // Client sessions

    /// Milliseconds of silence after which a client is disconnected; -1 or 0 is never.
    CLIENT_IDLE: Integer<i64> = "xmpp.client.idle", or_unlimited(360_000), listed;
    /// With -1, binding a resource that is in use fails; otherwise it replaces the old session.
    CONFLICT_LIMIT: Integer<i64> = "xmpp.session.conflict-limit", Integer::new(0, -1..=i64::MAX), listed;
    /// Milliseconds for which a disconnected session can be resumed (XEP-0198); 0 disables resumption.
    DETACH_TIMEOUT: Integer<u64> = "xmpp.session.detach.timeout", Integer::new(300_000, 0..=86_400_000);
    /// Whether to offer client state indication (XEP-0352).
    CSI_ENABLED: Flag = "xmpp.client.csi.enabled", Flag::new(true), listed;
    /// The maximum number of stanzas held for an inactive client; values above 1000 mean 1000.
    CSI_CAPACITY: Integer<u32> = "xmpp.client.csi.delay.queue.capacity", max_count(500), listed;
    /// Milliseconds for which stanzas are held for an inactive client.
    CSI_MAX_DELAY: Integer<u32> = "xmpp.client.csi.delay.max-duration", Integer::new(600_000, 0..=u32::MAX).clamped(), listed;

    // Multi-user chat and search

    /// Whether room creation is restricted; as in Openfire, true means that not everyone may create rooms.
    MUC_CREATION_RESTRICTED: Flag = "xmpp.muc.create.anyone", Flag::new(false);
    /// The JIDs of users and groups that may create rooms when creation is restricted.
    MUC_CREATORS: List = stored::MUC_CREATORS, USERS_AND_GROUPS;
    /// Whether every local user may create rooms when creation is restricted.
    MUC_ALL_REGISTERED: Flag = "xmpp.muc.create.all-registered", Flag::new(false);
    /// The JIDs of users and groups that may always create rooms.
    MUC_SYSADMINS: List = stored::MUC_SYSADMINS, USERS_AND_GROUPS;
    /// Whether the name of a destroyed room is blocked from reuse.
    MUC_RETIRE: Flag = "xmpp.muc.room.retireOnDeletion", Flag::new(false);
    /// Whether rooms can have vCards.
    MUC_VCARDS: Flag = "xmpp.muc.vcard.enabled", Flag::new(true), listed;
    /// Whether clients can search for rooms (XEP-0433).
    MUC_SEARCH: Flag = "xmpp.muc.extendedchannelsearch.enabled", Flag::new(true), listed;
    /// Whether clients can search for users (XEP-0055).
    SEARCH_ENABLED: Flag = "plugin.search.serviceEnabled", Flag::new(true);
    /// The subdomain of the user search service.
    SEARCH_SUBDOMAIN: Text = "plugin.search.serviceName", Text::new("search").checked(checks::subdomain).fail_closed();
    /// Whether users find only those with whom they share a group.
    SEARCH_GROUP_ONLY: Flag = "plugin.search.groupOnly", Flag::new(false);
    /// The fields that user search neither matches nor returns: Username, Name, Email.
    SEARCH_EXCLUDED: List = "plugin.search.excludedFields", List::new("Email", checks::search_field);

    // Web clients, guests and components

    /// Whether to serve BOSH. WebSocket is served regardless.
    BOSH_ENABLED: Flag = "httpbind.enabled", Flag::new(true), listed;
    /// Whether BOSH responses have CORS headers, which pages of other origins need.
    CORS_ENABLED: Flag = "httpbind.CORS.enabled", Flag::new(true), listed;
    /// The origins whose pages can use BOSH, each with its scheme and host; * allows all.
    CORS_ORIGINS: List = "httpbind.CORS.domains", List::new("*", checks::origin), listed;
    /// The request headers that pages of other origins can send.
    CORS_HEADERS: List = "httpbind.CORS.headers", List::new("Overwrite,Destination,Content-Type,Depth,User-Agent,X-File-Size,X-Requested-With,If-Modified-Since,X-File-Name,Cache-Control", checks::header_value), listed;
    /// The methods that a preflight response allows; BOSH needs only POST.
    CORS_METHODS: List = "httpbind.CORS.methods", List::new("PROPFIND,PROPPATCH,COPY,MOVE,DELETE,MKCOL,LOCK,UNLOCK,PUT,GETLIB,VERSION-CONTROL,CHECKIN,CHECKOUT,UNCHECKOUT,REPORT,UPDATE,CANCELUPLOAD,HEAD,OPTIONS,GET,POST", checks::header_value), listed;
    /// Seconds for which browsers can cache a preflight response.
    CORS_MAX_AGE: Integer<u32> = "httpbind.CORS.max_age", max_count(86_400), listed;
    /// Whether guests can log in without an account (SASL ANONYMOUS).
    GUESTS_ENABLED: Flag = stored::GUESTS_ENABLED, Flag::new(false), listed;
    /// The maximum number of guests in the cluster.
    GUESTS_MAX: Integer<u32> = "xmpp.guests.max", max_count(1000);
    /// The maximum number of guests from one IPv4 address or IPv6 /64 network.
    GUESTS_PER_ADDRESS: Integer<u32> = "xmpp.guests.maxPerAddress", max_count(20);
    /// Seconds for which a message waits for an external component before it is returned to its sender.
    COMPONENT_QUEUE_SECONDS: Integer<u32> = "xmpp.component.queue.seconds", Integer::new(3600, 1..=604_800).clamped();

    // Federation and push

    /// Which servers Hearth federates with: whitelist (only the allowed domains) or blacklist (all but the denied ones).
    FEDERATION_IS_OPEN: Choice<bool> = "xmpp.server.permission", Choice {
        options: &[("whitelist", false), ("blacklist", true)],
        default: false,
        fallback: false,
    };
    /// Seconds for which a message waits for another server before it is returned to its sender.
    FEDERATION_QUEUE_SECONDS: Integer<u32> = "xmpp.server.queue.seconds", Integer::new(3600, 1..=604_800).clamped();
    /// Seconds for which a session with push notifications stays resumable.
    PUSH_DETACH_SECONDS: Integer<u32> = "xmpp.push.detach.seconds", Integer::new(259_200, 0..=2_592_000).clamped();
    /// Whether push notifications name the sender of the message.
    PUSH_INCLUDES_SENDER: Flag = "xmpp.push.includeSender", Flag::new(false);
    /// Whether push notifications have the text of the message.
    PUSH_INCLUDES_BODY: Flag = "xmpp.push.includeBody", Flag::new(false);

    // Publish-subscribe

    /// Whether to offer the personal eventing protocol (PEP, XEP-0163).
    PEP_ENABLED: Flag = "xmpp.pep.enabled", Flag::new(true), listed;
    /// The maximum number of PEP nodes per account.
    PEP_MAX_NODES: Integer<u32> = "xmpp.pep.nodes.max", max_count(1000);
    /// The maximum total size of an account's PEP payloads, in bytes.
    PEP_MAX_BYTES: Integer<u64> = "xmpp.pep.bytes.max", max_bytes(32 << 20);
    /// Whether to offer the pubsub service (XEP-0060).
    PUBSUB_ENABLED: Flag = "xmpp.pubsub.enabled", Flag::new(true);
    /// Whether everyone may create pubsub nodes.
    PUBSUB_ANYONE_CREATES: Flag = "xmpp.pubsub.create.anyone", Flag::new(true), listed;
    /// The JIDs of users and groups that may create pubsub nodes when not everyone may.
    PUBSUB_CREATORS: List = stored::PUBSUB_CREATORS, USERS_AND_GROUPS, listed;
    /// The JIDs of users and groups that administer all nodes of the pubsub service.
    PUBSUB_SYSADMINS: List = stored::PUBSUB_SYSADMINS, USERS_AND_GROUPS, listed;
    /// The maximum number of nodes of the pubsub service.
    PUBSUB_MAX_NODES: Integer<u32> = "xmpp.pubsub.nodes.max", max_count(100_000);
    /// The maximum number of items per pubsub or PEP node.
    /// The oldest are evicted.
    PUBSUB_MAX_ITEMS: Integer<u32> = "xmpp.pubsub.items.max", max_count(1000);
    /// The maximum payload of a pubsub or PEP item, in bytes.
    PUBSUB_MAX_PAYLOAD: Integer<u32> = "xmpp.pubsub.payload.max", max_count(192 << 10);
    /// The maximum number of subscribers per pubsub or PEP node.
    PUBSUB_MAX_SUBSCRIBERS: Integer<u32> = "xmpp.pubsub.subscribers.max", max_count(10_000);

    // File upload and calls

    /// Whether to offer HTTP file upload (XEP-0363).
    /// Existing files can be downloaded regardless.
    UPLOAD_ENABLED: Flag = "xmpp.upload.enabled", Flag::new(true);
    /// The base URL of uploaded files; if empty, the domain with the node's upload port.
    UPLOAD_URL: Text = "xmpp.upload.url", Text::OPTIONAL.checked(checks::https_url);
    /// The maximum size of an uploaded file, in bytes.
    UPLOAD_MAX_FILE: Integer<u64> = "xmpp.upload.file.max", max_bytes(50 << 20);
    /// The maximum number of bytes that a user can upload per day.
    UPLOAD_MAX_PER_DAY: Integer<u64> = "xmpp.upload.day.max", max_bytes(500 << 20);
    /// The maximum total size of all uploaded files, in bytes.
    UPLOAD_MAX_TOTAL: Integer<u64> = "xmpp.upload.total.max", max_bytes(10 << 30);
    /// Days to keep uploaded files; 0 keeps them forever. While a retention is set for messages, only administrators can change it.
    UPLOAD_DAYS: Integer<u32> = stored::UPLOAD_DAYS, days(0);
    /// The URIs of STUN and TURN servers for calls, such as turn:relay.example.org:3478.
    RELAY_SERVERS: List = "xmpp.relay.servers", List::new("", checks::relay_uri);
    /// The secret shared with the TURN servers (static-auth-secret in coturn).
    RELAY_SECRET: Text = "xmpp.relay.secret", Text::OPTIONAL;

    // Contact addresses (XEP-0157)

    /// The contact URIs for abuse reports, which clients can discover.
    CONTACT_ABUSE: List = "xmpp.contact.abuse", List::new("", checks::uri);
    /// The contact URIs of the administrators, which clients can discover.
    CONTACT_ADMIN: List = "xmpp.contact.admin", List::new("", checks::uri);
    /// The contact URIs for feedback, which clients can discover.
    CONTACT_FEEDBACK: List = "xmpp.contact.feedback", List::new("", checks::uri);
    /// The contact URIs for sales and marketing, which clients can discover.
    CONTACT_SALES: List = "xmpp.contact.sales", List::new("", checks::uri);
    /// The contact URIs for security reports, which clients can discover.
    CONTACT_SECURITY: List = "xmpp.contact.security", List::new("", checks::uri);
    /// The contact URIs of the service status page, which clients can discover.
    CONTACT_STATUS: List = "xmpp.contact.status", List::new("", checks::uri);
    /// The contact URIs for user support, which clients can discover.
    CONTACT_SUPPORT: List = "xmpp.contact.support", List::new("", checks::uri);

    // LDAP directory

    /// The LDAP servers, separated by commas or spaces, each with an optional port; if empty, no
    /// directory is used.
    LDAP_HOST: Text = stored::DIRECTORY, Text::OPTIONAL, trimmed;
    /// The port of the LDAP servers; if unset, 636 for TLS and 389 otherwise.
    LDAP_PORT: Text = "ldap.port", Text::OPTIONAL.checked(ldap::port).fail_closed(), trimmed;
    /// Whether to use TLS from the first byte; this is the default unless ldap.startTlsEnabled or ldap.allowPlaintext is true.
    LDAP_TLS: OptionalFlag = "ldap.sslEnabled", OptionalFlag, trimmed;
    /// Whether to use StartTLS.
    LDAP_START_TLS: Flag = "ldap.startTlsEnabled", Flag::new(false), trimmed;
    /// Whether LDAP servers on other hosts may be used without TLS. Passwords then cross the network unencrypted.
    LDAP_ALLOW_PLAINTEXT: Flag = "ldap.allowPlaintext", Flag::new(false), trimmed;
    /// Milliseconds to wait for a connection to an LDAP server; -1 or 0 means the default.
    LDAP_CONNECT_TIMEOUT: Integer<i64> = "ldap.connectionTimeout", Integer::new(4000, -1..=60_000), trimmed;
    /// Milliseconds to wait for a response of an LDAP server; -1 or 0 means the default.
    LDAP_READ_TIMEOUT: Integer<i64> = "ldap.readTimeout", Integer::new(10_000, -1..=60_000), trimmed;
    /// The page size of LDAP searches; -1 or 0 means 500.
    LDAP_PAGE_SIZE: Integer<i64> = "ldap.pagedResultsSize", Integer::new(-1, -1..=5000), trimmed, listed;
    /// The base DN of users and groups, such as dc=corp,dc=example in Active Directory or dc=example,dc=org in OpenLDAP.
    LDAP_BASE_DN: Text = "ldap.baseDN", Text::OPTIONAL, trimmed;
    /// A second base DN of users and groups.
    LDAP_ALTERNATE_BASE_DN: Text = "ldap.alternateBaseDN", Text::OPTIONAL, trimmed;
    /// The DN that Hearth binds as, such as cn=hearth,cn=Users,dc=corp,dc=example in Active Directory or cn=hearth,dc=example,dc=org in OpenLDAP; it needs read access only.
    LDAP_ADMIN_DN: Text = "ldap.adminDN", Text::OPTIONAL, trimmed;
    /// The password of the bind DN.
    LDAP_ADMIN_PASSWORD: Text = "ldap.adminPassword", Text::OPTIONAL, trimmed;
    /// Whether to search the whole subtree of the base DN, rather than one level.
    LDAP_SUBTREE: Flag = "ldap.subTreeSearch", Flag::new(true), trimmed;
    /// The filter that selects users, such as (&(objectCategory=person)(objectClass=user)) in Active Directory or (objectClass=inetOrgPerson) in OpenLDAP.
    LDAP_USER_FILTER: Text = "ldap.searchFilter", LDAP_FILTER, trimmed;
    /// The attribute with the username: sAMAccountName in Active Directory.
    LDAP_USERNAME: Text = "ldap.usernameField", ldap_attribute("uid"), trimmed;
    /// The attributes with the permanent id of an entry, separated by commas; an empty value identifies entries by name. The first one present is used.
    LDAP_ID: Text = "ldap.idField", Text::new("objectGUID,entryUUID,nsUniqueId");
    /// A suffix that usernames have in the directory but not in Hearth.
    /// It is case-insensitive.
    LDAP_USERNAME_SUFFIX: Text = "ldap.usernameSuffix", Text::OPTIONAL, trimmed;
    /// The attribute with the full name, or a template such as {givenName} {sn}.
    LDAP_NAME: Text = "ldap.nameField", Text::new("cn"), trimmed;
    /// The attribute with the email address.
    LDAP_EMAIL: Text = "ldap.emailField", ldap_attribute("mail"), trimmed;
    /// A vCard template with attribute names in braces; if unset, users edit their own vCards.
    /// It can include {jpegPhoto}.
    LDAP_VCARD: Text = "ldap.vcard-mapping", Text::OPTIONAL.checked(ldap::vcard).fail_closed(), trimmed;
    /// The filter that selects groups, such as (objectClass=group).
    /// If unset, entries with members are groups, which leaves out the primary groups of Active Directory.
    LDAP_GROUP_FILTER: Text = "ldap.groupSearchFilter", LDAP_FILTER, trimmed;
    /// The attribute with the name of a group; an empty value disables group sync.
    LDAP_GROUP_NAME: Text = "ldap.groupNameField", ldap_attribute("cn");
    /// The attribute with the members of a group.
    LDAP_GROUP_MEMBER: Text = "ldap.groupMemberField", ldap_attribute("member"), trimmed;
    /// The attribute with the description of a group.
    LDAP_GROUP_DESCRIPTION: Text = "ldap.groupDescriptionField", ldap_attribute("description"), trimmed;
    /// Whether groups list usernames rather than DNs.
    LDAP_POSIX_MODE: Flag = "ldap.posixMode", Flag::new(false), trimmed;
    /// Whether members of a nested group also belong to the outer group.
    LDAP_FLATTEN_GROUPS: Flag = "ldap.flattenNestedGroups", Flag::new(false), trimmed;
    /// Whether directory users take over local accounts of the same name, except those of administrators.
    LDAP_ADOPT_ACCOUNTS: Flag = "ldap.adoptAccounts", Flag::new(false), trimmed;
    /// Minutes between syncs of users and groups.
    LDAP_SYNC_MINUTES: Integer<u64> = "ldap.renewal.minutes", Integer::new(5, 1..=1440).clamped();
    /// Hours for which cached credentials are accepted while the directory is down.
    /// They count from the last successful login, and 0 disables the cache.
    LDAP_OFFLINE_HOURS: Integer<u32> = "ldap.offline.hours", Integer::new(72, 0..=8760).clamped();
    /// The percentage of users or groups that one sync may remove without confirmation.
    LDAP_LEAVERS_PERCENT: Integer<u8> = "ldap.leavers.percent", Integer::new(10, 0..=100).clamped();
    /// Days until the account of a user who left the directory is deleted; 0 keeps it, locked.
    LDAP_REMOVAL_DAYS: Integer<u32> = "ldap.removal.days", days(30);

    // Per-account quotas

    /// The maximum number of rooms that one account can create; -1 means unlimited.
    QUOTA_ROOMS: Integer<i64> = Quota::Rooms.property(), or_unlimited(250);
    /// The maximum number of bytes of room settings and affiliations that one account can store; -1 means unlimited.
    QUOTA_MUC_BYTES: Integer<i64> = Quota::MucBytes.property(), or_unlimited(16 << 20);
    /// The maximum number of nodes that one account can create at the pubsub service; -1 means unlimited.
    QUOTA_PUBSUB_NODES: Integer<i64> = Quota::PubSubNodes.property(), or_unlimited(1000);
    /// The maximum number of bytes that one account can store in pubsub and PEP nodes; -1 means unlimited.
    QUOTA_PUBSUB_BYTES: Integer<i64> = Quota::PubSubBytes.property(), or_unlimited(64 << 20);
    /// The maximum number of pubsub affiliations and subscriptions that one account can create; -1 means unlimited.
    QUOTA_PUBSUB_AFFILIATIONS: Integer<i64> = Quota::PubSubAffiliations.property(), or_unlimited(50_000);
    /// The maximum number of bytes of contacts and pending subscription requests of one account; -1 means unlimited.
    QUOTA_ROSTER_BYTES: Integer<i64> = Quota::RosterBytes.property(), or_unlimited(16 << 20);
    /// The maximum number of message bytes that one account can send in a day (UTC); -1 means unlimited.
    QUOTA_MESSAGE_BYTES: Integer<i64> = Quota::MessageBytes.property(), or_unlimited(256 << 20);
}
