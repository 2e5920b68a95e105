//! The top-level command type, with one variant for each collection.
//!
//! Everything here is generated from the list of collections, so a new collection is known
//! everywhere at once.

use serde::{Deserialize, Serialize};

use crate::{Collection, Effect, Lookup, ReadSet, Refusal, Task};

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

        impl Command {
            /// The lookups in other collections that must run before the command is executed.
            pub fn lookups(&self, cx: &crate::Context) -> Vec<Lookup> {
                match self {
                    $(Self::$Collection(command) => crate::$module::$Collection::lookups(cx, command),)*
                }
            }
        }

        /// A step of a transaction: a task for one of the collections.
        #[derive(Debug)]
        pub enum Step {
            $($Collection(Task<crate::$module::Command>),)*
        }

        impl Step {
            pub fn lookup(collection: CollectionId, lookups: Vec<Lookup>) -> Self {
                match collection {
                    $(CollectionId::$Collection => Self::$Collection(Task::Lookup(lookups)),)*
                }
            }

            pub fn execute(command: Command, reads: ReadSet) -> Self {
                match command {
                    $(Command::$Collection(command) => Self::$Collection(Task::Execute(command, reads)),)*
                }
            }

            pub fn refuse(command: Command, reads: ReadSet, refusal: Refusal) -> Self {
                match command {
                    $(Command::$Collection(command) => Self::$Collection(Task::Refuse(command, reads, refusal)),)*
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

            /// The collection that the step may change.
            pub fn changes(&self) -> Option<CollectionId> {
                match self {
                    $(Self::$Collection(task) => task.is_change().then_some(CollectionId::$Collection),)*
                }
            }
        }
    };
}

collections!(commands);
