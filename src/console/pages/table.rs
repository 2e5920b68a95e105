//! Every page, with its path, permission, handlers and place in the menu.
//!
//! Authorization never depends on matching path patterns. No administrative page exists outside this
//! table, every page requires a login, and a delegated administrator also needs its permission.

use hearth_base::scopes::Area;

use super::cluster::{
    backup, certificates, history, import, import_report, incidents, jobs, logs, node, nodes,
};
use super::groups::{self, group};
use super::home::{about, overview, search};
use super::integrations::{administrators, api_keys, components, webhooks};
use super::rooms::{self, pubsub, room};
use super::sessions::{self, announce};
use super::settings::{directory, directory_form, properties, topic};
use super::users::{self, csv_import, files, quotas, user};
use super::{audit, compliance, federation, messages};
use crate::context::permission::RequiredPermission::{Administrator, AnyAdministrator, Nothing};
use crate::context::permission::{read, write};
use crate::context::site::{Entry, Group, Page, Site};

/// Calls [`Page::new`] with boxed handlers.
macro_rules! page {
    ($name:literal, $permission:expr; $show:path $(, $act:path $(, $upload:path)?)?) => {
        Page::new(
            $name,
            $permission,
            |call| Box::pin($show(call)),
            page!(@act $($act)?),
            page!(@upload $($($upload)?)?),
        )
    };
    (@act) => { None };
    (@act $act:path) => { Some(|call| Box::pin($act(call))) };
    (@upload) => { None };
    (@upload $upload:path) => { Some(|call, request, payload| Box::pin($upload(call, request, payload))) };
}

pub(crate) static SITE: Site = Site {
    menu: &[
        ACCOUNTS,
        CHAT,
        COMPLIANCE,
        SECURITY,
        INTEGRATIONS,
        MONITORING,
        SERVER,
    ],
    ungrouped: &[
        page!("", Nothing; overview::show).searchable(
            "Overview",
            "The status, the domain, and the addresses and ports for clients",
        ),
        page!("about", Nothing; about::show)
            .searchable("About", "The version, and the configuration of this node"),
        page!("find", Nothing; search::show),
    ],
    downloads: &[("export", read(Area::Privacy))],
};

const ACCOUNTS: Group = Group {
    title: "Accounts",
    icon: "M10 3a3 3 0 1 0 0 6 3 3 0 0 0 0-6M4 17c0-7 12-7 12 0",
    is_expanded: true,
    entries: &[
        Entry::new(
            "Users",
            "Reset passwords, edit profiles, see who was last online, and lock or delete accounts",
            &[
                page!("users", read(Area::Users); users::list::show, users::list::act)
                    .actions_require(&[
                        ("join", write(Area::Groups)),
                        ("leave", write(Area::Groups)),
                        ("sign-out", write(Area::Sessions)),
                    ]),
                page!("new-user", write(Area::Users); users::list::new, users::list::create)
                    .searchable("New user", "Create or add an account"),
                page!("user-list", write(Area::Users);
                    csv_import::show, csv_import::act, csv_import::handle_upload)
                .searchable(
                    "Import from CSV",
                    "Create or update many users from a spreadsheet",
                ),
                page!("user", read(Area::Users); user::show, user::act).actions_require(&[
                    ("appoint", Administrator),
                    ("dismiss", Administrator),
                    ("bind", Administrator),
                    ("entrust", write(Area::Keys)),
                    ("release", write(Area::Keys)),
                    ("erase", write(Area::Privacy)),
                    ("join", write(Area::Groups)),
                    ("leave", write(Area::Groups)),
                    ("restore-membership", write(Area::Groups)),
                    ("sign-out", write(Area::Sessions)),
                    ("unpublish", write(Area::PubSub)),
                    ("end-device", write(Area::Sessions)),
                    ("end-devices", write(Area::Sessions)),
                    ("delete-push", write(Area::Sessions)),
                    ("revoke-login", write(Area::Logins)),
                    ("revoke-logins", write(Area::Logins)),
                    ("add-contact", write(Area::Rosters)),
                    ("remove-contact", write(Area::Rosters)),
                ]),
            ],
        ),
        Entry::new(
            "Groups",
            "Members and shared rosters (contact lists)",
            &[
                page!("groups", read(Area::Groups); groups::list::show),
                page!("new-group", write(Area::Groups); groups::list::new, groups::list::create)
                    .searchable("New group", "Create or add a group"),
                page!("group", read(Area::Groups); group::show, group::act),
            ],
        ),
        Entry::new(
            "Sessions",
            "Who is online, and with which client",
            &[page!("sessions", read(Area::Sessions); sessions::list::show, sessions::list::act)],
        ),
        Entry::new(
            "LDAP directory",
            "Sync users and groups from LDAP or Active Directory",
            &[
                page!("directory", Administrator; directory::show, directory::act),
                page!("directory-settings", Administrator;
                    directory_form::show, directory_form::act),
            ],
        ),
        Entry::new(
            "Quotas",
            "The accounts that use the most storage",
            &[page!("quotas", read(Area::Users); quotas::show)],
        ),
    ],
};

const CHAT: Group = Group {
    title: "Chat",
    icon: "M3 4h14v10H9l-4 3v-3H3z",
    is_expanded: true,
    entries: &[
        Entry::new(
            "Rooms",
            "Group chats (MUC), their occupants and affiliations",
            &[
                page!("rooms", read(Area::Rooms); rooms::list::show),
                page!("new-room", write(Area::Rooms); rooms::list::new, rooms::list::create)
                    .searchable("New room", "Create or add a chat room"),
                page!("room", read(Area::Rooms); room::show, room::act).actions_require(&[
                    ("remove-picture", write(Area::PubSub)),
                    ("remove-message", write(Area::Chat)),
                ]),
            ],
        ),
        Entry::new(
            "Shared bookmarks",
            "Let the members of a group join its rooms automatically",
            &[page!("bookmarks", read(Area::Rooms);
                    rooms::bookmarks::show, rooms::bookmarks::act)],
        ),
        Entry::new(
            "Announcements",
            "Broadcast a message to everyone who is online",
            &[page!("announce", write(Area::Messages); announce::show, announce::act)],
        ),
        Entry::new(
            "Files",
            "Uploaded files and their sizes",
            &[page!("files", read(Area::Users); files::show, files::act)],
        ),
        Entry::new(
            "PubSub",
            "Publish-subscribe nodes and their items",
            &[page!("pubsub", read(Area::PubSub); pubsub::show, pubsub::act)],
        ),
    ],
};

const COMPLIANCE: Group = Group {
    title: "Compliance",
    icon: "M10 2l6 3v5c0 4-3 6-6 8-3-2-6-4-6-8V5zM7 10l2 2 4-4",
    is_expanded: false,
    entries: &[
        Entry::new(
            "Communication rules",
            "Allow or deny contact between users, groups and domains (packet filter)",
            &[
                page!("rules", read(Area::Groups); groups::rules::show, groups::rules::act)
                    .forms_require(AnyAdministrator),
            ],
        ),
        Entry::link(
            "Archiving",
            "Which messages are archived, and their retention",
            "topic?name=messages",
        ),
        Entry::new(
            "Compliance search",
            "Search the message archive, and download conversations as transcripts",
            &[
                page!("compliance", read(Area::Archive); compliance::show, compliance::act)
                    .forms_require(read(Area::Archive)),
                page!("messages", read(Area::Archive); messages::show),
            ],
        ),
        Entry::new(
            "Audit log",
            "Who changed what, and failed logins",
            &[page!("audit", read(Area::Audit); audit::show, audit::act)
                .actions_require(&[("verify", read(Area::Audit))])],
        ),
    ],
};

const SECURITY: Group = Group {
    title: "Security",
    icon: "M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3",
    is_expanded: false,
    entries: &[
        Entry::new(
            "Administrators",
            "Who has full or delegated permissions",
            &[page!("administrators", read(Area::Keys); administrators::show)],
        ),
        Entry::new(
            "Certificates",
            "Inspect, install or renew the TLS (SSL, HTTPS) certificate",
            &[page!("certificates", read(Area::Cluster);
                    certificates::show, certificates::act, certificates::install)
            .forms_require(AnyAdministrator)],
        ),
        Entry::link(
            "Single sign-on",
            "SSO with an OpenID Connect (OIDC) provider",
            "topic?name=sso",
        ),
    ],
};

const INTEGRATIONS: Group = Group {
    title: "Integrations",
    icon: "M7 2v4M13 2v4M5 6h10v3a5 5 0 0 1-10 0zM10 14v4",
    is_expanded: false,
    entries: &[
        Entry::new(
            "API keys",
            "Scoped tokens for the REST API",
            &[
                page!("keys", read(Area::Keys); api_keys::show, api_keys::act),
                page!("new-key", write(Area::Keys); api_keys::new, api_keys::create),
            ],
        ),
        Entry::new(
            "Webhooks",
            "Send change events to other systems",
            &[
                page!("webhooks", Administrator; webhooks::show, webhooks::act),
                page!("new-webhook", Administrator; webhooks::new, webhooks::create),
            ],
        ),
        Entry::new(
            "Components",
            "External components, such as gateways and bots",
            &[
                page!("components", read(Area::Components); components::show, components::act),
                page!("new-component", write(Area::Components);
                    components::new, components::create),
                page!("component-secret", write(Area::Components);
                    components::show_secret_form, components::set_secret),
            ],
        ),
        Entry::new(
            "Federation",
            "Server-to-server (S2S) links and push services",
            &[page!("federation", read(Area::Federation); federation::show, federation::act)],
        ),
        Entry::new(
            "Jobs",
            "The progress and failures of bulk jobs",
            &[page!("jobs", Nothing; jobs::show, jobs::act)],
        ),
    ],
};

const MONITORING: Group = Group {
    title: "Monitoring",
    icon: "M2 10h3l3-6 4 12 3-6h3",
    is_expanded: false,
    entries: &[
        Entry::new(
            "Incidents",
            "Current and past health problems, alerts and notifications",
            &[page!("incidents", read(Area::Cluster); incidents::show, incidents::act)],
        ),
        Entry::new(
            "History",
            "Charts of the metrics and statistics of the last 30 days",
            &[page!("history", read(Area::Cluster); history::show)],
        ),
        Entry::new(
            "Logs",
            "The recent warnings and errors of every node",
            &[page!("logs", read(Area::Cluster); logs::show)],
        ),
    ],
};

const SERVER: Group = Group {
    title: "Server",
    icon: "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1",
    is_expanded: false,
    entries: &[
        Entry::new(
            "Settings",
            "Settings by topic, and all system properties",
            &[
                page!("settings", read(Area::Properties); properties::show),
                page!("setting", read(Area::Properties); properties::show_one, properties::act),
                page!("topic", read(Area::Properties); topic::show, topic::act),
            ],
        ),
        Entry::new(
            "Cluster",
            "Drain, restart or remove nodes, and check their consistency",
            &[
                page!("cluster", read(Area::Cluster); nodes::show, nodes::act)
                    .actions_require(&[("compare", read(Area::Cluster))]),
                page!("node", read(Area::Cluster); node::show, node::act),
            ],
        ),
        Entry::new(
            "Backup and export",
            "Download, schedule and restore backups, undelete an account, a group or a room, and export all data",
            &[page!("backup", read(Area::Backup); backup::show).forms_require(read(Area::Backup))],
        ),
        Entry::new(
            "Import",
            "Migrate from Openfire, and read the migration reports",
            &[
                page!("import", Administrator; import::show, import::act, import::handle_upload),
                page!("import-report", Administrator; import_report::show),
            ],
        ),
    ],
};

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_path_is_declared_twice() {
        let paths: BTreeSet<_> = SITE.pages().map(|page| page.name).collect();
        assert_eq!(paths.len(), SITE.pages().count());
    }
}
