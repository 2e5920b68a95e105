//! The routes of the audit log.

use hearth_base::scopes::Area;

use super::endpoint::{get, handler, integer, section, string};
use super::{Route, Section};
use crate::handlers::audit;
use crate::{bodies, entities};

const AUDIT: Section = section("Security Audit Log", Area::Audit);

pub(crate) static ROUTES: &[Route] = &[Route {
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
}];

/// Routes that only Hearth has.
pub(crate) static OWN_ROUTES: &[Route] = &[Route {
    path: "/audit/verification",
    endpoints: &[get(
        AUDIT,
        "Verify the hash chain of the audit log",
        handler!(audit::verification),
    )
    .gives_json::<bodies::audit::AuditVerification>()],
}];
