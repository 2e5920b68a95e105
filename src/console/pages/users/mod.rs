//! The Users section.
//!
//! ```text
//! list, user, tabs               the user list, one account, and the tabs of its page
//! overview, access, groups       the first tab: the profile, what the user can do and why, and their groups
//! credentials, deletion          the password and signing out; deleting the account
//! bulk                           actions on the users that are selected in the list
//! vcard                          the tab with a user's vCard, as a form
//! roster, rooms, permissions     other tabs of a user's page
//! devices, login_tokens          the parts of the sessions tab
//! files, quotas                  uploaded files and quotas, of all users or of one
//! csv_import, csv_report         CSV user import
//! ```

mod access;
mod bulk;
pub(crate) mod credentials;
pub(crate) mod csv_import;
mod csv_report;
mod deletion;
mod devices;
pub(crate) mod files;
mod groups;
pub(crate) mod list;
mod login_tokens;
mod overview;
mod permissions;
pub(crate) mod quotas;
mod rooms;
mod roster;
mod tabs;
pub(crate) mod user;
mod vcard;
