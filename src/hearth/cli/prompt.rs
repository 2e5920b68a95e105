//! Terminal prompts, and reading secrets from files.
//!
//! Secrets are never passed as arguments, because other users of the machine can read those.

use std::fs::File;
use std::io::{self, BufRead, IsTerminal, Read, Write};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::termios::{LocalModes, OptionalActions, Termios, tcgetattr, tcsetattr};

use super::{Failure, Status, refusal};

/// The maximum size of an input file, in bytes.
const MAX_FILE_SIZE: u64 = 256 << 20;
/// The maximum length of an input line, in bytes.
const MAX_LINE_LENGTH: u64 = 64 << 10;

/// Whether the command runs on an interactive terminal.
pub(crate) fn is_interactive() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

/// Prompts and returns the reply without its line ending.
pub(crate) fn ask(question: &str) -> Result<String, Failure> {
    eprint!("{question} ");
    io::stderr().flush()?;
    line(io::stdin().lock())
}

/// Asks a question that has "no" as its default.
///
/// # Errors
/// The user declines.
pub(crate) fn confirm(question: &str) -> Result<(), Failure> {
    match ask(&format!("{question}? [y/N]"))?
        .trim()
        .to_lowercase()
        .as_str()
    {
        "y" | "yes" => Ok(()),
        _ => Err("cancelled; nothing was changed".into()),
    }
}

/// Whether the user accepts a change that locks them or all administrators out. One answer holds for the whole command.
#[derive(Clone)]
pub(crate) struct LockoutConsent {
    is_given: Arc<AtomicBool>,
    may_ask: bool,
}

impl LockoutConsent {
    /// `is_given` stands for `--confirm-lockout`. A dry run asks nothing.
    pub(crate) fn new(is_given: bool, is_dry_run: bool) -> Self {
        Self {
            is_given: Arc::new(AtomicBool::new(is_given)),
            may_ask: is_interactive() && !is_dry_run,
        }
    }

    /// Decides whether to make a change that a node has refused as a lockout.
    ///
    /// # Errors
    /// The user declines, or cannot be asked.
    pub(crate) fn obtain(&self, refused: &Failure) -> Result<(), Failure> {
        if self.is_given.load(Ordering::Relaxed) {
            return Ok(());
        }

        // The node's message has its own advice, which is for callers of the API.
        let text = refused.to_string();
        let message = text
            .split_once(": ")
            .map_or(text.as_str(), |(_, message)| message);
        let reason = message.split("; ").next().unwrap_or(message);
        if !self.may_ask {
            let text = format!("{reason}; if that is intended, add --confirm-lockout");
            return Err(refusal(Status::Conflict, text));
        }

        confirm(&format!("hearth: {reason}. Make it anyway"))?;
        self.is_given.store(true, Ordering::Relaxed);
        Ok(())
    }
}

/// Prompts for a secret without echoing it. `option` is the one that reads it from a file instead.
///
/// # Errors
/// The command does not run on a terminal.
pub(crate) fn password(question: &str, option: &str) -> Result<String, Failure> {
    if !is_interactive() {
        let advice = format!("use {option}, with - for standard input");
        return Err(format!("cannot prompt for a secret without a terminal: {advice}").into());
    }
    let _silent = NoEchoGuard::begin()?;
    let typed = ask(question);
    eprintln!();
    typed
}

/// Prompts for a new password twice.
///
/// # Errors
/// As [`password`], or the two differ.
pub(crate) fn new_password() -> Result<String, Failure> {
    let first = password("New password:", "--password-file")?;
    if first != password("Again:", "--password-file")? {
        return Err("the passwords do not match".into());
    }
    Ok(first)
}

/// The first line of a file, without the byte-order mark that some editors write; `-` is standard
/// input.
pub(crate) fn password_from_file(file: &Path) -> Result<String, Failure> {
    let read = match file == Path::new("-") {
        true => line(io::stdin().lock()),
        false => open(file).and_then(|file| line(io::BufReader::new(file))),
    }?;
    let password = read.strip_prefix('\u{FEFF}').unwrap_or(&read);
    if password.is_empty() {
        return Err(format!("the first line of {} is empty", file.display()).into());
    }
    Ok(password.to_owned())
}

/// Reads a whole file; `-` is standard input.
pub(crate) fn read(file: &Path) -> Result<Vec<u8>, Failure> {
    let mut bytes = Vec::new();
    let read = match file == Path::new("-") {
        true => io::stdin()
            .lock()
            .take(MAX_FILE_SIZE + 1)
            .read_to_end(&mut bytes),
        false => open(file)?.take(MAX_FILE_SIZE + 1).read_to_end(&mut bytes),
    }?;
    if read as u64 > MAX_FILE_SIZE {
        return Err(format!("{} is larger than {MAX_FILE_SIZE} bytes", file.display()).into());
    }
    Ok(bytes)
}

fn open(file: &Path) -> Result<File, Failure> {
    File::open(file).map_err(|error| format!("{}: {error}", file.display()).into())
}

fn line(from: impl BufRead) -> Result<String, Failure> {
    let mut line = String::new();
    from.take(MAX_LINE_LENGTH).read_line(&mut line)?;
    Ok(line.trim_end_matches(['\r', '\n']).to_owned())
}

/// Disables terminal echo until dropped.
struct NoEchoGuard(Termios);

impl NoEchoGuard {
    fn begin() -> io::Result<Self> {
        let before = tcgetattr(io::stdin())?;
        let mut silent = before.clone();
        silent.local_modes.remove(LocalModes::ECHO);
        tcsetattr(io::stdin(), OptionalActions::Flush, &silent)?;
        Ok(Self(before))
    }
}

impl Drop for NoEchoGuard {
    fn drop(&mut self) {
        let _ = tcsetattr(io::stdin(), OptionalActions::Now, &self.0); // fails only if the terminal is gone
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn a_password_is_the_first_line_of_its_file() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("password");
        std::fs::write(&file, " with spaces \r\nmore\n").unwrap();
        assert_eq!(password_from_file(&file).unwrap(), " with spaces ");
        std::fs::write(&file, "\u{FEFF}é\r\n").unwrap();
        assert_eq!(password_from_file(&file).unwrap(), "é");
        std::fs::write(&file, "\n").unwrap();
        assert!(password_from_file(&file).is_err());
    }
}
