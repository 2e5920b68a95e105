//! The routes of API keys.

use hearth_base::scopes::Area;

use super::endpoint::{boolean, delete, get, handler, post, put, section};
use super::{Route, Section};
use crate::bodies;
use crate::handlers::api_keys;

const KEYS: Section = section("API Keys", Area::Keys);

/// Open to every API key.
const OWN_KEY: Section = Section {
    heading: "API Keys",
    area: None,
};

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/keys",
        endpoints: &[
            get(KEYS, "List the API keys", handler!(api_keys::list))
                .gives_json::<bodies::keys::ApiKeys>()
                .keyed_by("name"),
            post(KEYS, "Create an API key", handler!(api_keys::create))
                .takes_json::<bodies::keys::ApiKeyRequest>()
                .gives_json::<bodies::keys::ApiKeySecret>()
                .refusals(&[404, 409]),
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
            delete(KEYS, "Delete an API key", handler!(api_keys::delete))
                .refusals(&[404])
                .query(&[boolean(
                    "revokeIssued",
                    "Also revoke the keys, webhooks, jobs and login tokens that the key has issued",
                )]),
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
];
