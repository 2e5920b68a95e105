//! Live page updates with server-sent events.
//!
//! All nodes apply the same log, so no other node is contacted. The page is rendered again when the
//! log advances, and the changed values are sent, keyed by their element ids.

use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use bytes::Bytes;
use futures_util::stream;
use serde_json::json;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::context::call::{Call, LiveParts};
use crate::context::site::Page;
use crate::http::fields::Fields;
use crate::http::headers::response;
use crate::pages::table::SITE;
use crate::state::Console;
use crate::state::logins::Viewer;
use crate::ui::layout;

/// The maximum number of concurrent streams. Each costs some memory and CPU time.
const MAX_STREAMS: usize = 200;
/// The minimum interval between updates.
const MIN_UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// A search may scan millions of accounts, so after each render the stream pauses for this multiple
/// of the render time.
const RENDER_PAUSE_FACTOR: u32 = 20;
/// The maximum interval between renders: a node can become unreachable without a new log entry.
const POLL_INTERVAL: Duration = Duration::from_secs(3);
/// The maximum idle time. Pings keep proxies from closing the stream, and `console.js` treats a
/// stream without them as lost.
const PING_INTERVAL: Duration = Duration::from_secs(5);

/// The events besides updates. `console.js` has a listener for each.
const PING: &str = "event: ping\ndata:\n\n";
/// A ping from a node without a quorum. The browser then asks its load balancer for another node.
const NO_QUORUM: &str = "event: isolated\ndata:\n\n";
const LOGGED_OUT: &str = "event: out\ndata:\n\n";
const NOT_LIVE: &str = "event: static\ndata:\n\n";
const TOO_MANY_STREAMS: &str = "event: busy\ndata:\n\n";

/// The live update stream of one open page.
struct LiveStream {
    console: Arc<Console>,
    viewer: Viewer,
    page: &'static Page,
    query: Fields,
    /// The values that the browser currently shows.
    values: HashMap<String, String>,
    rows: Vec<String>,
    index: u64,
    /// The earliest time for the next update.
    due: Instant,
    sent: Instant,
    /// When the browser was last told that this node has no quorum.
    warned: Instant,
    is_new: bool,
}

impl Drop for LiveStream {
    fn drop(&mut self) {
        self.console.streams.fetch_sub(1, Ordering::Relaxed);
    }
}

pub(crate) fn stream(call: Call) -> HttpResponse {
    let path = call.query.get("page");
    let (name, query) = path.split_once('?').unwrap_or((path, ""));
    let page = SITE.page(name.trim_start_matches("./"));
    let Some(page) = page.filter(|page| page.name != crate::pages::messages::PAGE) else {
        return last_event(NOT_LIVE);
    };
    let open = call.console.streams.fetch_add(1, Ordering::Relaxed);
    let live_stream = LiveStream {
        page,
        query: Fields::parse(query.as_bytes()),
        values: HashMap::new(),
        rows: Vec::new(),
        index: 0,
        due: Instant::now(),
        sent: Instant::now(),
        warned: Instant::now(),
        is_new: true,
        console: call.console,
        viewer: call.viewer,
    };
    if open >= MAX_STREAMS {
        return last_event(TOO_MANY_STREAMS);
    }
    let events = stream::unfold(Some(live_stream), |live_stream| async move {
        let mut live_stream = live_stream?;
        let event = live_stream.next().await?;
        Some((Ok::<_, Infallible>(Bytes::from(event)), Some(live_stream)))
    });
    response(StatusCode::OK)
        .content_type("text/event-stream")
        .insert_header(("x-accel-buffering", "no")) // nginx would otherwise buffer events
        .streaming(Box::pin(events))
}

/// The response to a stream request without a valid login. `EventSource` does not expose redirects.
pub(crate) fn logged_out() -> HttpResponse {
    last_event(LOGGED_OUT)
}

/// A stream that ends after one event.
fn last_event(event: &'static str) -> HttpResponse {
    response(StatusCode::OK)
        .content_type("text/event-stream")
        .body(event)
}

impl LiveStream {
    /// The next event; `None` when the updates end.
    async fn next(&mut self) -> Option<String> {
        let mut stopping = self.console.stopping.subscribe();
        loop {
            if self.console.history.quorum_lost_at().is_some()
                && self.warned.elapsed() >= PING_INTERVAL
            {
                self.warned = Instant::now();
                return Some(NO_QUORUM.into());
            }

            if !std::mem::take(&mut self.is_new) {
                tokio::select! {
                    _ = stopping.wait_for(|stopping| *stopping) => return None,
                    () = self.changed() => {}
                    () = sleep_until(self.sent + PING_INTERVAL) => {
                        self.sent = Instant::now();
                        return Some(PING.into());
                    }
                }
            }
            if *stopping.borrow() {
                return None;
            }
            let state = self.console.service.local();
            let viewer = &self.viewer;
            let viewer = self
                .console
                .viewer(&state, viewer.token.clone(), viewer.address);
            let Some(viewer) = viewer else {
                return Some(LOGGED_OUT.into());
            };
            self.index = state.index;
            let call = Call {
                console: Arc::clone(&self.console),
                site: &SITE,
                state,
                viewer,
                query: self.query.clone(),
                form: Fields::default(),
                live: RefCell::default(),
                is_update: true,
                has_next_page: Cell::new(false),
                is_uncertain: Cell::new(false),
            };
            layout::critical_banner(&call).await;
            layout::quorum_notice(&call);
            layout::serving_node(&call);
            let started = Instant::now();
            let is_shown = self.page.show(&call).await.is_ok() && call.may_read_now();
            self.due =
                Instant::now() + MIN_UPDATE_INTERVAL.max(started.elapsed() * RENDER_PAUSE_FACTOR);
            let event = is_shown.then(|| self.diff_event(call.live.into_inner()));
            if let Some(event) = event.flatten() {
                self.sent = Instant::now();
                return Some(event);
            }
        }
    }

    /// Waits until the page may have changed.
    async fn changed(&self) {
        sleep_until(self.due).await;
        let applied = self.console.service.wait_applied(self.index + 1);
        let _ = timeout_at(self.due + POLL_INTERVAL, applied).await;
    }

    /// An event with the values that have changed, if any.
    fn diff_event(&mut self, live: LiveParts) -> Option<String> {
        let mut set = serde_json::Map::new();
        for (id, value) in live.values {
            if self.values.get(&id) != Some(&value) {
                set.insert(id.clone(), value.as_str().into());
                self.values.insert(id, value);
            }
        }
        let rows = (live.rows != self.rows).then(|| live.rows.clone());
        if set.is_empty() && rows.is_none() {
            return None;
        }
        self.rows = live.rows;
        let data = json!({ "set": set, "rows": rows });
        Some(format!("id: {}\ndata: {data}\n\n", self.index))
    }
}
