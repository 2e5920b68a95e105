//! Pages of lists, for clients that ask for them. All others get the whole list in one piece.
//!
//! A page is made of the list that its handler writes, so every list has pages. `Hearth-Position` says
//! which moment it shows.

mod items;
mod wanted;

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::http::StatusCode;
use serde_json::Value;

use crate::actions::pages::{Choice, Found, Last, at};
use crate::rest::entities::Format;
use crate::rest::request::error::{ApiError, Result};
use crate::rest::request::listing::Start;
use crate::rest::request::{Answer, Call, Headers};
use crate::rest::routes::{Endpoint, Gives};
use crate::state::State;

use items::Items;
use wanted::Wanted;

pub use wanted::are_asked;

/// An item as it is written.
struct Written {
    /// Its place in the whole list.
    place: usize,
    bytes: Vec<u8>,
}

struct Page {
    head: Vec<u8>,
    items: Vec<Vec<u8>>,
    /// Where the next one begins, if there is one.
    next: Option<Last>,
}

/// Calls the handler of a read, and makes a page of the answer if the client wants one.
///
/// # Errors
/// 400 if nobody can understand what is wanted; or those of the handler.
pub async fn read(endpoint: &Endpoint, call: Call) -> Result<Answer> {
    let Some(wanted) = Wanted::of(endpoint, &call)? else {
        return (endpoint.handler)(call).await;
    };
    let (newest, service) = (call.state().await?, &call.service);
    let cursor = wanted.page.cursor.as_ref();
    let kept = cursor.and_then(|cursor| service.moment(cursor));
    let mut state = kept.unwrap_or(newest);
    let mut page = Page::read(endpoint, &call, &wanted, &state).await?;
    if page.next.is_some()
        && !call.local_reads
        && let Some(moment) = service.new_moment(&state).await
    {
        state = moment;
        page = Page::read(endpoint, &call, &wanted, &state).await?;
    }
    if let Some(last) = page.next.take() {
        let token = service.cursor(state.index, last, &wanted.digest);
        call.headers.add("link", link(&call, &token));
    }
    call.shown.set(Some(state.index));
    let format = format(endpoint, &call);
    Ok(Answer::Body {
        status: StatusCode::OK,
        content_type: format.content_type(),
        bytes: page.write(format).into(),
    })
}

/// What is only in JSON stays so.
fn format(endpoint: &Endpoint, call: &Call) -> Format {
    match endpoint.gives {
        Gives::Entity(_) => call.accept,
        _ => Format::Json,
    }
}

fn link(call: &Call, token: &str) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(call.query.iter().filter(|(name, _)| *name != "after"));
    query.append_pair("after", token);
    format!("<{}?{}>; rel=\"next\"", call.path, query.finish())
}

/// The whole list, as this state has it, from `start` on if its handler can do that.
async fn list(
    endpoint: &Endpoint,
    call: &Call,
    state: &Arc<State>,
    format: Format,
    start: Option<&Start>,
) -> Result<Items> {
    let again = Call {
        service: Arc::clone(&call.service),
        caller: call.caller.clone(),
        path: call.path.clone(),
        params: call.params.clone(),
        user: call.user.clone(),
        query: call.query.clone(),
        body: call.body.clone(),
        upload: None,
        is_table: false,
        content: call.content,
        accept: format,
        local_reads: call.local_reads,
        deadline: call.deadline.clone(),
        headers: Headers::default(),
        start: start.cloned(),
        read: Some(Arc::clone(state)),
        shown: Rc::default(),
        live: None,
    };
    let answer = (endpoint.handler)(again).await?;
    let none = || ApiError::plain(StatusCode::INTERNAL_SERVER_ERROR, &call.path);
    Items::new(answer, format).ok_or_else(none)
}

impl Page {
    async fn read(
        endpoint: &Endpoint,
        call: &Call,
        wanted: &Wanted,
        state: &Arc<State>,
    ) -> Result<Self> {
        // In another order the next item can be anywhere.
        let start = wanted.page.sort.is_none().then(|| {
            let key = wanted.page.cursor.as_ref();
            let key = key.map(|cursor| cursor.key.as_str());
            let is_whole = wanted.page.filter.fields().next().is_none();
            Start::new(
                key.unwrap_or_default(),
                is_whole.then_some(wanted.page.limit + 1),
            )
        });
        let mut items = list(endpoint, call, state, Format::Json, start.as_ref()).await?;
        let key = endpoint.key.unwrap_or_default();
        let is_resumed = start.as_ref().is_some_and(Start::is_used);
        let mut chosen = Choice::new(&wanted.page, is_resumed);
        let (mut place, mut last) = (0, None);
        let mut occurrences: HashMap<String, usize> = HashMap::new();
        while let Some(bytes) = items.next().await {
            let item: Value = serde_json::from_slice(&bytes).unwrap_or_default();
            if place == 0
                && let Some(fields) = item.as_object()
            {
                wanted.check(|field| fields.contains_key(field) || is_entity(endpoint))?;
            }
            let mut key = text(at(&item, key));
            if endpoint.has_duplicate_keys {
                // A cursor must identify one item, so equal keys are numbered.
                let count = occurrences.entry(key.clone()).or_default();
                *count += 1;
                key = format!("{key} {count:06}");
            }
            last = Some(key.clone());
            if chosen.add(key, &item, Written { place, bytes }) {
                break;
            }
            place += 1;
        }
        let (mut found, has_more) = chosen.finish();
        let next = found.last().map(Found::last);
        let was_cut = start.as_ref().is_some_and(Start::was_cut);
        let next = match has_more {
            true => next,
            // The handler has looked at no more than this.
            false => last.filter(|_| was_cut).map(|last| (last, Value::Null)),
        };
        let (format, mut head) = (format(endpoint, call), items.head);
        if format == Format::Xml {
            let mut items = list(endpoint, call, state, format, start.as_ref()).await?;
            head = replace(&mut found, &mut items).await;
        }
        let only = |one: Found<Written>| match wanted.fields.is_empty() {
            true => one.item.bytes,
            false => items::only(&one.item.bytes, &wanted.fields, format),
        };
        Ok(Self {
            head,
            items: found.into_iter().map(only).collect(),
            next,
        })
    }

    fn write(self, format: Format) -> Vec<u8> {
        let mut out = self.head;
        match format {
            Format::Json => {
                let end: &[u8] = if out.starts_with(b"[") { b"]" } else { b"]}" };
                out.extend(self.items.join(&b','));
                out.extend(end);
            }
            Format::Xml if out.ends_with(b"/>") => {}
            Format::Xml if self.items.is_empty() => {
                out.pop();
                out.extend(b"/>");
            }
            Format::Xml => {
                let root = out.iter().rposition(|byte| *byte == b'<');
                let root = out.get(root.map_or(0, |root| root + 1)..);
                let root = root.unwrap_or_default().to_vec();
                out.extend(self.items.concat());
                out.extend(b"</");
                out.extend(root);
            }
        }
        out
    }
}

fn is_entity(endpoint: &Endpoint) -> bool {
    matches!(endpoint.gives, Gives::Entity(_))
}

fn text(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// Gives these items the bytes that they have in XML. Returns what is before the first one.
async fn replace(found: &mut [Found<Written>], items: &mut Items) -> Vec<u8> {
    let places = found.iter().enumerate();
    let places = places.map(|(at, one)| (one.item.place, at));
    let mut places: HashMap<usize, usize> = places.collect();
    let mut at = 0;
    // The first one is looked at for the head of the list, too.
    while let Some(bytes) = items.next().await {
        if let Some(one) = places.remove(&at).and_then(|at| found.get_mut(at)) {
            one.item.bytes = bytes;
        }
        at += 1;
        if places.is_empty() {
            break;
        }
    }
    std::mem::take(&mut items.head)
}
