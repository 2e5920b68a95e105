//! The description of an endpoint in a routing table: its handler, access rules, parameters and
//! bodies.

use actix_web::http::Method;
use futures_util::future::LocalBoxFuture;
use hearth_base::scopes::{Area, Scope};
use schemars::JsonSchema;

use crate::bodies::JsonType;
use crate::entities::Entity;
use crate::request::dry_run::DRY_RUN;
use crate::request::error::Result;
use crate::request::{Call, Response};

pub(crate) type Handler = fn(Call) -> LocalBoxFuture<'static, Result<Response>>;

/// The handler of an endpoint, from an async function.
macro_rules! handler {
    ($function:path) => {
        |call| Box::pin($function(call))
    };
}
pub(super) use handler;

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
    /// A body is ignored, whatever its type.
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

/// A query parameter.
#[derive(Clone, Copy, Debug)]
pub struct Parameter {
    pub name: &'static str,
    pub about: &'static str,
    /// Its JSON type: `string`, `integer` or `boolean`.
    pub kind: &'static str,
    /// The allowed values. Empty if there is no such list.
    pub values: &'static [&'static str],
}

impl Parameter {
    pub(crate) const fn one_of(self, values: &'static [&'static str]) -> Self {
        Self { values, ..self }
    }
}

pub(crate) const DRY_RUN_PARAMETER: Parameter = boolean(
    DRY_RUN,
    "Dry run: return the response that the request would get, without changing anything",
);

/// The maximum number of items on a page.
pub const PAGE_LIMIT_MAX: usize = 1000;

/// The pagination, sorting and filtering parameters of all lists.
static PAGE_PARAMETERS: [Parameter; 5] = [
    integer(
        "limit",
        "The maximum number of items. One page has up to 1,000",
    ),
    string(
        "after",
        "The pagination cursor, from the `Link` header of the previous page",
    ),
    string(
        "sort",
        "The field to sort by; `-name` sorts in descending order",
    ),
    string(
        "filter",
        "Only items that match this filter, such as `name=\"Mira Holt\" AND email:example.org`",
    ),
    string(
        "fields",
        "Only these fields, separated by commas. Others are omitted even if the schema requires them",
    ),
];

/// Endpoints that belong together.
#[derive(Clone, Copy, Debug)]
pub struct Section {
    /// Its tag in the OpenAPI document.
    pub heading: &'static str,
    /// The area for which an API key needs a scope. `None` if any key is accepted.
    pub area: Option<Area>,
}

pub(crate) const fn section(heading: &'static str, area: Area) -> Section {
    Section {
        heading,
        area: Some(area),
    }
}

/// One method of a path.
#[derive(Clone, Debug)]
pub struct Endpoint {
    pub method: Method,
    pub handler: Handler,
    pub access: Access,
    pub takes: RequestKind,
    pub gives: ResponseKind,
    pub section: Section,
    pub summary: &'static str,
    pub query: &'static [Parameter],
    /// The field that identifies an item, if the response is a list. Empty for a list of plain
    /// strings.
    pub key: Option<&'static str>,
    /// Whether several items can have the same key.
    pub has_duplicate_keys: bool,
    /// Whether the endpoint supports `dryRun=true`. One with effects outside the Raft log does not.
    pub supports_dry_run: bool,
    /// The status of a successful response.
    pub success: u16,
    /// Error statuses in addition to those that every endpoint has.
    pub refusals: &'static [u16],
}

const fn endpoint(
    method: Method,
    section: Section,
    summary: &'static str,
    handler: Handler,
) -> Endpoint {
    Endpoint {
        method,
        handler,
        access: Access::Admin,
        takes: RequestKind::Nothing,
        gives: ResponseKind::Nothing,
        section,
        summary,
        query: &[],
        key: None,
        has_duplicate_keys: false,
        supports_dry_run: true,
        success: 200,
        refusals: &[],
    }
}

pub(crate) const fn get(section: Section, summary: &'static str, handler: Handler) -> Endpoint {
    endpoint(Method::GET, section, summary, handler).without_dry_run()
}

pub(crate) const fn post(section: Section, summary: &'static str, handler: Handler) -> Endpoint {
    endpoint(Method::POST, section, summary, handler).success(201)
}

pub(crate) const fn put(section: Section, summary: &'static str, handler: Handler) -> Endpoint {
    endpoint(Method::PUT, section, summary, handler)
}

pub(crate) const fn patch(section: Section, summary: &'static str, handler: Handler) -> Endpoint {
    endpoint(Method::PATCH, section, summary, handler)
}

pub(crate) const fn delete(section: Section, summary: &'static str, handler: Handler) -> Endpoint {
    endpoint(Method::DELETE, section, summary, handler)
}

// A const fn may not drop the old value, so a struct update with `..self` is not allowed here.
macro_rules! with {
    ($self:ident, $field:ident: $value:expr) => {{
        let mut endpoint = $self;
        endpoint.$field = $value;
        endpoint
    }};
}

impl Endpoint {
    pub fn is_read(&self) -> bool {
        self.method == Method::GET
    }

    /// All parameters of the query.
    pub(crate) fn parameters(&self) -> impl Iterator<Item = &'static Parameter> {
        let dry_run = self.supports_dry_run.then_some(&DRY_RUN_PARAMETER);
        self.query
            .iter()
            .chain(self.page_parameters())
            .chain(dry_run)
    }

    /// The pagination parameters of a list, except those that the endpoint defines itself.
    pub fn page_parameters(&self) -> impl Iterator<Item = &'static Parameter> {
        let (is_list, query) = (self.key.is_some(), self.query);
        let is_own = move |page: &Parameter| query.iter().any(|own| own.name == page.name);
        PAGE_PARAMETERS
            .iter()
            .filter(move |page| is_list && !is_own(page))
    }

    /// The scope that an API key needs.
    pub fn scope(&self) -> Option<Scope> {
        let area = self.section.area?;
        let writes = !self.is_read() && area.is_writable();
        Some(Scope { area, writes })
    }

    pub(crate) const fn access(self, access: Access) -> Self {
        with!(self, access: access)
    }

    pub const fn takes<E: Entity>(self) -> Self {
        with!(self, takes: RequestKind::Entity(E::NAME))
    }

    pub(crate) const fn takes_many<E: Entity>(self) -> Self {
        with!(self, takes: RequestKind::Bulk(E::NAME))
    }

    pub(crate) const fn takes_vcard(self) -> Self {
        with!(self, takes: RequestKind::Vcard)
    }

    pub(crate) const fn takes_json<T: JsonSchema>(self) -> Self {
        with!(self, takes: RequestKind::Json { body: JsonType::of::<T>(), is_required: true })
    }

    pub(crate) const fn takes_optional_json<T: JsonSchema>(self) -> Self {
        with!(self, takes: RequestKind::Json { body: JsonType::of::<T>(), is_required: false })
    }

    pub(crate) const fn takes_lines(self) -> Self {
        with!(self, takes: RequestKind::Lines)
    }

    pub(crate) const fn takes_csv(self) -> Self {
        with!(self, takes: RequestKind::Table)
    }

    pub(crate) const fn takes_upload(self) -> Self {
        with!(self, takes: RequestKind::Upload)
    }

    pub(crate) const fn takes_file(self) -> Self {
        with!(self, takes: RequestKind::File)
    }

    pub const fn gives<E: Entity>(self) -> Self {
        with!(self, gives: ResponseKind::Entity(E::NAME))
    }

    pub(crate) const fn gives_vcard(self) -> Self {
        with!(self, gives: ResponseKind::Vcard)
    }

    pub(crate) const fn gives_json<T: JsonSchema>(self) -> Self {
        with!(self, gives: ResponseKind::Json(JsonType::of::<T>()))
    }

    pub(crate) const fn gives_feed<Batch: JsonSchema, Data: JsonSchema>(self) -> Self {
        with!(self, gives: ResponseKind::Feed { batch: JsonType::of::<Batch>(), data: JsonType::of::<Data>() })
    }

    pub(crate) const fn gives_download(self) -> Self {
        with!(self, gives: ResponseKind::Download)
    }

    /// Marks the response as a list whose items are identified by this field, or by themselves if
    /// it is empty.
    pub(crate) const fn keyed_by(self, key: &'static str) -> Self {
        with!(self, key: Some(key))
    }

    /// Like [`Endpoint::keyed_by`], for a short list in which several items can have the same key.
    pub(crate) const fn keyed_by_non_unique(self, key: &'static str) -> Self {
        let endpoint = self.keyed_by(key);
        with!(endpoint, has_duplicate_keys: true)
    }

    pub const fn query(self, query: &'static [Parameter]) -> Self {
        with!(self, query: query)
    }

    /// Marks the endpoint as not supporting a dry run.
    pub(crate) const fn without_dry_run(self) -> Self {
        with!(self, supports_dry_run: false)
    }

    pub const fn success(self, success: u16) -> Self {
        with!(self, success: success)
    }

    pub(crate) const fn refusals(self, refusals: &'static [u16]) -> Self {
        with!(self, refusals: refusals)
    }
}

pub(crate) const fn boolean(name: &'static str, about: &'static str) -> Parameter {
    Parameter {
        name,
        about,
        kind: "boolean",
        values: &[],
    }
}

pub(crate) const fn string(name: &'static str, about: &'static str) -> Parameter {
    Parameter {
        name,
        about,
        kind: "string",
        values: &[],
    }
}

pub(crate) const fn integer(name: &'static str, about: &'static str) -> Parameter {
    Parameter {
        name,
        about,
        kind: "integer",
        values: &[],
    }
}
