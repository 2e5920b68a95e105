//! Reads the configuration file, and reports an error in one line.

use std::ops::Range;
use std::path::{Path, PathBuf};

use super::Config;

/// Why the configuration could not be loaded. The message is a single line.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("{}: {source}", file.display())]
    Unreadable {
        file: PathBuf,
        source: std::io::Error,
    },
    /// The file is not valid TOML, a key is unknown, or a value has the wrong type.
    #[error("{}:{line}: {key}{reason}", file.display())]
    Malformed {
        file: PathBuf,
        /// Counted from 1.
        line: usize,
        /// The key with its section and a colon, or empty if the line has no key.
        key: String,
        reason: String,
    },
    /// A value is out of range.
    #[error("{}{key}: {reason}", location_prefix(file.as_deref(), *line))]
    InvalidValue {
        /// Absent if the value does not come from a file.
        file: Option<PathBuf>,
        /// Counted from 1; absent if the file does not have the key.
        line: Option<usize>,
        /// The key with its section.
        key: &'static str,
        reason: String,
    },
}

impl Config {
    /// Reads and checks a file.
    ///
    /// # Errors
    /// The file cannot be read or is not valid TOML, or it has an unknown key or an invalid value.
    pub fn load(file: &Path) -> Result<Self, ConfigError> {
        let text = std::fs::read_to_string(file).map_err(|source| ConfigError::Unreadable {
            file: file.to_owned(),
            source,
        })?;
        Self::read(&text, file)
    }

    /// Like [`Self::load`], for text that was read from `file`.
    pub(super) fn read(text: &str, file: &Path) -> Result<Self, ConfigError> {
        let config: Self = toml::from_str(text).map_err(|error| malformed(&error, text, file))?;
        config
            .check()
            .map_err(|(key, reason)| ConfigError::InvalidValue {
                file: Some(file.to_owned()),
                line: line_of_key(text, key),
                key,
                reason,
            })?;
        Ok(config)
    }

    /// Checks the configuration after the command line has changed it.
    ///
    /// # Errors
    /// A value is out of range. The message names the key and the range.
    pub fn validate(&self) -> Result<(), ConfigError> {
        let checked = self.check().and_then(|()| self.check_complete());
        checked.map_err(|(key, reason)| ConfigError::InvalidValue {
            file: None,
            line: None,
            key,
            reason,
        })
    }
}

fn malformed(error: &toml::de::Error, text: &str, file: &Path) -> ConfigError {
    let start = error
        .span()
        .map_or(0, |Range { start, .. }| start.min(text.len()));
    let line = text.as_bytes()[..start]
        .iter()
        .filter(|&&byte| byte == b'\n')
        .count();
    let key = key_of_line(text, line)
        .or_else(|| section_of_line(text, line))
        .map_or_else(String::new, |key| key + ": ");
    let is_secret = key.starts_with("telemetry.otlp_headers")
        || (key.starts_with("notifications.webhook_") && !key.contains("_format"));
    let reason = match unquoted_string(text, line).filter(|_| !is_secret) {
        Some(value) => format!("text needs quotes: \"{value}\""),
        None => {
            let words: Vec<_> = error.message().split_whitespace().collect();
            words.join(" ")
        }
    };
    ConfigError::Malformed {
        file: file.to_owned(),
        line: line + 1,
        key,
        reason,
    }
}

/// The value on this line, if it is an unquoted string. TOML's own error would describe it as a
/// misspelt `true`, a date or a missing value.
fn unquoted_string(text: &str, line: usize) -> Option<&str> {
    let (_, value) = text.lines().nth(line)?.split_once('=')?;
    let value = value.split('#').next()?.trim();
    let is_text = value.starts_with(|first: char| first.is_alphabetic() || first == '/');
    (is_text && !["true", "false", "inf", "nan"].contains(&value) && !value.contains('"'))
        .then_some(value)
}

/// The lines that set a key: line number from 0, and key with its section. It does not understand
/// multi-line strings, which is good enough for messages.
fn keys(text: &str) -> impl Iterator<Item = (usize, String)> + '_ {
    let mut table = "";
    text.lines().enumerate().filter_map(move |(number, line)| {
        let line = line.trim();
        if let Some(header) = line.strip_prefix('[') {
            table = header.split(']').next().unwrap_or_default().trim();
            return None;
        }
        let (key, _) = line.split_once('=').filter(|_| !line.starts_with('#'))?;
        let dot = if table.is_empty() { "" } else { "." };
        Some((number, format!("{table}{dot}{}", key.trim())))
    })
}

fn key_of_line(text: &str, line: usize) -> Option<String> {
    keys(text)
        .find(|(number, _)| *number == line)
        .map(|(_, key)| key)
}

fn section_of_line(text: &str, line: usize) -> Option<String> {
    let (section, _) = text
        .lines()
        .nth(line)?
        .trim()
        .strip_prefix('[')?
        .split_once(']')?;
    Some(format!("[{section}]"))
}

fn line_of_key(text: &str, wanted: &str) -> Option<usize> {
    keys(text)
        .find(|(_, key)| key == wanted)
        .map(|(number, _)| number + 1)
}

fn location_prefix(file: Option<&Path>, line: Option<usize>) -> String {
    match (file, line) {
        (Some(file), Some(line)) => format!("{}:{line}: ", file.display()),
        (Some(file), None) => format!("{}: ", file.display()),
        (None, _) => String::new(),
    }
}
