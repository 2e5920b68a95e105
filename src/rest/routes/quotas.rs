//! The routes of per-account quotas, which Openfire's API does not have.

use hearth_base::scopes::Area;

use super::endpoint::{get, handler, integer, section};
use super::{Route, Section};
use crate::entities;
use crate::handlers::quotas;

const QUOTAS: Section = section("Quotas", Area::Users);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/quotas",
        endpoints: &[get(
            QUOTAS,
            "List the quotas, each with its largest consumer",
            handler!(quotas::list),
        )
        .gives::<entities::QuotaUsages>()
        .keyed_by("quota")],
    },
    Route {
        path: "/quotas/{quota}",
        endpoints: &[get(
            QUOTAS,
            "List the largest consumers of a quota",
            handler!(quotas::largest),
        )
        .gives::<entities::QuotaUsages>()
        .keyed_by("username")
        .query(&[integer(
            "top",
            "How many accounts to list, from 1 to 1,000; the default is 20",
        )])
        .refusals(&[400, 404])],
    },
    Route {
        path: "/users/{username}/quotas",
        endpoints: &[get(
            QUOTAS,
            "List the quota usage of a user",
            handler!(quotas::of_user),
        )
        .gives::<entities::QuotaUsages>()
        .keyed_by("quota")
        .refusals(&[404])],
    },
];
