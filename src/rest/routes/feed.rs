//! The routes of the change feed and its webhooks.

use super::endpoint::{delete, get, handler, integer, post, put, string};
use super::{Route, Section};
use crate::bodies;
use crate::handlers::{feed, webhooks};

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

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/changes",
        endpoints: &[get(CHANGES, "Read the change feed", handler!(feed::read))
            .gives_feed::<bodies::changes::ChangeBatch, bodies::changes::StreamData>()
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
                .refusals(&[404, 409]),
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
        path: "/webhooks/{webhook}/takeover",
        endpoints: &[post(
            WEBHOOKS,
            "Take over a webhook as an administrator",
            handler!(webhooks::take_over),
        )
        .success(200)
        .takes_optional_json::<bodies::webhooks::WebhookTakeover>()
        .refusals(&[404])],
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
];
