//! Routes a gRPC request to its service. tonic's router would add a whole web framework to the build.

use std::convert::Infallible;
use std::future::ready;
use std::sync::Arc;
use std::task::{Context, Poll};

use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tower::Service;

type Pending = BoxFuture<Response<Body>, Infallible>;
type Handler = Arc<dyn Fn(Request<Body>) -> Pending + Send + Sync>;

#[derive(Clone, Default)]
pub struct Router(Arc<Vec<(&'static str, Handler)>>);

impl Router {
    /// Adds a generated service. Those are always ready, so it is not polled before a call.
    #[must_use]
    pub fn with<S>(mut self, service: S) -> Self
    where
        S: Service<Request<Body>, Future = Pending> + NamedService + Clone + Send + Sync + 'static,
    {
        let handler = Arc::new(move |request| service.clone().call(request));
        Arc::make_mut(&mut self.0).push((S::NAME, handler));
        self
    }
}

impl Service<Request<Body>> for Router {
    type Response = Response<Body>;
    type Error = Infallible;
    type Future = Pending;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Body>) -> Pending {
        let wanted = request.uri().path().split('/').nth(1);
        match self.0.iter().find(|(name, _)| Some(*name) == wanted) {
            Some((_, handler)) => handler(request),
            None => Box::pin(ready(Ok(Status::unimplemented("").into_http()))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// That is how a newer node learns that this one lacks a service.
    #[tokio::test]
    async fn an_unknown_service_is_unimplemented() {
        let Ok(response) = Router::default().call(Request::default()).await;
        let status = Status::from_header_map(response.headers());
        assert_eq!(
            status.map(|one| one.code()),
            Some(tonic::Code::Unimplemented)
        );
    }
}
