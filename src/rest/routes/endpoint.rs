//! The description of an endpoint: its handler, access rules, parameters, bodies and errors.

use std::fmt;

use actix_web::http::{Method, StatusCode};
use futures_util::future::LocalBoxFuture;
use hearth_base::scopes::Scope;
use hearth_state::Item;

use super::parameter::{DRY_RUN_PARAMETER, LOCKOUT_PARAMETER, PAGE_PARAMETERS};
use super::{Base, Parameter, Section};
use crate::bodies::JsonType;
use crate::error::{ErrorKind, Result};
use crate::request::{Call, Response};

pub(crate) type Handler = fn(Call) -> LocalBoxFuture<'static, Result<Response>>;
/// Finds the item that a request names. `None` if the name is invalid.
pub(crate) type Locator = fn(&Call) -> Option<Item>;

/// Who may call an endpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// Administrators and holders of the shared secret.
    Admin,
    /// Anyone, even while the API is disabled.
    Public,
    /// As [`Access::Public`], unless `rest.openapi_public` is off.
    Document,
}

/// The request body of an endpoint. Entities are named as in the OpenAPI document.
#[derive(Clone, Copy, Debug)]
pub enum RequestKind {
    /// Hearth's API refuses a body, and Openfire's ignores it.
    Nothing,
    Entity(&'static str),
    /// One or many entities. The bulk body size limit applies.
    Bulk(&'static str),
    /// A vCard (XEP-0054), in XML only.
    Vcard,
    /// JSON only.
    Json {
        body: JsonType,
        is_required: bool,
    },
    /// Newline-delimited JSON.
    Lines,
    /// A CSV file.
    Table,
    /// Like [`RequestKind::Lines`] or [`RequestKind::Table`], but streamed to the handler because it can be
    /// very large.
    Upload,
    /// A file of any type, which is streamed to the handler.
    File,
}

/// The response body of an endpoint. Entities are named as in the OpenAPI document.
#[derive(Clone, Copy, Debug)]
pub enum ResponseKind {
    /// Only a status.
    Nothing,
    /// XML or JSON, by content negotiation.
    Entity(&'static str),
    /// A vCard (XEP-0054), in XML only.
    Vcard,
    /// JSON, whatever the client accepts.
    Json(JsonType),
    /// A feed, as a batch in JSON or as server-sent events with this data.
    Feed { batch: JsonType, data: JsonType },
    /// A file, whatever the client accepts.
    Download,
}

/// A part of a request that a handler reads.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Input {
    Path(Parameter),
    Query(&'static [Parameter]),
    Body(RequestKind),
}

/// The doc comment of a handler, in Markdown.
#[derive(Clone, Copy, Debug)]
pub struct Reference {
    pub summary: &'static str,
    pub description: &'static str,
    /// The handler's own errors, each with the text that follows its name.
    pub errors: &'static [(ErrorKind, &'static str)],
}

/// One method of a path.
#[derive(Debug)]
pub struct Endpoint {
    pub method: Method,
    pub base: Base,
    /// The path below the base; `{name}` stands for one segment.
    pub path: &'static str,
    pub reference: Reference,
    pub access: Access,
    pub takes: RequestKind,
    pub gives: ResponseKind,
    pub success: StatusCode,
    /// The field that identifies an item, if the response is a list.
    pub key: Option<&'static str>,
    pub supports_dry_run: bool,
    /// Whether the body is a JSON Merge Patch (RFC 7396).
    pub is_merge_patch: bool,
    /// Whether the bulk size limit applies to its JSON body.
    pub(crate) has_large_body: bool,
    /// Whether an error can list the invalid items of a manifest.
    pub(crate) has_item_errors: bool,
    /// Whether it changes nothing, although its method is not `GET`.
    pub(crate) is_read_only: bool,
    pub can_lock_out: bool,
    pub(crate) has_duplicate_keys: bool,
    pub(crate) section: Section,
    pub(crate) version: Option<Locator>,
    pub(crate) handler: Handler,
    /// For each argument of the handler.
    pub(super) inputs: &'static [&'static [Input]],
    pub(super) is_list: bool,
    pub(super) needs_version: bool,
}

impl Endpoint {
    pub fn is_read(&self) -> bool {
        self.method == Method::GET
    }

    fn inputs(&self) -> impl Iterator<Item = &'static Input> + use<> {
        self.inputs.iter().copied().flatten()
    }

    /// In the order of the path.
    pub fn path_parameters(&self) -> impl Iterator<Item = &'static Parameter> + use<> {
        self.inputs().filter_map(|input| match input {
            Input::Path(parameter) => Some(parameter),
            _ => None,
        })
    }

    /// The query parameters that the handler reads.
    pub fn query(&self) -> impl Iterator<Item = &'static Parameter> + use<> {
        self.inputs().flat_map(|input| match input {
            Input::Query(parameters) => *parameters,
            _ => &[],
        })
    }

    /// The pagination parameters of a list, except those that the handler reads itself.
    pub fn page_parameters(&self) -> impl Iterator<Item = &'static Parameter> {
        let is_own = |page: &Parameter| self.query().any(|own| own.name == page.name);
        PAGE_PARAMETERS
            .iter()
            .filter(move |page| self.is_list && !is_own(page))
    }

    /// All parameters of the query.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &'static Parameter> {
        let dry_run = self.supports_dry_run.then_some(&DRY_RUN_PARAMETER);
        let lockout = self.can_lock_out.then_some(&LOCKOUT_PARAMETER);
        self.query()
            .chain(self.page_parameters())
            .chain(dry_run)
            .chain(lockout)
    }

    /// The scope that an API key needs.
    pub fn scope(&self) -> Option<Scope> {
        let area = self.section.area?;
        let writes = !self.is_read() && area.is_writable();
        Some(Scope { area, writes })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter) -> fmt::Result {
        write!(f, "{} {}{}", self.method, self.base.path(), self.path)
    }
}
