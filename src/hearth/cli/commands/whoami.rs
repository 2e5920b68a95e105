//! `hearth whoami`: the name and the permissions of the credentials in use.

use clap::Args;
use hearth_rest::handlers::permissions::WHOAMI;

use crate::cli::connect_options::ConnectOptions;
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
        let response = self.connection.client()?.execute(&request::to(&WHOAMI))?;
        self.output.record_or_field(response.reader(), "name")
    }
}
