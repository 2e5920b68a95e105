//! The Users section.
//!
//! ```text
//! list, user                     the user list, and one account
//! bulk                           actions on the users that are selected in the list
//! vcard                          the tab with a user's vCard, as a form
//! roster, devices, permissions   tabs of a user's page
//! login_tokens                   the tab with a user's app passwords and login tokens
//! files, quotas                  uploaded files and quotas, of all users or of one
//! csv_import, csv_report         CSV user import
//! ```

mod bulk;
pub(crate) mod csv_import;
mod csv_report;
mod devices;
pub(crate) mod files;
pub(crate) mod list;
mod login_tokens;
mod permissions;
pub(crate) mod quotas;
mod roster;
pub(crate) mod user;
mod vcard;
