//! The side navigation: the pages, grouped by an administrator's tasks. The search uses it too.

use maud::{Markup, html};

use crate::context::call::Call;
use crate::http::fields::link;

pub(crate) struct Entry {
    pub href: &'static str,
    pub title: &'static str,
    /// What the page is for, in the words that people search for.
    pub summary: &'static str,
}

struct Group {
    title: &'static str,
    /// An SVG path in a square of 20 units.
    icon: &'static str,
    /// Whether it is expanded on the pages of other groups too.
    is_expanded: bool,
    entries: &'static [Entry],
}

const fn entry(href: &'static str, title: &'static str, summary: &'static str) -> Entry {
    Entry {
        href,
        title,
        summary,
    }
}

const OVERVIEW_ICON: &str = "M3 3h5.5v7H3zM11.5 3H17v4h-5.5zM11.5 10H17v7h-5.5zM3 13h5.5v4H3z";

const GROUPS: &[Group] = &[
    Group {
        title: "Accounts",
        icon: "M10 3a3 3 0 1 0 0 6 3 3 0 0 0 0-6M4 17c0-7 12-7 12 0",
        is_expanded: true,
        entries: &[
            entry(
                "users",
                "Users",
                "Reset passwords, edit profiles, see who was last online, and lock or delete accounts",
            ),
            entry(
                "groups",
                "Groups",
                "Members and shared rosters (contact lists)",
            ),
            entry(
                "sessions",
                "Sessions",
                "Who is online, and with which client",
            ),
            entry(
                "directory",
                "LDAP directory",
                "Sync users and groups from LDAP or Active Directory",
            ),
            entry("quotas", "Quotas", "The accounts that use the most storage"),
        ],
    },
    Group {
        title: "Chat",
        icon: "M3 4h14v10H9l-4 3v-3H3z",
        is_expanded: true,
        entries: &[
            entry(
                "rooms",
                "Rooms",
                "Group chats (MUC), their occupants and affiliations",
            ),
            entry(
                "bookmarks",
                "Shared bookmarks",
                "Let the members of a group join its rooms automatically",
            ),
            entry(
                "announce",
                "Announcements",
                "Broadcast a message to everyone who is online",
            ),
            entry("files", "Files", "Uploaded files and their sizes"),
            entry(
                "pubsub",
                "PubSub",
                "Publish-subscribe nodes and their items",
            ),
        ],
    },
    Group {
        title: "Compliance",
        icon: "M10 2l6 3v5c0 4-3 6-6 8-3-2-6-4-6-8V5zM7 10l2 2 4-4",
        is_expanded: false,
        entries: &[
            entry(
                "rules",
                "Communication rules",
                "Allow or deny contact between users, groups and domains (packet filter)",
            ),
            entry(
                "topic?name=messages",
                "Archiving",
                "Which messages are archived, and their retention",
            ),
            entry(
                "compliance",
                "Compliance search",
                "Search the message archive, and download conversations as transcripts",
            ),
            entry("audit", "Audit log", "Who changed what, and failed logins"),
        ],
    },
    Group {
        title: "Security",
        icon: "M4 9h12v8H4zM7 9V6a3 3 0 0 1 6 0v3",
        is_expanded: false,
        entries: &[
            entry(
                "administrators",
                "Administrators",
                "Who has full or delegated permissions",
            ),
            entry(
                "certificates",
                "Certificates",
                "Inspect, install or renew the TLS (SSL, HTTPS) certificate",
            ),
            entry(
                "topic?name=sso",
                "Single sign-on",
                "SSO with an OpenID Connect (OIDC) provider",
            ),
        ],
    },
    Group {
        title: "Integrations",
        icon: "M7 2v4M13 2v4M5 6h10v3a5 5 0 0 1-10 0zM10 14v4",
        is_expanded: false,
        entries: &[
            entry("keys", "API keys", "Scoped tokens for the REST API"),
            entry(
                "webhooks",
                "Webhooks",
                "Send change events to other systems",
            ),
            entry(
                "components",
                "Components",
                "External components, such as gateways and bots",
            ),
            entry(
                "federation",
                "Federation",
                "Server-to-server (S2S) links and push services",
            ),
            entry("jobs", "Jobs", "The progress and failures of bulk jobs"),
        ],
    },
    Group {
        title: "Monitoring",
        icon: "M2 10h3l3-6 4 12 3-6h3",
        is_expanded: false,
        entries: &[
            entry(
                "incidents",
                "Incidents",
                "Current and past health problems, alerts and notifications",
            ),
            entry(
                "history",
                "History",
                "Charts of the metrics and statistics of the last 30 days",
            ),
            entry(
                "logs",
                "Logs",
                "The recent warnings and errors of every node",
            ),
        ],
    },
    Group {
        title: "Server",
        icon: "M3 3h14v6H3zM3 11h14v6H3zM6 6h1M6 14h1",
        is_expanded: false,
        entries: &[
            entry(
                "settings",
                "Settings",
                "Settings by topic, and all system properties",
            ),
            entry(
                "cluster",
                "Cluster",
                "Drain, restart or remove nodes, and check their consistency",
            ),
            entry(
                "backup",
                "Backup and export",
                "Download, schedule and restore backups, and export all data",
            ),
            entry(
                "import",
                "Import",
                "Migrate from Openfire, and read the migration reports",
            ),
        ],
    },
];

/// The pages that the search finds although they are in no group.
const OTHER_PAGES: &[Entry] = &[
    entry(
        "./",
        "Overview",
        "The status, the domain, and the addresses and ports for clients",
    ),
    entry("new-user", "New user", "Create or add an account"),
    entry(
        "user-list",
        "Import from CSV",
        "Create or update many users from a spreadsheet",
    ),
    entry("new-group", "New group", "Create or add a group"),
    entry("new-room", "New room", "Create or add a chat room"),
    entry(
        "about",
        "About",
        "The version, and the configuration of this node",
    ),
];

pub(crate) fn entries() -> impl Iterator<Item = &'static Entry> {
    GROUPS
        .iter()
        .flat_map(|group| group.entries)
        .chain(OTHER_PAGES)
}

/// The entry that a page belongs to: its `parent`, unless it is a topic with an entry of its own.
pub(crate) fn current(call: &Call, page: &str, parent: &'static str) -> &'static str {
    let topic = link("topic", &[("name", call.query.get("name"))]);
    let own = entries().find(|entry| page == "topic" && entry.href == topic);
    own.map_or(parent, |entry| entry.href)
}

fn icon(path: &str) -> Markup {
    html! { svg.icon viewBox="0 0 20 20" aria-hidden="true" { path d=(path) {} } }
}

/// Opens the navigation on a narrow screen. As a popover, it needs no script.
pub(super) fn button() -> Markup {
    html! { button.menu-button type="button" popovertarget="menu" aria-label="Menu" { (icon("M3 5h14M3 10h14M3 15h14")) } }
}

pub(super) fn render(call: &Call, current: &str) -> Markup {
    let mark = |href: &str| (href == current).then_some("page");
    html! {
        nav.menu id="menu" popover aria-label="Pages" {
            a href="./" aria-current=[mark("")] { (icon(OVERVIEW_ICON)) "Overview" }
            @for group in GROUPS {
                @let entries: Vec<_> = group.entries.iter().filter(|entry| call.may_open(entry.href)).collect();
                @if !entries.is_empty() {
                    details open[group.is_expanded || entries.iter().any(|entry| entry.href == current)] {
                        summary { (icon(group.icon)) (group.title) }
                        ul { @for entry in entries { li { a href=(entry.href) aria-current=[mark(entry.href)] { (entry.title) } } } }
                    }
                }
            }
        }
    }
}

/// The group of the current page, and the way back to its list.
pub(super) fn breadcrumb(call: &Call, current: &str) -> Markup {
    html! {
        @for group in GROUPS {
            @if let Some(entry) = group.entries.iter().find(|entry| entry.href == current) {
                nav.breadcrumb aria-label="Breadcrumb" { (group.title) span aria-hidden="true" { " / " } (call.anchor(entry.href, entry.title)) }
            }
        }
    }
}
