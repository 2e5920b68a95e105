//! Pagination, for clients that ask for it. All others get the whole list.
//!
//! The handler of a list returns typed rows. They are filtered, sorted and cut here, and only then
//! encoded. `Hearth-Position` names the snapshot that a page comes from.

mod request;
mod scanner;
mod sorted;
mod unsorted;

use std::sync::Arc;

use actix_web::http::StatusCode;
use futures_util::TryFutureExt;
use futures_util::future::Either;
use hearth_service::pagination::Cursor;
use hearth_state::State;
use request::PageRequest;
pub(crate) use request::is_paginated;

use crate::error::Result;
use crate::request::{Call, Response};
use crate::routes::Endpoint;

/// A list in one state, from which a page is requested.
struct ListView<'r> {
    endpoint: &'r Endpoint,
    call: &'r Call,
    request: &'r PageRequest,
    state: Arc<State>,
    is_pinned: bool,
}

struct Page {
    content_type: &'static str,
    body: String,
    next: Option<Cursor>,
}

/// Calls the handler of a read, and encodes the whole list or one page if it returns a list.
///
/// # Errors
/// 400 if the pagination parameters are invalid, and the errors of the handler.
pub(crate) fn read(endpoint: &Endpoint, call: Call) -> impl Future<Output = Result<Response>> {
    match PageRequest::of(endpoint, &call).transpose() {
        None => Either::Left((endpoint.handler)(call).map_ok(whole)),
        // Boxed, because this future is large and most reads do not need it.
        Some(request) => Either::Right(Box::pin(async move {
            respond_with_page(endpoint, call, request?).await
        })),
    }
}

/// Encodes a list without pagination.
fn whole(response: Response) -> Response {
    match response {
        Response::List(rows) => rows.into_response(),
        response => response,
    }
}

async fn respond_with_page(
    endpoint: &Endpoint,
    call: Call,
    request: PageRequest,
) -> Result<Response> {
    let service = &call.service;
    let newest = call.state().await?;
    let cursor = request.cursor.as_ref();
    let snapshot = cursor.and_then(|cursor| service.pagination.snapshot_of(cursor));
    let mut list = ListView {
        endpoint,
        call: &call,
        request: &request,
        is_pinned: snapshot.is_some(),
        state: snapshot.unwrap_or(newest),
    };

    let page = read_page(&mut list).await?;

    if let Some(next) = page.next {
        let token = service
            .pagination
            .cursor_token(list.state.index, next, &request.digest);
        call.headers.add("link", next_link(&call, &token));
    }
    call.read_index.set(Some(list.state.index));

    Ok(Response::Body {
        status: StatusCode::OK,
        content_type: page.content_type,
        bytes: page.body.into(),
    })
}

/// Pinning a snapshot costs a log entry, so it is only done for a list with more than one page. A
/// page in the default order finds that out without a sort.
async fn read_page(list: &mut ListView<'_>) -> Result<Page> {
    let ListView { call, request, .. } = *list;

    if !list.is_pinned && !call.local_reads {
        let cursor = request.cursor.as_ref().filter(|_| request.sort.is_none());
        let page = unsorted::page(list, cursor).await?;
        if page.next.is_some()
            && let Some(snapshot) = call.service.pagination.pin_snapshot(&list.state).await
        {
            list.state = snapshot;
            list.is_pinned = true;
        } else if request.sort.is_none() {
            return Ok(page);
        }
    }

    match &request.sort {
        Some(sort) => sorted::page(list, sort).await,
        None => unsorted::page(list, request.cursor.as_ref()).await,
    }
}

/// The `Link` header (RFC 8288) for the next page: the same request with another cursor.
fn next_link(call: &Call, token: &str) -> String {
    let mut query = form_urlencoded::Serializer::new(String::new());
    query.extend_pairs(call.query.iter().filter(|(name, _)| *name != "after"));
    query.append_pair("after", token);
    format!("<{}?{}>; rel=\"next\"", call.path, query.finish())
}
