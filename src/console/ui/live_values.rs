//! Elements whose content receives live updates.

use maud::{Markup, html};

use crate::context::call::Call;

impl Call {
    /// A `<span>` that receives live updates.
    pub(crate) fn value(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { span id=(id) { (content) } }
    }

    /// A table cell that receives live updates.
    pub(crate) fn cell(&self, id: &str, class: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { td id=(id) class=[Some(class).filter(|class| !class.is_empty())] { (content) } }
    }

    /// A `<div>` that receives live updates.
    pub(crate) fn block(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = self.track(id, value);
        html! { div id=(id) { (content) } }
    }

    fn track(&self, id: &str, value: impl maud::Render) -> Markup {
        let content = value.render();
        let kept = (id.to_owned(), content.0.clone());
        self.live.borrow_mut().values.push(kept);
        content
    }

    /// Registers a row id, so that live updates can report added and removed rows.
    pub(crate) fn row(&self, id: impl Into<String>) -> String {
        let id = id.into();
        self.live.borrow_mut().rows.push(id.clone());
        id
    }
}
