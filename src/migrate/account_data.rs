//! Emits account data in import order: PubSub nodes with their items by time, then documents. In
//! this order a vCard photo does not replace an avatar that the user has published.

use hearth_service::import::line::{Item, Line, Node};

use super::problem::Result;
use super::spool::Spool;

/// The maximum number of items in one line, and their maximum size in bytes.
const LINE_ITEMS_MAX: usize = 100;
const LINE_BYTES_MAX: usize = 256 << 10;

/// Potentially large documents, spooled in their original order.
pub(crate) type Documents = Spool<(), Line>;

/// Passes the documents to `sink`.
pub(crate) fn emit(documents: Documents, sink: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
    documents.sorted()?.try_for_each(|document| sink(document?))
}

pub(crate) struct AccountData {
    /// The nodes, without their items.
    nodes: Vec<Node>,
    /// Sorted by node number, then by time.
    items: Spool<(u64, i64), (u64, Item)>,
    documents: Documents,
}

impl AccountData {
    pub(crate) fn new(nodes: Vec<Node>) -> Self {
        Self {
            nodes,
            items: Spool::new(),
            documents: Spool::new(),
        }
    }

    /// Adds an item to the node with this number.
    pub(crate) fn item(&mut self, node: u64, item: &Item) -> Result<()> {
        let at = item.at.map_or(0, |at| at.0);
        // The spool serializes an owned value.
        Ok(self.items.push((node, at), &(node, item.clone()))?)
    }

    pub(crate) fn document(&mut self, document: &Line) -> Result<()> {
        Ok(self.documents.push((), document)?)
    }

    /// Passes all nodes and documents to `sink`.
    pub(crate) fn emit(self, sink: &mut dyn FnMut(Line) -> Result<()>) -> Result<()> {
        let mut items = self.items.sorted()?.peekable();
        for (number, node) in (0..).zip(self.nodes) {
            let mut line = node.clone();
            let mut size = 0;
            // An error counts as this node's item, so that it is returned at once.
            let is_own = |next: &std::io::Result<(u64, Item)>| match next {
                Ok((of, _)) => *of == number,
                Err(_) => true,
            };

            while let Some(next) = items.next_if(is_own) {
                let (_, item) = next?;
                size += item.payload.len();
                if line.items.len() >= LINE_ITEMS_MAX
                    || (size > LINE_BYTES_MAX && !line.items.is_empty())
                {
                    let full = std::mem::replace(&mut line, node.clone());
                    sink(Line::Node(Box::new(full)))?;
                    size = item.payload.len();
                }
                line.items.push(item);
            }
            sink(Line::Node(Box::new(line)))?;
        }

        emit(self.documents, sink)
    }
}
