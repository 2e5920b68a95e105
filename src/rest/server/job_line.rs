//! A line of a job, as a request to the [pipeline](super::dispatch).

use actix_web::http::Method;
use actix_web::web::Payload;
use bytes::Bytes;
use hearth_service::Caller;
use serde_json::Value;

use super::conditions::Conditions;
use super::dispatch::{Request, Target, dispatch, too_large};
use crate::bodies::jobs::JobLineFields;
use crate::entities::Format;
use crate::error::{ErrorKind, Result};
use crate::request::path::QueryString;
use crate::request::{Call, dry_run};
use crate::routes::{Base, Endpoint, RequestKind, ResponseKind};

pub(crate) struct JobLine {
    method: Method,
    path: String,
    query: String,
    if_match: Option<String>,
    if_none_match: Option<String>,
    body: Value,
}

impl JobLine {
    /// # Errors
    /// 400 if the line is not a request, 405 if its method is not a write.
    pub(crate) fn parse(line: &[u8], job: &Call) -> Result<Self> {
        let fields: JobLineFields = serde_json::from_slice(line).map_err(|error| {
            ErrorKind::IllegalArgument.with(format!("Could not parse the line: {error}"), &job.path)
        })?;
        let (path, query) = fields
            .path
            .split_once('?')
            .unwrap_or((fields.path.as_str(), ""));
        let path = match path.starts_with("/hearth/") || path.starts_with("/plugins/") {
            true => path.to_owned(),
            false => format!("{}/{}", Base::Openfire.path(), path.trim_start_matches('/')),
        };
        let method = Method::from_bytes(fields.method.to_ascii_uppercase().as_bytes()).ok();
        let method = method.filter(|method| !method.is_safe());
        let method = method.ok_or_else(|| ErrorKind::MethodNotAllowed.about(&path))?;
        Ok(Self {
            method,
            query: query.to_owned(),
            path,
            if_match: fields.if_match,
            if_none_match: fields.if_none_match,
            body: fields.body,
        })
    }

    pub(crate) fn is_dry_run(&self) -> bool {
        QueryString::parse(&self.query).is_ok_and(|query| dry_run::is_requested(&query) == Ok(true))
    }

    /// Passes the line through the pipeline, within the deadline of the job's own request.
    ///
    /// # Errors
    /// Those of the same request over HTTP, and 400 if the endpoint cannot be used in a job.
    pub(crate) async fn send(&self, outer: &Call, caller: Caller) -> Result<()> {
        let not_found = || ErrorKind::NotFound.about(&self.path);
        let target = Target::of(&self.path).ok_or_else(not_found)??;
        let deadline = Some(outer.deadline.clone());
        let handled = dispatch(&outer.service, target, caller, self, deadline).await;
        handled.map(drop)
    }
}

impl Request for &JobLine {
    /// The leader charges a line when it executes it, so that the line can wait.
    const IS_RATE_LIMITED_ON_ARRIVAL: bool = false;

    fn method(&self) -> &Method {
        &self.method
    }

    fn path(&self) -> &str {
        &self.path
    }

    fn query(&self) -> &str {
        &self.query
    }

    fn formats(&self, endpoint: &Endpoint) -> Result<(Option<Format>, Format)> {
        if !endpoint.supports_dry_run || !matches!(endpoint.gives, ResponseKind::Nothing) {
            let message = "A job can contain only writes that return no response body";
            return Err(ErrorKind::IllegalArgument.with(message, &self.path));
        }
        if endpoint.is_merge_patch {
            let message = "A job cannot contain a merge patch, because its lines are resolved when it is submitted";
            return Err(ErrorKind::IllegalArgument.with(message, &self.path));
        }

        let content = match (endpoint.takes, &self.body) {
            (RequestKind::Nothing, _) | (_, Value::Null) => None,
            (RequestKind::Vcard, Value::String(_)) => Some(Format::Xml),
            (RequestKind::Vcard, _) => {
                return Err(
                    ErrorKind::IllegalArgument.with("A vCard must be a string of XML", &self.path)
                );
            }
            _ => Some(Format::Json),
        };
        Ok((content, Format::Json))
    }

    async fn body(&mut self, endpoint: &Endpoint, max_bytes: usize) -> Result<Bytes> {
        let body = match (endpoint.takes, &self.body) {
            (_, Value::Null) => String::new(),
            (RequestKind::Vcard, Value::String(xml)) => xml.clone(),
            (_, json) => json.to_string(),
        };
        match body.len() > max_bytes {
            true => Err(too_large(max_bytes, &self.path)),
            false => Ok(body.into()),
        }
    }

    fn upload(&mut self) -> Option<Payload> {
        None
    }

    fn conditions(&self) -> Result<Option<Conditions>> {
        Conditions::parse(self.if_match.as_deref(), self.if_none_match.as_deref())
    }
}
