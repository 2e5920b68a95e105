//! Generates the Rust code for the protobuf messages in `proto/generated`.
//!
//! The code is checked in, so that building the server does not require building the generator,
//! which would take a tenth of the build time.

use std::fs;
use std::path::Path;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

const SOURCES: [&str; 4] = ["cluster.proto", "files.proto", "raft.proto", "relay.proto"];

const GENERATED: [(&str, &str); 4] = [
    (
        "hearth.cluster.v1.rs",
        include_str!(concat!(env!("OUT_DIR"), "/hearth.cluster.v1.rs")),
    ),
    (
        "hearth.files.v1.rs",
        include_str!(concat!(env!("OUT_DIR"), "/hearth.files.v1.rs")),
    ),
    (
        "hearth.raft.v1.rs",
        include_str!(concat!(env!("OUT_DIR"), "/hearth.raft.v1.rs")),
    ),
    (
        "hearth.relay.v1.rs",
        include_str!(concat!(env!("OUT_DIR"), "/hearth.relay.v1.rs")),
    ),
];

fn main() -> std::io::Result<()> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR"));
    let generated = folder.join("generated");
    for (name, code) in GENERATED {
        fs::write(generated.join(name), code)?;
    }
    // In the format of `sha256sum`. A test compares it with the protocol files.
    let mut sums = String::new();
    for name in SOURCES {
        let digest = HEXLOWER.encode(&Sha256::digest(fs::read(folder.join(name))?));
        sums += &format!("{digest}  ../{name}\n");
    }
    fs::write(generated.join("SHA256SUMS"), sums)
}
