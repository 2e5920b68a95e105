//! The Groups section.
//!
//! ```text
//! list, group        the group list, and one group
//! members            a group's members, and moving many of them
//! membership         adds or removes one member, with an Undo
//! deletion           deletes a group, after a dry run
//! shared_groups      a group's shared roster settings
//! rooms              a group's rooms
//! by_name            shows and chooses groups by name on other pages
//! rules, rule_form   the communication rules, and the form for one
//! ```

pub(crate) mod by_name;
mod deletion;
pub(crate) mod group;
pub(crate) mod list;
mod members;
pub(crate) mod membership;
mod rooms;
mod rule_form;
pub(crate) mod rules;
mod shared_groups;
