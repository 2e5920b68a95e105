//! The actor that holds one collection.
//!
//! It is never restarted: if it fails, the node stops and replays its log at the next start.

use actix::{Actor, Context as ActorContext, Handler, Message, MessageResult};
use hearth_state::audit::Audit;
use hearth_state::changes::Changes;
use hearth_state::{Collection, State, Step, collections};

use super::pending_batch::{Next, PendingBatch};

#[derive(Debug)]
pub(crate) struct CollectionActor<C>(pub C);

impl<C: Collection + Unpin> Actor for CollectionActor<C> {
    type Context = ActorContext<Self>;
}

impl<C: Collection> CollectionActor<C> {
    /// Lets `work` change the collection, which is `field` of the batch's state.
    ///
    /// The collection is moved there, in place of the batch's copy. If both existed meanwhile, they would share every
    /// node of their maps, and each write would have to copy those that it changes.
    fn change<T>(
        &mut self,
        batch: &mut PendingBatch,
        field: fn(&mut State) -> &mut C,
        work: impl FnOnce(&mut PendingBatch) -> T,
    ) -> T {
        *field(&mut batch.state) = std::mem::take(&mut self.0);
        let result = work(batch);
        self.0 = field(&mut batch.state).clone();
        result
    }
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
                let next = self.change(&mut batch, |state| &mut state.$module, |batch| batch.perform(step));
                MessageResult((batch, next))
            }
        })*
    };
}

collections!(perform_handlers);

/// Makes the batch's outstanding appends to the audit log or to the feed, and returns the batch.
#[derive(Debug)]
pub(crate) struct Append(pub Box<PendingBatch>);

impl Message for Append {
    type Result = Box<PendingBatch>;
}

impl Handler<Append> for CollectionActor<Audit> {
    type Result = MessageResult<Append>;

    fn handle(&mut self, Append(mut batch): Append, _: &mut Self::Context) -> Self::Result {
        self.change(
            &mut batch,
            |state| &mut state.audit,
            PendingBatch::append_to_audit,
        );
        MessageResult(batch)
    }
}

impl Handler<Append> for CollectionActor<Changes> {
    type Result = MessageResult<Append>;

    fn handle(&mut self, Append(mut batch): Append, _: &mut Self::Context) -> Self::Result {
        self.change(
            &mut batch,
            |state| &mut state.changes,
            PendingBatch::append_to_feed,
        );
        MessageResult(batch)
    }
}

/// Shows that the actor handles its messages.
#[derive(Debug)]
pub(crate) struct Ping;

impl Message for Ping {
    type Result = ();
}

impl<C: Collection + Unpin> Handler<Ping> for CollectionActor<C> {
    type Result = ();

    fn handle(&mut self, _: Ping, _: &mut Self::Context) {}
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
