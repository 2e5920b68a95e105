//! The actor that holds one collection.
//!
//! It is never restarted: if it fails, the node stops and replays its log at the next start.

use std::marker::PhantomData;

use actix::{Actor, Context as ActorContext, Handler, Message, MessageResult};
use hearth_state::audit::Audit;
use hearth_state::changes::Changes;
use hearth_state::{Collection, Executed, Step, collections};

use super::pending_batch::{Next, PendingBatch};

#[derive(Debug)]
pub(crate) struct CollectionActor<C>(pub C);

impl<C: Collection + Unpin> Actor for CollectionActor<C> {
    type Context = ActorContext<Self>;
}

/// Performs a step of a batch, and the steps after it while they are for the same collection.
/// Returns the batch and what it needs next.
#[derive(Debug)]
pub(crate) struct Perform(pub Box<PendingBatch>, pub Step);

impl Message for Perform {
    type Result = (Box<PendingBatch>, Next);
}

macro_rules! perform_handlers {
    ($($module:ident: $Collection:ident = $number:literal,)*) => {
        $(impl Handler<Perform> for CollectionActor<hearth_state::$module::$Collection> {
            type Result = MessageResult<Perform>;

            fn handle(&mut self, Perform(mut batch, step): Perform, _: &mut Self::Context) -> Self::Result {
                let mut next = Next::Perform(step);
                while let Next::Perform(Step::$Collection(task)) = next {
                    next = batch.perform(&mut self.0, task);
                }
                MessageResult((batch, next))
            }
        })*
    };
}

collections!(perform_handlers);

/// Makes the appends of these entries to the audit log or to the feed, and returns the entries.
#[derive(Debug)]
pub(crate) struct Append(pub Vec<Executed>);

impl Message for Append {
    type Result = Vec<Executed>;
}

impl Handler<Append> for CollectionActor<Audit> {
    type Result = MessageResult<Append>;

    fn handle(&mut self, Append(mut entries): Append, _: &mut Self::Context) -> Self::Result {
        for entry in &mut entries {
            entry.append_to_audit(&mut self.0);
        }
        MessageResult(entries)
    }
}

impl Handler<Append> for CollectionActor<Changes> {
    type Result = MessageResult<Append>;

    fn handle(&mut self, Append(mut entries): Append, _: &mut Self::Context) -> Self::Result {
        for entry in &mut entries {
            entry.append_to_feed(&mut self.0);
        }
        MessageResult(entries)
    }
}

/// Requests a clone of the collection.
#[derive(Debug)]
pub(crate) struct Copy<C>(pub PhantomData<C>);

impl<C: Collection> Message for Copy<C> {
    type Result = C;
}

impl<C: Collection + Unpin> Handler<Copy<C>> for CollectionActor<C> {
    type Result = MessageResult<Copy<C>>;

    fn handle(&mut self, _: Copy<C>, _: &mut Self::Context) -> Self::Result {
        MessageResult(self.0.clone())
    }
}

/// Replaces the collection with one from a snapshot, or from an atomic change.
#[derive(Debug)]
pub(crate) struct Replace<C>(pub C);

impl<C: Collection> Message for Replace<C> {
    type Result = ();
}

impl<C: Collection + Unpin> Handler<Replace<C>> for CollectionActor<C> {
    type Result = ();

    fn handle(&mut self, Replace(collection): Replace<C>, _: &mut Self::Context) {
        self.0 = collection;
    }
}
