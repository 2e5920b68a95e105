//! Request counts by endpoint and status, and request latency histograms.
//!
//! A request is labelled with the route that it matched, so client input never becomes a label.

use std::collections::HashMap;
use std::sync::LazyLock;

use actix_web::http::Method;
use hearth_base::telemetry::metrics::Page;

use crate::meter::{Meter, OTHER};
use crate::routes::{Access, Base, Route};
use crate::{openapi, userservice};

/// The meters of every route: one per method, and a last one for all other methods.
static ROUTE_METERS: LazyLock<HashMap<(Base, &'static str), Vec<Meter>>> = LazyLock::new(|| {
    let of_base = |base: Base| {
        let routes = base.routes();
        routes.map(move |route| ((base, route.path), route_meters(base, route)))
    };
    Base::ALL.into_iter().flat_map(of_base).collect()
});
/// Requests that match no route.
pub(crate) static UNMATCHED: LazyLock<Meter> = LazyLock::new(|| Meter::new("none".into(), OTHER));
pub(crate) static DOCS: LazyLock<Meter> = LazyLock::new(|| Meter::new(openapi::DOCS.into(), "GET"));

fn route_meters(base: Base, route: &Route) -> Vec<Meter> {
    let methods = route.endpoints.iter().map(|&one| one.method.as_str());
    let endpoint = format!("{}{}", base.path(), route.path);
    let is_probe = route.access() == Access::Public;
    methods
        .chain([OTHER])
        .map(|method| Meter::new(endpoint.clone(), method).for_probe(is_probe))
        .collect()
}

/// The meter for a method of a route.
pub(crate) fn of(base: Base, route: Option<&Route>, method: &Method) -> &'static Meter {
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

/// Writes the metrics in the order of the routes.
pub(crate) fn write(page: &mut Page) {
    let routes = Base::ALL
        .into_iter()
        .flat_map(|base| base.routes().map(move |route| (base, route.path)));
    let meters: Vec<&Meter> = routes
        .filter_map(|route| ROUTE_METERS.get(&route))
        .flatten()
        .chain([&*UNMATCHED, &*DOCS, &*userservice::METER])
        .filter(|meter| meter.is_used())
        .collect();
    meters.iter().for_each(|meter| meter.write_counts(page));
    meters.iter().for_each(|meter| meter.write_latency(page));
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
                for endpoint in &route.endpoints {
                    let meter = of(base, Some(route), &endpoint.method);
                    let path = format!("{}{}", base.path(), route.path);
                    assert_eq!(meter.endpoint, path);
                    assert_eq!(meter.method, endpoint.method.as_str());
                }
            }
        }
    }
}
