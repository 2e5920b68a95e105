//! Reads XEP-0227 exports, as written by Prosody and ejabberd. The format has no groups, rooms or
//! settings, so Hearth's own exports add them as an extension.
//!
//! An export may be split into files that include each other or share a directory. Prosody repeats
//! the same data many times, and both parties have their own copy of a message.

mod accounts;
mod extensions;
mod nodes;
mod offline;
mod second_pass;

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::Read;
use std::path::{Component, Path, PathBuf};

pub(crate) use accounts::Accounts;
use chrono::DateTime;
use hearth_base::clock::Timestamp;
use hearth_service::export::SERVER_NS;
use hearth_xml::{Element, XmlChunk, XmlChunkReader, ns};

use super::ReaderWrapper;
use super::input::Input;
use super::problem::{DumpError, Result};

const PIE: &str = "urn:xmpp:pie:0";
const INCLUDE: &str = "http://www.w3.org/2001/XInclude";

/// The maximum number of files in one export.
const MAX_FILES: usize = 1_000_000;

/// The XML files in an export directory.
pub(crate) fn files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "xml") {
            files.push(path);
        }
        if files.len() > MAX_FILES {
            return Err(DumpError::new(format!(
                "{} has too many files",
                folder.display()
            )));
        }
    }
    files.sort();
    Ok(files)
}

/// Whether an element may not fit in memory, so that its children must be streamed.
fn is_large(element: &Element, _: usize) -> bool {
    match element.name() {
        "server-data" | "host" | "user" | "archive" | "offline-messages" => {
            element.namespace().starts_with(PIE)
        }
        "pubsub" | "items" => element.namespace() == ns::PUBSUB,
        "server" => element.namespace() == SERVER_NS,
        _ => false,
    }
}

/// Receives the hosts, users and data elements of an export.
trait ExportVisitor {
    fn host(&mut self, name: &str) -> Result<()>;
    fn user(&mut self, user: &Element) -> Result<()>;
    /// `parent` is the start tag of the enclosing element.
    fn part(&mut self, owner: &str, parent: &Element, part: Element) -> Result<()>;
}

fn read(path: &Path, wrap: ReaderWrapper, visitor: &mut impl ExportVisitor) -> Result<()> {
    let mut pending = match path.is_dir() {
        true => files(path)?,
        false => vec![path.to_owned()],
    };
    pending.reverse();

    let mut visited = HashSet::new();
    while let Some(file) = pending.pop() {
        if !visited.insert(file.clone()) {
            continue;
        }

        let named =
            |error: &dyn std::fmt::Display| DumpError::new(format!("{}: {error}", file.display()));
        let opened = File::open(&file).map_err(|error| named(&error))?;
        let input = Input::new(wrap(opened)).map_err(|error| named(&error))?;
        let included = read_file(input, visitor).map_err(|error| match error {
            DumpError::File(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => {
                named(&DumpError::truncated("before its last line"))
            }
            DumpError::File(error) => named(&format!("is not a valid XEP-0227 file: {error}")),
            other => other,
        })?;

        for name in included {
            let is_below = Path::new(&name)
                .components()
                .all(|part| matches!(part, Component::Normal(_)));
            if !is_below {
                return Err(named(&format!(
                    "includes {name}, which is in another folder"
                )));
            }
            pending.push(file.with_file_name(name));
        }
        if visited.len() + pending.len() > MAX_FILES {
            return Err(named(&"includes too many files"));
        }
    }
    Ok(())
}

/// Reads a file, and returns the names of the files that it includes.
fn read_file(input: impl Read, visitor: &mut impl ExportVisitor) -> Result<Vec<String>> {
    let mut chunks = XmlChunkReader::new(input, is_large);
    let mut ancestors = Vec::<Element>::new();
    let mut owner = String::new();
    let mut included = Vec::new();
    while let Some(chunk) = chunks.read()? {
        match chunk {
            XmlChunk::Begin(element) => {
                if element.name() == "host" {
                    visitor.host(element.attr("jid").unwrap_or_default())?;
                } else if element.name() == "user" {
                    owner = element.attr("name").unwrap_or_default().to_owned();
                    visitor.user(&element)?;
                }
                ancestors.push(element);
            }
            XmlChunk::End => drop(ancestors.pop()),
            XmlChunk::Element(element) if element.is("include", INCLUDE) => {
                included.extend(element.attr("href").map(str::to_owned));
            }
            XmlChunk::Element(element) => {
                if let Some(parent) = ancestors.last() {
                    visitor.part(&owner, parent, element)?;
                }
            }
        }
    }
    Ok(included)
}

/// The message in an archive entry, and when it was sent.
fn archived(element: &Element) -> Option<(&Element, Timestamp)> {
    let forwarded = element.child("forwarded", ns::FORWARD)?;
    let message = forwarded.child("message", ns::CLIENT)?;
    Some((message, delay_stamp(forwarded)?))
}

/// The time in the `<delay>` child of a message or of its `<forwarded>` wrapper.
fn delay_stamp(element: &Element) -> Option<Timestamp> {
    parse_time(element.child("delay", ns::DELAY)?.attr("stamp")?)
}

fn parse_time(stamp: &str) -> Option<Timestamp> {
    let at = DateTime::parse_from_rfc3339(stamp).ok()?;
    Some(Timestamp(at.timestamp_millis()))
}
