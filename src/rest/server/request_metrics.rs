//! Request counts by endpoint and status, and request latency histograms.
//!
//! A request is labelled with the route that it matched, so client input never becomes a label.

use std::collections::HashMap;
use std::sync::LazyLock;
use std::time::Instant;

use actix_web::HttpResponse;
use actix_web::http::Method;
use hearth_base::telemetry::metrics::{Counter, Histogram, Page};

use crate::openapi;
use crate::routes::{Base, Route};

/// The statuses that have their own label.
const STATUSES: [u16; 22] = [
    200, 201, 204, 302, 304, 400, 401, 403, 404, 405, 406, 408, 409, 412, 413, 415, 422, 428, 429,
    500, 502, 503,
];
/// The label of other statuses and methods.
const OTHER: &str = "other";

/// The meters of every route: one per method, and a last one for all other methods.
static ROUTE_METERS: LazyLock<HashMap<(Base, &'static str), Vec<Meter>>> = LazyLock::new(|| {
    let of_base = |base: Base| {
        let routes = base.routes();
        routes.map(move |route| ((base, route.path), route_meters(base, route)))
    };
    Base::ALL.into_iter().flat_map(of_base).collect()
});
/// Requests that match no route.
pub static UNMATCHED: LazyLock<Meter> = LazyLock::new(|| Meter::new("none".into(), OTHER));
pub static DOCS: LazyLock<Meter> = LazyLock::new(|| Meter::new(openapi::DOCS.into(), "GET"));
pub static USER_SERVICE: LazyLock<Meter> =
    LazyLock::new(|| Meter::new("/plugins/userService/userservice".into(), OTHER));

/// The metrics of one method of a route.
#[derive(Debug)]
pub struct Meter {
    endpoint: String,
    method: &'static str,
    latency: Histogram,
    /// By status as in [`STATUSES`]; the last is for all others.
    responses: [Counter; STATUSES.len() + 1],
}

impl Meter {
    fn new(endpoint: String, method: &'static str) -> Self {
        Self {
            endpoint,
            method,
            latency: Histogram::for_durations(),
            responses: [const { Counter::new() }; STATUSES.len() + 1],
        }
    }

    /// Records the response to a request that arrived at `started`.
    pub fn record(&self, started: Instant, response: &HttpResponse) {
        self.latency.record_duration(started.elapsed());
        let at = STATUSES
            .binary_search(&response.status().as_u16())
            .unwrap_or(STATUSES.len());
        self.responses[at].add(1);
    }

    fn is_used(&self) -> bool {
        self.responses.iter().any(|count| count.get() > 0)
    }

    fn write_counts(&self, page: &mut Page) {
        for (at, count) in self.responses.iter().enumerate() {
            if count.get() == 0 {
                continue;
            }
            let status = STATUSES.get(at);
            let status = status.map_or_else(|| OTHER.to_owned(), u16::to_string);
            let labels = [
                ("endpoint", self.endpoint.as_str()),
                ("method", self.method),
                ("status", &status),
            ];
            page.count("hearth_rest_requests_total", &labels, count.get());
        }
    }
}

fn route_meters(base: Base, route: &Route) -> Vec<Meter> {
    let has = |method: &&str| {
        let mut endpoints = route.endpoints.iter();
        endpoints.any(|endpoint| endpoint.method.as_str() == *method)
    };
    let methods = ["GET", "POST", "PUT", "DELETE"].into_iter().filter(has);
    let endpoint = format!("{}{}", base.path(), route.path);
    methods
        .chain([OTHER])
        .map(|method| Meter::new(endpoint.clone(), method))
        .collect()
}

/// The meter for a method of a route.
pub fn of(base: Base, route: Option<&Route>, method: &Method) -> &'static Meter {
    let method = match *method {
        Method::HEAD => "GET",
        _ => method.as_str(),
    };
    let meters = route.and_then(|route| ROUTE_METERS.get(&(base, route.path)));
    let meter = meters.and_then(|meters| {
        let found = meters.iter().find(|meter| meter.method == method);
        found.or(meters.last())
    });
    meter.unwrap_or(&UNMATCHED)
}

/// Writes the metrics in route table order.
pub fn write(page: &mut Page) {
    let routes = Base::ALL
        .into_iter()
        .flat_map(|base| base.routes().map(move |route| (base, route.path)));
    let meters: Vec<&Meter> = routes
        .filter_map(|route| ROUTE_METERS.get(&route))
        .flatten()
        .chain([&*UNMATCHED, &*DOCS, &*USER_SERVICE])
        .filter(|meter| meter.is_used())
        .collect();
    meters.iter().for_each(|meter| meter.write_counts(page));
    for meter in meters {
        let labels = [
            ("endpoint", meter.endpoint.as_str()),
            ("method", meter.method),
        ];
        page.histogram("hearth_rest_request_seconds", &labels, &meter.latency);
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_counted_by_route_and_method() {
        let segments = ["users".to_owned(), "ann".to_owned()];
        let (route, _) = crate::routes::find(Base::Openfire, &segments).unwrap();
        let found = |method| {
            let meter = of(Base::Openfire, Some(route), &method);
            (meter.endpoint.as_str(), meter.method)
        };
        let path = "/plugins/restapi/v1/users/{username}";
        assert_eq!(found(Method::PUT), (path, "PUT"));
        assert_eq!(found(Method::HEAD), (path, "GET"));
        assert_eq!(found(Method::POST), (path, OTHER));
        assert_eq!(found(Method::OPTIONS), (path, OTHER));
        assert_eq!(of(Base::Hearth, None, &Method::GET).endpoint, "none");
    }

    #[test]
    fn every_endpoint_has_its_own_meter() {
        for base in Base::ALL {
            for route in base.routes() {
                for endpoint in route.endpoints {
                    let meter = of(base, Some(route), &endpoint.method);
                    let path = format!("{}{}", base.path(), route.path);
                    assert_eq!(meter.endpoint, path);
                    assert_eq!(meter.method, endpoint.method.as_str());
                }
            }
        }
        assert!(STATUSES.is_sorted());
    }
}
