//! The HTTPS server for file upload and download (XEP-0363).
//!
//! A client requests an upload slot over XMPP and then transfers the file here. Anyone who knows a
//! file's URL can read it. Browsers may display images, audio and video, but never execute content.
//!
//! | Module | Purpose |
//! | --- | --- |
//! | `server` | Binds the port, starts and stops the server, and routes by method |
//! | `get` | Downloads, with range and conditional requests |
//! | `put` | Uploads, checked against their slot |
//! | `headers` | Range, caching, CORS and security headers |
//! | `request` | The parts of a file's URL, and error responses |

mod get;
mod headers;
mod put;
mod request;
mod server;

pub use server::{FileListener, FileServer, FileServerError};
