//! What a client wants of a list: `limit`, `after`, `sort`, `filter` and `fields`.

use std::collections::{BTreeSet, HashMap};
use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::actions::pages::{self, Cursor, Filter, Sort};
use crate::rest::entities;
use crate::rest::request::Call;
use crate::rest::request::error::{ApiError, Result};
use crate::rest::request::path::Query;
use crate::rest::routes::{Endpoint, Gives, PAGE_LIMIT_MAX};

#[derive(Clone, Debug)]
pub struct Wanted {
    pub page: pages::Wanted,
    /// Empty for all.
    pub fields: Vec<String>,
    pub digest: String,
}

/// Whether a client wants pages of a list. `limit` alone means nothing new where it was there before.
pub fn are_asked(endpoint: &Endpoint, query: &Query) -> bool {
    endpoint.pages().any(|page| query.get(page.name).is_some())
}

impl Wanted {
    /// `None` if the client asks for the whole list, as clients always did.
    ///
    /// # Errors
    /// 400
    pub fn of(endpoint: &Endpoint, call: &Call) -> Result<Option<Self>> {
        let query = &call.query;
        if !are_asked(endpoint, query) {
            return Ok(None);
        }
        let text = |name| query.get(name).filter(|text| !text.is_empty());
        let bad = |name, message: &'static str| {
            let given = query.get(name).unwrap_or_default();
            ApiError::illegal(message, given)
        };
        let limit = match text("limit") {
            None => Some(PAGE_LIMIT_MAX),
            Some(limit) => limit.parse().ok(),
        };
        let limit = limit.filter(|limit| (1..=PAGE_LIMIT_MAX).contains(limit));
        let sort = text("sort").map(Sort::parse);
        let has_own_limit = endpoint.query.iter().any(|own| own.name == "limit");
        if sort.is_some() && has_own_limit {
            return Err(bad(
                "sort",
                "This list has one order: the newest come first",
            ));
        }
        let filter = text("filter").map_or_else(|| Some(Filter::default()), Filter::parse);
        let fields = text("fields")
            .into_iter()
            .flat_map(|fields| fields.split(','));
        let digest = digest(&call.path, query);
        let page = pages::Wanted {
            limit: limit.ok_or_else(|| bad("limit", "limit is a number from 1 to 1000"))?,
            cursor: text("after").map(|token| cursor(token, &digest)).transpose()?,
            sort,
            filter: filter.ok_or_else(|| {
                let message = "filter has up to ten comparisons, such as name=\"Mira Holt\" AND email:example.org";
                bad("filter", message)
            })?,
        };
        let wanted = Self {
            page,
            fields: fields.map(|field| field.trim().to_owned()).collect(),
            digest,
        };
        if let Gives::Entity(name) = endpoint.gives
            && let Some(known) = FIELDS.get(name)
        {
            wanted.check(|field| known.contains(field))?;
        }
        Ok(Some(wanted))
    }

    /// # Errors
    /// 400 if a field is not known.
    pub fn check(&self, is_known: impl Fn(&str) -> bool) -> Result<()> {
        let shown = self.fields.iter().map(String::as_str);
        for field in self.page.fields().chain(shown) {
            if !is_known(field.split('.').next().unwrap_or(field)) {
                let message = "The items of this list have no such field";
                return Err(ApiError::illegal(message, field));
            }
        }
        Ok(())
    }
}

fn cursor(token: &str, digest: &str) -> Result<Cursor> {
    let cursor = Cursor::read(token).ok_or_else(|| {
        ApiError::illegal("after comes from the Link header of the page before", token)
    })?;
    match cursor.digest == digest {
        true => Ok(cursor),
        false => {
            let message = "The other parameters must be those of the page before";
            Err(ApiError::illegal(message, "after"))
        }
    }
}

/// Of all that decides which items there are, and in which order.
fn digest(path: &str, query: &Query) -> String {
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

/// The fields of the items of each list. Texts have none.
static FIELDS: LazyLock<HashMap<&'static str, BTreeSet<String>>> = LazyLock::new(|| {
    let all = entities::schemas().into_iter();
    let all: HashMap<_, Value> = all.chain(entities::own_schemas()).collect();
    let fields = |name: &str| {
        let lists = all.get(name)?["properties"].as_object()?.values().next()?;
        let item = lists["items"]["$ref"].as_str()?.rsplit('/').next()?;
        let fields = all.get(item)?["properties"].as_object()?;
        Some(fields.keys().cloned().collect())
    };
    all.keys()
        .filter_map(|name| Some((*name, fields(name)?)))
        .collect()
});
