//! The routes of properties, probes, sessions, messages, the audit log and the cluster.

use hearth_base::scopes::Area;
use hearth_service::import::ImportResult;
use hearth_service::ldap::Summary;

use super::endpoint::{
    Access, Endpoint, Handler, Parameter, boolean, delete, get, handler, integer, post, put,
    section, string,
};
use super::{Route, Section};
use crate::handlers::{
    api_keys, audit, backup, cluster, directory, feed, health, import, jobs, messages, nodes,
    properties, sessions, webhooks,
};
use crate::{bodies, entities, openapi};

const SYSTEM: Section = section("System", Area::Properties);
const STATISTICS: Section = section("Statistics", Area::Sessions);
const SESSIONS: Section = section("Client Sessions", Area::Sessions);
const MESSAGE: Section = section("Message", Area::Messages);
const AUDIT: Section = section("Security Audit Log", Area::Audit);
const CLUSTERING: Section = section("Clustering", Area::Cluster);
const IMPORT: Section = section("Import", Area::Users);
const BACKUP: Section = section("Backup", Area::Backup);
const KEYS: Section = section("API Keys", Area::Keys);
const DIRECTORY: Section = section("Directory", Area::Users);

/// Open to every API key: each line is authorized separately.
const JOBS: Section = Section {
    heading: "Jobs",
    area: None,
};

/// Open to every API key: callers see only the changes that they may read.
const CHANGES: Section = Section {
    heading: "Changes",
    area: None,
};

/// Open to every API key: callers manage their own webhooks.
const WEBHOOKS: Section = Section {
    heading: "Webhooks",
    area: None,
};

/// Open to every API key.
const DOCUMENT: Section = Section {
    heading: "System",
    area: None,
};
const OWN_KEY: Section = Section {
    heading: "API Keys",
    area: None,
};

const NODE: Parameter = integer(
    "node",
    "The id of the node; the default is the node that receives the request",
);
const CHECKSUM: Parameter = boolean(
    "checksum",
    "Whether each node computes a checksum of its state",
);
const YAML: Route = Route {
    path: "/openapi.yaml",
    endpoints: &[get(DOCUMENT, "This document", handler!(openapi::yaml))
        .gives_download()
        .access(Access::Document)],
};
const JSON: Route = Route {
    path: "/openapi.json",
    endpoints: &[get(DOCUMENT, "This document", handler!(openapi::json)).gives_download()],
};

/// A probe, which needs no authentication.
const fn probe(summary: &'static str, handler: Handler) -> Endpoint {
    get(SYSTEM, summary, handler)
        .access(Access::Public)
        .refusals(&[503])
}

pub static ROUTES: &[Route] = &[
    Route {
        path: "/system/properties",
        endpoints: &[
            get(SYSTEM, "List system properties", handler!(properties::list))
                .gives::<entities::Properties>()
                .keyed_by("key"),
            post(
                SYSTEM,
                "Create or overwrite a system property",
                handler!(properties::create),
            )
            .takes::<entities::Property>()
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/system/properties/{propertyKey}",
        endpoints: &[
            get(SYSTEM, "Read a system property", handler!(properties::get))
                .gives::<entities::Property>()
                .refusals(&[404]),
            put(
                SYSTEM,
                "Overwrite a system property",
                handler!(properties::update),
            )
            .takes::<entities::Property>()
            .refusals(&[404, 409]),
            delete(
                SYSTEM,
                "Delete a system property and everything below it",
                handler!(properties::delete),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/system/statistics/sessions",
        endpoints: &[get(
            STATISTICS,
            "Count client sessions",
            handler!(sessions::count),
        )
        .gives::<entities::SessionsCount>()],
    },
    Route {
        path: "/system/liveness",
        endpoints: &[probe(
            "Check that the node is live",
            handler!(health::liveness),
        )],
    },
    Route {
        path: "/system/liveness/deadlock",
        endpoints: &[probe(
            "Check that no component is deadlocked",
            handler!(health::deadlock),
        )],
    },
    Route {
        path: "/system/liveness/properties",
        endpoints: &[probe(
            "Check that no changed property needs a restart",
            handler!(health::restart),
        )],
    },
    Route {
        path: "/system/readiness",
        endpoints: &[probe(
            "Check that the node is ready",
            handler!(health::readiness),
        )],
    },
    Route {
        path: "/system/readiness/server",
        endpoints: &[probe(
            "Check that the server has started",
            handler!(health::server),
        )],
    },
    Route {
        path: "/system/readiness/cluster",
        endpoints: &[probe(
            "Check that the node can serve requests for its cluster",
            handler!(health::cluster),
        )],
    },
    Route {
        path: "/system/readiness/plugins",
        endpoints: &[probe(
            "Check that the server has started; Hearth has no plugins",
            handler!(health::plugins),
        )],
    },
    Route {
        path: "/system/readiness/connections",
        endpoints: &[probe(
            "Check that every enabled listener accepts connections",
            handler!(health::connections),
        )
        .query(&[
            string(
                "connectionType",
                "Only listeners of this kind, such as SOCKET_C2S or WEBADMIN",
            ),
            string(
                "encrypted",
                "Only listeners with direct TLS (true) or without",
            ),
        ])],
    },
    Route {
        path: "/sessions",
        endpoints: &[
            get(SESSIONS, "List client sessions", handler!(sessions::list))
                .gives::<entities::Sessions>()
                .keyed_by("sessionId"),
        ],
    },
    Route {
        path: "/sessions/{username}",
        endpoints: &[
            get(
                SESSIONS,
                "List the available sessions of a user",
                handler!(sessions::of_user),
            )
            .gives::<entities::Sessions>()
            .keyed_by("sessionId"),
            delete(
                SESSIONS,
                "Close all sessions of a user",
                handler!(sessions::kick),
            ),
        ],
    },
    Route {
        path: "/messages/users",
        endpoints: &[post(
            MESSAGE,
            "Broadcast a message to all connected users",
            handler!(messages::broadcast),
        )
        .takes::<entities::Message>()],
    },
    Route {
        path: "/logs/security",
        endpoints: &[get(
            AUDIT,
            "Read the security audit log, newest first",
            handler!(audit::list),
        )
        .gives::<entities::AuditLog>()
        .keyed_by("logId")
        .query(&[
            string("username", "Only actions by this user"),
            integer("offset", "How many entries to skip"),
            integer("limit", "The maximum number of entries; the default is 100"),
            integer(
                "startTime",
                "Only at or after this time, in seconds since the epoch",
            ),
            integer(
                "endTime",
                "Only at or before this time, in seconds since the epoch",
            ),
        ])],
    },
    Route {
        path: "/clustering/nodes",
        endpoints: &[get(
            CLUSTERING,
            "List the nodes of the cluster",
            handler!(nodes::list),
        )
        .gives::<entities::ClusterNodes>()
        .keyed_by("nodeID")],
    },
    Route {
        path: "/clustering/nodes/{nodeId}",
        endpoints: &[get(
            CLUSTERING,
            "Read a node of the cluster",
            handler!(nodes::get),
        )
        .gives::<entities::ClusterNode>()
        .refusals(&[404])],
    },
    Route {
        path: "/clustering/status",
        endpoints: &[get(
            CLUSTERING,
            "Read this node's clustering status",
            handler!(nodes::status),
        )
        .gives::<entities::Clustering>()],
    },
    YAML,
    JSON,
];

/// Routes that only Hearth has.
pub static OWN_ROUTES: &[Route] = &[
    YAML,
    JSON,
    Route {
        path: "/cluster",
        endpoints: &[get(
            CLUSTERING,
            "Read the status and health of the cluster",
            handler!(cluster::overview),
        )
        .gives_json::<bodies::cluster::ClusterStatus>()
        .query(&[CHECKSUM])],
    },
    Route {
        path: "/cluster/nodes",
        endpoints: &[get(
            CLUSTERING,
            "List the members of the cluster",
            handler!(cluster::nodes),
        )
        .gives_json::<bodies::cluster::ClusterMembers>()
        .query(&[CHECKSUM])
        .keyed_by("id")],
    },
    Route {
        path: "/cluster/transfer",
        endpoints: &[post(
            CLUSTERING,
            "Transfer the Raft leadership",
            handler!(cluster::transfer),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<bodies::cluster::LeadershipTransfer>()
        .query(&[integer(
            "to",
            "The id of the new leader; the default is the voter with the longest log",
        )])],
    },
    Route {
        path: "/cluster/drain",
        endpoints: &[
            post(
                CLUSTERING,
                "Drain a node before stopping it",
                handler!(cluster::drain),
            )
            .without_dry_run()
            .success(200)
            .query(&[NODE]),
            delete(
                CLUSTERING,
                "Return a drained node to service",
                handler!(cluster::undrain),
            )
            .without_dry_run()
            .query(&[NODE]),
        ],
    },
    Route {
        path: "/changes",
        endpoints: &[get(
            CHANGES,
            "Read the change feed",
            handler!(feed::read),
        )
        .gives_changes()
        .refusals(&[410])
        .query(&[
            string(
                "after",
                "Only events after this position; the default is the current position",
            ),
            string("types", "Only these kinds of items, such as users,groups"),
            integer(
                "limit",
                "The maximum number of events, up to 1000; the default is 100",
            ),
            integer("wait", "How many seconds to wait for an event, up to 25"),
        ])],
    },
    Route {
        path: "/webhooks",
        endpoints: &[
            get(WEBHOOKS, "List webhooks", handler!(webhooks::list))
                .gives_json::<bodies::webhooks::Webhooks>()
                .keyed_by("id"),
            post(WEBHOOKS, "Create a webhook", handler!(webhooks::create))
                .takes_json::<bodies::webhooks::WebhookRequest>()
                .gives_json::<bodies::webhooks::WebhookSecret>()
                .refusals(&[409]),
        ],
    },
    Route {
        path: "/webhooks/{webhook}",
        endpoints: &[
            get(WEBHOOKS, "Read a webhook", handler!(webhooks::get))
                .gives_json::<bodies::webhooks::Webhook>()
                .refusals(&[404]),
            put(
                WEBHOOKS,
                "Update a webhook and re-enable it",
                handler!(webhooks::update),
            )
            .takes_json::<bodies::webhooks::WebhookRequest>()
            .refusals(&[404]),
            delete(WEBHOOKS, "Delete a webhook", handler!(webhooks::delete)).refusals(&[404]),
        ],
    },
    Route {
        path: "/webhooks/{webhook}/rotate",
        endpoints: &[post(
            WEBHOOKS,
            "Rotate the signing secret of a webhook",
            handler!(webhooks::rotate),
        )
        .success(200)
        .takes_json::<bodies::keys::SecretRotation>()
        .gives_json::<bodies::webhooks::WebhookSecret>()
        .refusals(&[404])],
    },
    Route {
        path: "/audit/verification",
        endpoints: &[get(
            AUDIT,
            "Verify the hash chain of the audit log",
            handler!(audit::verification),
        )
        .gives_json::<bodies::audit::AuditVerification>()],
    },
    Route {
        path: "/backup",
        endpoints: &[
            get(
                BACKUP,
                "Download a full backup of the cluster",
                handler!(backup::read),
            )
            .gives_download(),
            post(
                BACKUP,
                "Record that a backup was stored successfully",
                handler!(backup::record),
            )
            .success(200),
        ],
    },
    Route {
        path: "/export",
        endpoints: &[get(
            BACKUP,
            "Export all accounts, groups and rooms for another server",
            handler!(backup::export),
        )
        .gives_download()],
    },
    Route {
        path: "/import",
        endpoints: &[post(
            IMPORT,
            "Import data from another server",
            handler!(import::submit),
        )
        .success(200)
        .takes_lines()
        .gives_json::<ImportResult>()
        .query(&[
            string(
                "id",
                "A digest of all messages of the import, the same in each of its requests",
            ),
            integer("before", "The number of messages in the earlier requests of the import"),
            boolean("replace", "Whether existing items are replaced if they differ"),
        ])],
    },
    Route {
        path: "/jobs",
        endpoints: &[
            get(JOBS, "List the jobs", handler!(jobs::list))
                .gives_json::<bodies::jobs::Jobs>()
                .keyed_by("id"),
            post(
                JOBS,
                "Submit a job with many requests",
                handler!(jobs::create),
            )
            .success(202)
            .takes_upload()
            .gives_json::<bodies::jobs::SubmittedJob>()
            .refusals(&[409])
            .query(&[
                string(
                    "onError",
                    "Whether the job stops at its first failed line (the default) or continues",
                )
                .one_of(&["stop", "continue"]),
                string(
                    "absent",
                    "What to do with users who are not in the CSV file: `stay`, `lock` or `delete`",
                ),
                integer("most", "The maximum number of users to lock or delete; the default is a tenth of all users"),
                string("encoding", "The CSV file's encoding, if it cannot be detected"),
            ]),
        ],
    },
    Route {
        path: "/jobs/{job}",
        endpoints: &[
            get(JOBS, "Read the progress of a job", handler!(jobs::get))
                .gives_json::<bodies::jobs::Job>()
                .refusals(&[404]),
            delete(
                JOBS,
                "Stop a job, or delete one that has ended",
                handler!(jobs::stop),
            )
            .refusals(&[404]),
        ],
    },
    Route {
        path: "/jobs/{job}/failures",
        endpoints: &[
            get(JOBS, "List the lines that failed", handler!(jobs::failures))
                .gives_json::<bodies::jobs::JobFailures>()
                .keyed_by("line")
                .refusals(&[404]),
        ],
    },
    Route {
        path: "/cluster/nodes/{id}",
        endpoints: &[delete(
            CLUSTERING,
            "Remove a node from the cluster permanently",
            handler!(cluster::remove),
        )
        .query(&[boolean(
            "force",
            "Remove it even if uploaded files are left on too few nodes",
        )])
        .without_dry_run()],
    },
    Route {
        path: "/sessions/{jid}",
        endpoints: &[delete(
            SESSIONS,
            "Close one session by its full JID",
            handler!(sessions::close),
        )],
    },
    Route {
        path: "/keys",
        endpoints: &[
            get(KEYS, "List the API keys", handler!(api_keys::list))
                .gives_json::<bodies::keys::ApiKeys>()
                .keyed_by("name"),
            post(KEYS, "Create an API key", handler!(api_keys::create))
                .takes_json::<bodies::keys::ApiKeyRequest>()
                .gives_json::<bodies::keys::ApiKeySecret>()
                .refusals(&[409]),
        ],
    },
    Route {
        path: "/keys/self",
        endpoints: &[get(
            OWN_KEY,
            "Read the API key that authenticates this request",
            handler!(api_keys::get_self),
        )
        .gives_json::<bodies::keys::ApiKey>()
        .refusals(&[404])],
    },
    Route {
        path: "/keys/{name}",
        endpoints: &[
            get(KEYS, "Read an API key", handler!(api_keys::get))
                .gives_json::<bodies::keys::ApiKey>()
                .refusals(&[404]),
            put(
                KEYS,
                "Update the permissions of an API key",
                handler!(api_keys::update),
            )
            .takes_json::<bodies::keys::ApiKeyRequest>()
            .refusals(&[404, 412, 428]),
            delete(KEYS, "Delete an API key", handler!(api_keys::delete)).refusals(&[404]),
        ],
    },
    Route {
        path: "/keys/{name}/rotate",
        endpoints: &[post(
            KEYS,
            "Rotate the secret of an API key",
            handler!(api_keys::rotate),
        )
        .success(200)
        .takes_json::<bodies::keys::SecretRotation>()
        .gives_json::<bodies::keys::ApiKeySecret>()
        .refusals(&[404])],
    },
    Route {
        path: "/directory/check",
        endpoints: &[post(
            DIRECTORY,
            "Test the LDAP directory settings step by step",
            handler!(directory::check),
        )
        .without_dry_run()
        .success(200)
        .takes_optional_json::<bodies::directory::DirectoryLogin>()
        .gives_json::<bodies::directory::DirectoryCheck>()],
    },
    Route {
        path: "/directory/renewal",
        endpoints: &[post(
            DIRECTORY,
            "Sync users and groups from the LDAP directory now",
            handler!(directory::sync),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<Summary>()
        .query(&[boolean(
            "confirm",
            "Proceed even if many users or groups are missing or renamed in the directory",
        )])],
    },
];
