//! Fuzz targets for every parser of untrusted input. `make fuzz` runs them at length, `make check`
//! on a few inputs.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod csv;
mod dumps;
mod entities;
mod headers;
mod ldap;
#[cfg(test)]
mod mutation;
mod names;
mod paths;
mod proposals;
mod proxy_protocol;
mod streams;
mod tls;

pub use proposals::seeds;

/// A target takes any bytes, and panics if something is wrong.
pub type Target = fn(&[u8]);

pub const TARGETS: &[(&str, Target)] = &[
    ("xml", entities::xml),
    ("json", entities::json),
    ("vcard", entities::vcard),
    ("names", names::any),
    ("paths", paths::any),
    ("headers", headers::any),
    ("proposals", proposals::any),
    ("streams", streams::any),
    ("ldap-message", ldap::message),
    ("ldap-filter", ldap::filter),
    ("ldap-dn", ldap::dn),
    ("sql", dumps::sql),
    ("hsqldb", dumps::hsqldb),
    ("csv", csv::any),
    ("proxy", proxy_protocol::any),
    ("tls", tls::any),
];

/// The names and contents of the files in `seeds/<target>`, sorted by name.
#[cfg(test)]
fn seed_files(target: &str) -> Vec<(String, Vec<u8>)> {
    let folder = format!("{}/seeds/{target}", env!("CARGO_MANIFEST_DIR"));
    let read = |file: std::io::Result<std::fs::DirEntry>| {
        let file = file.expect("a file");
        let name = file.file_name().to_string_lossy().into_owned();
        (name, std::fs::read(file.path()).expect("a file"))
    };
    let mut files: Vec<_> = std::fs::read_dir(folder)
        .expect("a folder")
        .map(read)
        .collect();
    files.sort();
    files
}

#[test]
fn every_target_passes_on_the_seed_inputs() {
    let folder = tempfile::tempdir().expect("a folder");
    seeds(folder.path());
    let golden = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../src/rest/entities/tests/golden"
    );
    let files =
        [folder.path(), golden.as_ref()].map(|folder| std::fs::read_dir(folder).expect("a folder"));
    let read = |file: std::io::Result<std::fs::DirEntry>| std::fs::read(file?.path());
    let mut inputs: Vec<Vec<u8>> = files
        .into_iter()
        .flatten()
        .map(|file| read(file).expect("a file"))
        .collect();
    for text in [
        "",
        "ann@example.org/phone",
        "10.0.0.0/8, ::1",
        "/users/ann%20b;x=1/roster/\na=1&b=%20+&c",
        "text/html,application/xml;q=0.9,*/*;q=0.8\napplication/json; charset=utf-8",
        "<vCard xmlns=\"vcard-temp\"><FN>A &amp; B</FN><N><GIVEN>a</GIVEN></N></vCard>",
        "\u{7}<stream:stream to='example.org' xmlns='jabber:client' xmlns:stream='http://etherx.jabber.org/streams'><message to='ann'><body>a</body></message>",
    ] {
        inputs.push(text.as_bytes().to_vec());
    }
    for input in &inputs {
        TARGETS.iter().for_each(|(_, target)| target(input));
    }
}
