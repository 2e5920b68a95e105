//! The routes of the cluster certificate.

use super::endpoint::{boolean, delete, get, handler, put};
use super::{Route, Section};
use crate::bodies::certificate::{CertificateRequest, CertificateStatus};
use crate::handlers::certificate;

/// No scope is enough: the service layer admits only administrators.
const CERTIFICATE: Section = Section {
    heading: "Certificate",
    area: None,
};

pub(crate) static OWN_ROUTES: &[Route] = &[Route {
    path: "/certificate",
    endpoints: &[
        get(
            CERTIFICATE,
            "Describe the cluster certificate",
            handler!(certificate::get),
        )
        .gives_json::<CertificateStatus>(),
        put(
            CERTIFICATE,
            "Install a TLS certificate for all nodes",
            handler!(certificate::set),
        )
        .query(&[boolean(
            "force",
            "Install the certificate even if it does not cover the XMPP domain, or has a defective chain or usage",
        )])
        .takes_json::<CertificateRequest>()
        .gives_json::<CertificateStatus>(),
        delete(
            CERTIFICATE,
            "Delete the cluster certificate",
            handler!(certificate::delete),
        )
        .refusals(&[404]),
    ],
}];
