//! Parses the pagination parameters: `limit`, `after`, `sort`, `filter` and `fields`.

use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use hearth_service::pagination::{Cursor, FieldPath, Filter, Sort};
use sha2::{Digest, Sha256};

use crate::error::{ApiError, ErrorKind, Result};
use crate::request::Call;
use crate::request::path::QueryString;
use crate::routes::{Endpoint, PAGE_LIMIT_MAX};

#[derive(Clone, Debug)]
pub(crate) struct PageRequest {
    pub limit: usize,
    pub cursor: Option<Cursor>,
    /// `None` for the default order of the list.
    pub sort: Option<Sort>,
    pub filter: Filter,
    /// Empty for all.
    pub fields: Vec<FieldPath>,
    /// Ties a cursor to the parameters that select and order the rows.
    pub digest: String,
}

/// Whether the client requests pagination. `limit` alone does not count on endpoints where Openfire
/// also has it.
pub(crate) fn is_paginated(endpoint: &Endpoint, query: &QueryString) -> bool {
    endpoint
        .page_parameters()
        .any(|page| query.get(page.name).is_some())
}

impl PageRequest {
    pub(crate) fn compared_fields(&self) -> impl Iterator<Item = &str> {
        self.filter
            .fields()
            .chain(self.sort.iter().map(|sort| sort.field.as_str()))
    }

    /// `None` if the client asks for the whole list.
    ///
    /// # Errors
    /// 400 if a pagination parameter is invalid.
    pub(crate) fn of(endpoint: &Endpoint, call: &Call) -> Result<Option<Self>> {
        let query = &call.query;
        if !is_paginated(endpoint, query) {
            return Ok(None);
        }

        let text = |name| query.get(name).filter(|text| !text.is_empty());

        let sort = text("sort").map(Sort::parse);
        let has_own_limit = endpoint.query().any(|own| own.name == "limit");
        if sort.is_some() && has_own_limit {
            return Err(invalid(
                query,
                "sort",
                "This list is always sorted newest first",
            ));
        }

        let limit = text("limit")
            .map_or(Some(PAGE_LIMIT_MAX), |limit| limit.parse().ok())
            .filter(|limit| (1..=PAGE_LIMIT_MAX).contains(limit))
            .ok_or_else(|| invalid(query, "limit", "limit must be a number from 1 to 1000"))?;

        let digest = digest(&call.path, query);
        let cursor = text("after")
            .map(|token| parse_cursor(token, &digest))
            .transpose()?;

        let filter = text("filter")
            .map_or_else(|| Ok(Filter::default()), Filter::parse)
            .map_err(|error| invalid(query, "filter", error.to_string()))?;

        let fields = text("fields")
            .into_iter()
            .flat_map(|fields| fields.split(','))
            .map(|field| FieldPath::parse(field.trim()))
            .collect();

        Ok(Some(Self {
            limit,
            cursor,
            sort,
            filter,
            fields,
            digest,
        }))
    }
}

/// 400, with the value of the parameter as its resource.
fn invalid(
    query: &QueryString,
    parameter: &str,
    message: impl Into<Cow<'static, str>>,
) -> ApiError {
    ErrorKind::IllegalArgument.with(message, query.get(parameter).unwrap_or_default())
}

fn parse_cursor(token: &str, digest: &str) -> Result<Cursor> {
    let cursor = Cursor::read(token).ok_or_else(|| {
        ErrorKind::IllegalArgument.with(
            "after must come from the Link header of the previous page",
            token,
        )
    })?;

    if cursor.digest != digest {
        let message = "The other parameters must match those of the previous page";
        return Err(ErrorKind::IllegalArgument.with(message, "after"));
    }
    Ok(cursor)
}

/// A digest of the parameters that decide which rows the list has, and in which order.
fn digest(path: &str, query: &QueryString) -> String {
    let mut digest = Sha256::new();
    digest.update(path);
    let others = query
        .iter()
        .filter(|(name, _)| !["after", "limit", "fields"].contains(name));
    for part in others.flat_map(|(name, value)| [name, value]) {
        digest.update((part.len() as u64).to_be_bytes());
        digest.update(part);
    }
    URL_SAFE_NO_PAD.encode(&digest.finalize()[..6])
}
