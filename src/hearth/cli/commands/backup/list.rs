//! `hearth backup list`: what an archive has, according to the names of its files.

use std::fmt::Write;
use std::path::PathBuf;

use clap::Args;
use hearth_backup::encryption::Keys;
use hearth_backup::{Archive, Catalog, ListedBase, Period, Target};
use serde_json::{Value, json};

use crate::cli::output::Output;
use crate::cli::{Failure, print_stdout};

/// List the base backups of an archive, and the periods that can be restored.
///
/// It reads only the names of the files, so it is quick and needs no key. `hearth backup verify` also
/// finds damage inside them.
#[derive(Args, Debug)]
pub(super) struct List {
    /// The target of `hearth backup follow`: a directory or s3://bucket/prefix.
    #[arg(value_name = "TARGET")]
    target: PathBuf,
    #[command(flatten)]
    output: Output,
}

impl List {
    pub(super) fn run(&self) -> Result<(), Failure> {
        let catalog = Archive::open(Target::open(&self.target)?, Keys::default())?.catalog;

        match self.output.is_human_readable() {
            true => print_stdout(&describe(&catalog)?),
            false if self.output.is_quiet() => Ok(()),
            false => self.output.record(to_json(&catalog).as_bytes()),
        }
    }
}

fn describe(catalog: &Catalog) -> Result<String, Failure> {
    let mut text = String::new();
    let bases = catalog.bases();

    for period in catalog.periods() {
        writeln!(text, "period  {period}")?;

        let indexes = period.first_index..=period.last_index;
        for base in bases
            .iter()
            .filter(|base| base.history == period.history && indexes.contains(&base.index))
        {
            let encrypted = if base.is_encrypted { ", encrypted" } else { "" };
            let incomplete = if base.is_complete { "" } else { ", incomplete" };
            let time = base.time.to_stamp();
            writeln!(
                text,
                "  base  {time} (log index {}{encrypted}{incomplete})",
                base.index
            )?;
        }
    }

    if bases.is_empty() {
        text += "the archive has no base backup, so nothing can be restored yet\n";
    }
    Ok(text)
}

fn to_json(catalog: &Catalog) -> String {
    let base = |base: &ListedBase| {
        json!({
            "cluster": base.history.cluster,
            "history": base.history.number,
            "time": base.time.to_stamp(),
            "index": base.index,
            "complete": base.is_complete,
            "encrypted": base.is_encrypted,
            "file": base.file,
        })
    };

    let document = json!({
        "periods": Vec::from_iter(catalog.periods().iter().map(period_json)),
        "bases": Vec::from_iter(catalog.bases().iter().map(base)),
    });
    document.to_string()
}

pub(super) fn period_json(period: &Period) -> Value {
    json!({
        "cluster": period.history.cluster,
        "history": period.history.number,
        "from": period.from.to_stamp(),
        "to": period.to.to_stamp(),
        "firstIndex": period.first_index,
        "lastIndex": period.last_index,
        "bases": period.bases,
    })
}
