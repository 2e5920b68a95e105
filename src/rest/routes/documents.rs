//! The routes of the OpenAPI documents, which are served below both bases.

use super::endpoint::{Access, get, handler};
use super::{Route, Section};
use crate::openapi;

/// Open to every API key.
const DOCUMENT: Section = Section {
    heading: "System",
    area: None,
};

pub(crate) static ROUTES: &[Route] = &[
    Route {
        path: "/openapi.yaml",
        endpoints: &[get(DOCUMENT, "This document", handler!(openapi::yaml))
            .gives_download()
            .access(Access::Document)],
    },
    Route {
        path: "/openapi.json",
        endpoints: &[get(DOCUMENT, "This document", handler!(openapi::json)).gives_download()],
    },
];
