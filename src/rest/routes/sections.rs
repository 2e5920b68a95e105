//! Groups of endpoints that share a heading in the reference, and a scope.

use hearth_base::scopes::Area;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Section {
    /// Its tag in the OpenAPI document.
    pub heading: &'static str,
    /// The area for which an API key needs a scope. `None` if any key is accepted.
    pub area: Option<Area>,
}

const fn scoped(heading: &'static str, area: Area) -> Section {
    let area = Some(area);
    Section { heading, area }
}

const fn unscoped(heading: &'static str) -> Section {
    let area = None;
    Section { heading, area }
}

pub(crate) const ARCHIVE_SEARCH: Section = scoped("Compliance Search", Area::Archive);
pub(crate) const AUDIT: Section = scoped("Security Audit Log", Area::Audit);
pub(crate) const BACKUP: Section = scoped("Backup", Area::Backup);
pub(crate) const BACKUP_FOLLOWERS: Section = scoped("Backup", Area::Cluster);
pub(crate) const BOOKMARKS: Section = scoped("Shared Bookmarks", Area::Rooms);
pub(crate) const BROADCAST: Section = scoped("Message", Area::Messages);
/// No scope is enough: the service layer admits only administrators.
pub(crate) const CERTIFICATE: Section = unscoped("Certificate");
/// Open to every API key: callers see only the changes that they may read.
pub(crate) const CHANGES: Section = unscoped("Changes");
pub(crate) const CHAT: Section = scoped("Chat", Area::Chat);
pub(crate) const CHAT_ARCHIVE: Section = scoped("Chat", Area::Archive);
pub(crate) const CLUSTERING: Section = scoped("Clustering", Area::Cluster);
pub(crate) const COMMUNICATION_RULES: Section = scoped("Communication Rules", Area::Groups);
pub(crate) const COMPONENTS: Section = scoped("External Components", Area::Components);
pub(crate) const DEVICES: Section = scoped("Users", Area::Sessions);
/// Configuration and log lines are more than `cluster:read` grants. A key with `backup:read` can
/// already read every secret, and so gains nothing.
pub(crate) const DIAGNOSTICS: Section = scoped("Diagnostics", Area::Backup);
pub(crate) const DIRECTORY: Section = scoped("Directory", Area::Users);
/// Open to every API key.
pub(crate) const DOCUMENT: Section = unscoped("System");
pub(crate) const FEDERATION: Section = scoped("Federation", Area::Federation);
pub(crate) const FILES: Section = scoped("Files", Area::Users);
pub(crate) const GROUPS: Section = scoped("User Group", Area::Groups);
pub(crate) const IMPORT: Section = scoped("Import", Area::Users);
/// Open to every API key: each line is authorized separately.
pub(crate) const JOBS: Section = unscoped("Jobs");
pub(crate) const KEYS: Section = scoped("API Keys", Area::Keys);
pub(crate) const LOGINS: Section = scoped("Login Tokens", Area::Logins);
/// The scope depends on the kind of items.
pub(crate) const MANIFEST: Section = unscoped("Manifests");
pub(crate) const MEMBERSHIPS: Section = scoped("Users", Area::Groups);
pub(crate) const OIDC_BINDINGS: Section = scoped("Single Sign-On", Area::Users);
/// The scope is not enough: the service layer admits only administrators.
pub(crate) const OIDC_CHECK: Section = scoped("Single Sign-On", Area::Properties);
/// Open to every API key.
pub(crate) const OWN_KEY: Section = unscoped("API Keys");
pub(crate) const PERMISSIONS: Section = scoped("Users", Area::Keys);
pub(crate) const PRIVACY: Section = scoped("Users", Area::Privacy);
pub(crate) const PUBSUB: Section = scoped("Publish-Subscribe", Area::PubSub);
pub(crate) const QUOTAS: Section = scoped("Quotas", Area::Users);
pub(crate) const ROOMS: Section = scoped("Chat room", Area::Rooms);
pub(crate) const ROOM_HISTORY: Section = scoped("Chat room", Area::Messages);
pub(crate) const ROSTERS: Section = scoped("Users", Area::Rosters);
pub(crate) const SERVICES: Section = scoped("Chat service", Area::Rooms);
pub(crate) const SESSIONS: Section = scoped("Client Sessions", Area::Sessions);
pub(crate) const STATISTICS: Section = scoped("Statistics", Area::Sessions);
pub(crate) const SYSTEM: Section = scoped("System", Area::Properties);
pub(crate) const UNREAD_MESSAGES: Section = scoped("Message Archive", Area::Messages);
pub(crate) const USERS: Section = scoped("Users", Area::Users);
/// Open to every API key: callers manage their own webhooks.
pub(crate) const WEBHOOKS: Section = unscoped("Webhooks");
