//! The actor that holds one collection.
//!
//! It is never restarted: if it fails, the node stops and replays its log at the next start.

use std::marker::PhantomData;

use actix::{Actor, Context as ActorContext, Handler, Message, MessageResult};
use hearth_state::{Collection, Context, Report, Task};

#[derive(Debug)]
pub(crate) struct CollectionActor<C>(pub C);

impl<C: Collection + Unpin> Actor for CollectionActor<C> {
    type Context = ActorContext<Self>;
}

/// See [`Collection::perform`].
#[derive(Debug)]
pub(crate) struct Perform<C>(pub Context, pub Task<C>);

impl<C> Message for Perform<C> {
    type Result = Report;
}

impl<C: Collection + Unpin> Handler<Perform<C::Command>> for CollectionActor<C> {
    type Result = MessageResult<Perform<C::Command>>;

    fn handle(
        &mut self,
        Perform(cx, task): Perform<C::Command>,
        _: &mut Self::Context,
    ) -> Self::Result {
        MessageResult(self.0.perform(&cx, task))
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

/// Replaces the collection with one from a snapshot.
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
