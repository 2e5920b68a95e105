//! The content of a report, and its form as a `.tar.gz` file.

use std::io::{self, Write};

use flate2::Compression;
use flate2::write::GzEncoder;
use hearth_base::clock::Timestamp;
use hearth_base::secrets::redaction::Redactor;
use hearth_base::single_line::one_line;
use hearth_base::version;
use tar::{Builder, EntryType, Header};

/// The directory that the archive unpacks to.
const ROOT: &str = "hearth-report";

const PRIVACY: &str = "\
Secrets are replaced by ***. The files can contain personal data, such as usernames, IP addresses,
host names and LDAP names. Read them before you publish this report.";

struct File {
    name: String,
    about: String,
    content: String,
}

#[derive(Default)]
pub(super) struct Report {
    /// Applied to every file as it is written, whichever endpoint and release it came from.
    pub(super) redactor: Redactor,
    /// The lines that describe the cluster at the top of the README.
    pub(super) summary: Vec<String>,
    files: Vec<File>,
    missing: Vec<String>,
}

impl Report {
    pub(super) fn add(&mut self, name: &str, about: &str, content: String) {
        self.files.push(File {
            name: name.to_owned(),
            about: about.to_owned(),
            content,
        });
    }

    pub(super) fn add_missing(&mut self, part: &str, reason: &str) {
        self.missing.push(one_line(format!("{part}: {reason}")));
    }

    /// The parts that could not be collected, each with its reason.
    pub(super) fn missing(&self) -> &[String] {
        &self.missing
    }

    pub(super) fn is_empty(&self) -> bool {
        self.files.is_empty()
    }

    /// Writes the archive, and returns `out`.
    pub(super) fn write<W: Write>(&self, out: W, now: Timestamp) -> io::Result<W> {
        let mut archive = Builder::new(GzEncoder::new(out, Compression::default()));
        let readme = self.readme(now);
        let files = self.files.iter();
        let files = files.map(|file| (file.name.as_str(), file.content.as_str()));
        for (name, content) in std::iter::once(("README.txt", readme.as_str())).chain(files) {
            let content = self.redactor.text(content);
            let mut header = Header::new_gnu();
            header.set_entry_type(EntryType::Regular);
            header.set_size(content.len() as u64);
            header.set_mode(0o600);
            header.set_uid(0);
            header.set_gid(0);
            header.set_mtime(now.since_epoch().as_secs());
            archive.append_data(&mut header, format!("{ROOT}/{name}"), content.as_bytes())?;
        }
        archive.into_inner()?.finish()
    }

    fn readme(&self, now: Timestamp) -> String {
        let (time, version) = (now.to_stamp(), version::display());
        let mut lines = vec![
            format!("Hearth cluster report, created at {time} by hearth {version}"),
            format!("\n{PRIVACY}\n"),
        ];
        lines.extend(self.summary.iter().cloned());
        lines.push("\nFiles:".to_owned());
        let files = self.files.iter();
        lines.extend(files.map(|file| format!("  {:<28} {}", file.name, file.about)));
        if !self.missing.is_empty() {
            lines.push("\nMissing:".to_owned());
            lines.extend(self.missing.iter().map(|missing| format!("  {missing}")));
        }
        lines.join("\n") + "\n"
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use flate2::read::GzDecoder;

    use super::*;

    #[test]
    fn every_file_is_redacted_and_listed() {
        let mut report = Report::default();
        report.add("a/b.txt", "A file", "https://a.org/token".to_owned());
        report.add_missing("node 2", "https://ann:token@b.org is down");
        let bytes = report.write(Vec::new(), Timestamp(0)).unwrap();
        let mut archive = tar::Archive::new(GzDecoder::new(bytes.as_slice()));
        let files: Vec<_> = archive
            .entries()
            .unwrap()
            .map(|entry| {
                let entry = entry.unwrap();
                let name = entry.path().unwrap().display().to_string();
                (name, io::read_to_string(entry).unwrap())
            })
            .collect();
        assert_eq!(files.len(), 2);
        assert_eq!(files[1].0, "hearth-report/a/b.txt");
        assert_eq!(files[1].1, "https://a.org/***");
        let readme = &files[0].1;
        assert!(readme.contains("a/b.txt"), "{readme}");
        assert!(readme.contains("node 2: https://***@b.org is down"));
    }
}
