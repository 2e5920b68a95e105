//! The top-level command type, with one variant for each collection.
//!
//! Everything here is generated from the list of collections, so a new collection is known
//! everywhere at once.

use serde::{Deserialize, Serialize};

use crate::{Effect, Refusal, Task};

macro_rules! commands {
    ($($module:ident: $Collection:ident = $number:literal,)*) => {
        /// Identifies a collection.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CollectionId {
            $($Collection = $number,)*
        }

        impl CollectionId {
            pub const ALL: &[Self] = &[$(Self::$Collection,)*];

            /// The parts of a feature that covers several collections, in their own order. `part` is an exhaustive
            /// `match`, so that a new collection does not compile until the feature has decided about it.
            pub fn parts<Part: Ord>(part: fn(Self) -> Option<Part>) -> std::collections::BTreeSet<Part> {
                Self::ALL.iter().copied().filter_map(part).collect()
            }
        }

        /// A command for one of the collections.
        #[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
        pub enum Command {
            $(
                #[doc = concat!("See `state::", stringify!($module), "::Command`.")]
                $Collection(crate::$module::Command),
            )*
        }

        /// A step of a transaction: a task for one of the collections.
        #[derive(Debug)]
        pub enum Step {
            $($Collection(Task<crate::$module::Command>),)*
        }

        impl Step {
            /// Executes the command, unless a check has refused it.
            pub fn execute(command: Command, allowed: Result<(), Refusal>) -> Self {
                match command {
                    $(Command::$Collection(command) => Self::$Collection(match allowed {
                        Ok(()) => Task::Execute(command),
                        Err(refusal) => Task::Refuse(command, refusal),
                    }),)*
                }
            }

            pub fn follow(collection: CollectionId, effect: Effect) -> Self {
                match collection {
                    $(CollectionId::$Collection => Self::$Collection(Task::Follow(effect)),)*
                }
            }

            /// The collection that performs the step.
            pub fn collection(&self) -> CollectionId {
                match self {
                    $(Self::$Collection(_) => CollectionId::$Collection,)*
                }
            }
        }
    };
}

collections!(commands);
