//! `hearth api`: sends a raw API request, authenticated like the other commands.

use std::path::PathBuf;

use clap::Args;
use hearth_rest::routes::Base;
use ureq::http::Method;

use crate::cli::client::{ApiRequest, Body};
use crate::cli::connect_options::ConnectOptions;
use crate::cli::output::Output;
use crate::cli::{Failure, prompt};

/// Send a request to the API and print the response.
///
/// `hearth api GET /openapi.json` describes the Openfire API, and /hearth/v1/openapi.json describes
/// Hearth's own.
#[derive(Args, Debug)]
pub(crate) struct Api {
    /// GET, POST, PUT, PATCH or DELETE.
    method: String,
    /// Request path, such as /users/mira. Paths that start with /hearth/ or /plugins/ are absolute.
    path: String,
    /// Request body, in XML or JSON; - for standard input.
    #[arg(long, short, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Validate the request without changing anything.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    connection: ConnectOptions,
}

impl Api {
    pub(crate) fn run(self) -> Result<(), Failure> {
        let method = Method::from_bytes(self.method.to_uppercase().as_bytes())
            .map_err(|_| format!("{:?} is not an HTTP method", self.method))?;
        let path = match &self.path {
            path if !path.starts_with('/') => return Err("the path must start with a slash".into()),
            path if path.starts_with("/hearth/") || path.starts_with("/plugins/") => path.clone(),
            path => format!("{}{path}", Base::Openfire.path()),
        };
        let body = self.file.as_deref().map(prompt::read).transpose()?;
        let request = ApiRequest {
            body: body.map(Body::of),
            ..ApiRequest::new(method, path)
        };
        let response = self
            .connection
            .client()?
            .with_dry_run(self.dry_run)
            .execute(&request)?;
        Output::default().copy(response.reader())
    }
}
