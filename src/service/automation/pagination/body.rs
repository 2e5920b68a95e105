//! Joins encoded rows into the body of a page.

/// The text around and between the rows of a list.
#[derive(Clone, Debug, Default)]
pub struct Envelope {
    pub content_type: &'static str,
    pub open: String,
    pub separator: &'static str,
    pub close: String,
    /// The whole body of a list without rows.
    pub empty: String,
}

pub struct PageBody<'e> {
    envelope: &'e Envelope,
    text: String,
    rows: usize,
}

impl<'e> PageBody<'e> {
    pub fn new(envelope: &'e Envelope) -> Self {
        Self {
            envelope,
            text: envelope.open.clone(),
            rows: 0,
        }
    }

    pub fn rows(&self) -> usize {
        self.rows
    }

    pub fn push(&mut self, row: &str) {
        if self.rows > 0 {
            self.text.push_str(self.envelope.separator);
        }
        self.text.push_str(row);
        self.rows += 1;
    }

    pub fn finish(self) -> String {
        match self.rows {
            0 => self.envelope.empty.clone(),
            _ => self.text + self.envelope.close.as_str(),
        }
    }
}
