//! The routes of single sign-on.

use hearth_base::scopes::Area;

use super::endpoint::{delete, get, handler, post, section};
use super::{Route, Section};
use crate::bodies::oidc::{OidcBindings, OidcCheck, OidcCheckRequest};
use crate::handlers::oidc;

const BINDINGS: Section = section("Single Sign-On", Area::Users);
/// The scope is not enough: the service layer admits only administrators.
const CHECK: Section = section("Single Sign-On", Area::Properties);

pub(crate) static OWN_ROUTES: &[Route] = &[
    Route {
        path: "/oidc/check",
        endpoints: &[post(
            CHECK,
            "Test the OpenID Connect settings step by step",
            handler!(oidc::check),
        )
        .without_dry_run()
        .success(200)
        .takes_optional_json::<OidcCheckRequest>()
        .gives_json::<OidcCheck>()],
    },
    Route {
        path: "/oidc/bindings",
        endpoints: &[get(
            BINDINGS,
            "List the accounts that are bound to an identity",
            handler!(oidc::list),
        )
        .gives_json::<OidcBindings>()
        .keyed_by("username")],
    },
    Route {
        path: "/oidc/bindings/{username}",
        endpoints: &[delete(
            BINDINGS,
            "Remove the binding of an account",
            handler!(oidc::unbind),
        )
        .refusals(&[404])],
    },
];
