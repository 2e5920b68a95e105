//! The routes of the cluster's status, leadership and membership.

use hearth_base::scopes::Area;

use super::endpoint::{Parameter, boolean, delete, get, handler, integer, post, section, string};
use super::{Route, Section};
use crate::handlers::{cluster, history, incidents, integrity, nodes, silences};
use crate::{bodies, entities};

const CLUSTERING: Section = section("Clustering", Area::Cluster);
const NODE: Parameter = string(
    "node",
    "The name or the id of the node; the default is the node that receives the request",
);
const CHECKSUM: Parameter = boolean(
    "checksum",
    "Whether each node computes a checksum of its state",
);

pub(crate) static ROUTES: &[Route] = &[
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
];

/// Routes that only Hearth has.
pub(crate) static OWN_ROUTES: &[Route] = &[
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
        path: "/cluster/incidents",
        endpoints: &[get(
            CLUSTERING,
            "List current and past incidents",
            handler!(incidents::list),
        )
        .gives_json::<bodies::incidents::ClusterIncidents>()
        .query(&[
            string(
                "range",
                "The length of the period, such as `90m` or `24h`; the default is 30 days",
            ),
            integer(
                "startTime",
                "The start of the period in Unix seconds, instead of `range`",
            ),
            integer(
                "endTime",
                "The end of the period in Unix seconds; the default is now",
            ),
        ])
        .keyed_by("id")],
    },
    Route {
        path: "/cluster/history",
        endpoints: &[get(
            CLUSTERING,
            "Read the metrics history of the nodes",
            handler!(history::get),
        )
        .gives_json::<bodies::history::ClusterHistory>()
        .query(&[
            string(
                "range",
                "The length of the period, such as `90m`, `24h` or `30d`; the default is one hour",
            ),
            integer(
                "startTime",
                "The start of the period in Unix seconds, instead of `range`",
            ),
            integer(
                "endTime",
                "The end of the period in Unix seconds; the default is now",
            ),
            string(
                "step",
                "The length of one point, such as `5m`; the default is the finest that is kept",
            ),
            string("node", "Only the node with this name or id"),
            string("series", "Only these series, separated by commas"),
        ])
        .refusals(&[404])],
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
        .query(&[string(
            "to",
            "The name or the id of the new leader; the default is the voter with the longest log",
        )])],
    },
    Route {
        path: "/cluster/compact",
        endpoints: &[post(
            CLUSTERING,
            "Remove deleted data from the disks of all nodes",
            handler!(cluster::compact),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<bodies::cluster::Compaction>()
        .query(&[integer(
            "index",
            "From an earlier response, to wait for that compaction instead of beginning another",
        )])],
    },
    Route {
        path: "/cluster/retention",
        endpoints: &[get(
            CLUSTERING,
            "Read the limits of the message archive",
            handler!(cluster::retention),
        )
        .gives_json::<bodies::cluster::ArchiveRetention>()],
    },
    Route {
        path: "/cluster/retention/confirmation",
        endpoints: &[post(
            CLUSTERING,
            "Confirm shorter archive limits after a restore or a recovery",
            handler!(cluster::confirm_retention),
        )
        .success(200)
        .gives_json::<bodies::cluster::ArchiveRetention>()],
    },
    Route {
        path: "/cluster/retention/discard",
        endpoints: &[post(
            CLUSTERING,
            "Discard the unarchived messages that releases before 0.5 have kept",
            handler!(cluster::discard_unarchived),
        )
        .success(200)
        .gives_json::<bodies::cluster::UnarchivedMessages>()],
    },
    Route {
        path: "/cluster/scrub",
        endpoints: &[post(
            CLUSTERING,
            "Verify and repair the stored data of all nodes",
            handler!(integrity::scrub),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<bodies::integrity::Scrub>()
        .query(&[integer(
            "index",
            "From an earlier response, to follow that scrub instead of beginning another",
        )])],
    },
    Route {
        path: "/cluster/losses",
        endpoints: &[
            get(
                CLUSTERING,
                "List the records that no node has",
                handler!(integrity::losses),
            )
            .gives_json::<bodies::integrity::Losses>(),
            post(
                CLUSTERING,
                "Accept the loss of the records that no node has",
                handler!(integrity::accept),
            )
            .without_dry_run()
            .success(200)
            .gives_json::<bodies::integrity::Losses>(),
        ],
    },
    Route {
        path: "/cluster/notifications/test",
        endpoints: &[post(
            CLUSTERING,
            "Send a test notification",
            handler!(cluster::test_notifications),
        )
        .without_dry_run()
        .success(200)
        .gives_json::<bodies::cluster::NotificationTest>()],
    },
    Route {
        path: "/cluster/silences",
        endpoints: &[
            get(CLUSTERING, "List the silences", handler!(silences::list))
                .gives_json::<bodies::silences::Silences>()
                .keyed_by("id"),
            post(
                CLUSTERING,
                "Mute the notifications about a check or a node",
                handler!(silences::add),
            )
            .takes_json::<bodies::silences::NewSilence>()
            .gives_json::<bodies::silences::Silence>()
            .refusals(&[409]),
        ],
    },
    Route {
        path: "/cluster/silences/{silence}",
        endpoints: &[delete(CLUSTERING, "End a silence", handler!(silences::end)).refusals(&[404])],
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
            .gives_json::<bodies::cluster::NodeDrain>()
            .query(&[
                NODE,
                string(
                    "deadline",
                    "The time until the node is overdue, such as `2h`; the default is `30m`, or a later deadline that the node already has",
                ),
                boolean(
                    "ifSafe",
                    "Fail unless the cluster can spare the node now and no other node has the turn",
                ),
            ])
            .refusals(&[409]),
            delete(
                CLUSTERING,
                "Return a drained node to service",
                handler!(cluster::undrain),
            )
            .without_dry_run()
            .gives_json::<bodies::cluster::NodeDrain>()
            .query(&[NODE]),
        ],
    },
];

/// The removal of a node, which only Hearth has.
pub(crate) static REMOVAL_ROUTES: &[Route] = &[Route {
    path: "/cluster/nodes/{id}",
    endpoints: &[delete(
        CLUSTERING,
        "Remove a node from the cluster permanently",
        handler!(cluster::remove),
    )
    .query(&[boolean(
        "force",
        "Remove it even if uploaded files are left on too few nodes, or another node has damaged data",
    )])
    .without_dry_run()],
}];
