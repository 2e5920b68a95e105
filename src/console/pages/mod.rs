//! The console's pages, in one folder for each section.
//!
//! A page has a `show` function, and an `act` function if it has forms. `table` declares its path,
//! permission and menu entry.
//!
//! ```text
//! home            the overview, global search and the About page
//! cluster         nodes, incidents, logs, certificates, backups, jobs and migration from Openfire
//! sessions        client sessions and announcements
//! rooms           chat rooms, shared bookmarks and the PubSub service
//! users           accounts, the tabs of a user's page, and CSV import
//! groups          groups, shared rosters and communication rules
//! messages        the archive of one user or room
//! compliance      the search across all archives
//! federation      links to other servers, and the rules for their domains
//! audit           the audit log, and the history of one object
//! settings        system properties and the LDAP directory
//! integrations    administrators, API keys, webhooks and external components
//! login, avatar   login and logout; avatar images
//! sso, sso_…      single sign-on with OpenID Connect, and the password that confirms a binding
//! app_passwords   the self-service page for users without administrative permissions
//! ```

pub(crate) mod app_passwords;
pub(crate) mod audit;
pub(crate) mod avatar;
pub(crate) mod cluster;
pub(crate) mod compliance;
pub(crate) mod federation;
pub(crate) mod groups;
pub(crate) mod home;
pub(crate) mod integrations;
pub(crate) mod login;
pub(crate) mod messages;
pub(crate) mod rooms;
pub(crate) mod sessions;
pub(crate) mod settings;
pub(crate) mod sso;
pub(crate) mod sso_confirmation;
pub(crate) mod table;
pub(crate) mod users;
