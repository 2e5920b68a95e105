//! `hearth whoami`: the name and the permissions of the credentials in use.

use clap::Args;
use hearth_rest::handlers::permissions::WHOAMI;

use crate::cli::connect_options::ConnectOptions;
use crate::cli::failure::is_not_found;
use crate::cli::output::Output;
use crate::cli::{Failure, request};

#[derive(Args, Debug)]
pub(crate) struct Whoami {
    #[command(flatten)]
    connection: ConnectOptions,
    #[command(flatten)]
    output: Output,
}

impl Whoami {
    pub(crate) fn run(self) -> Result<(), Failure> {
        self.output.check_fields(&[])?;
        match self.connection.client()?.execute(&request::to(&WHOAMI)) {
            Err(failure) if is_not_found(&failure) => Err(
                "this needs a node of release 0.5 or later; for an API key, use `hearth key self`"
                    .into(),
            ),
            response => self.output.record_or_field(response?.reader(), "name"),
        }
    }
}
