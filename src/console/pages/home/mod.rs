//! The pages that span all sections.
//!
//! ```text
//! overview                    the home page
//! first_steps, installation   its checklist, and its facts about the server
//! search, page_search         global search, and how it finds pages and settings
//! about                       the version and the configuration of this node
//! ```

pub(crate) mod about;
mod first_steps;
mod installation;
pub(crate) mod overview;
mod page_search;
pub(crate) mod search;
