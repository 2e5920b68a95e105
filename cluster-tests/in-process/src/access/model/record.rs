//! Which messages and attachments must still exist.

use super::{Id, Model};
use crate::access::observer::Fact;
use crate::access::operation::Operation;

/// After how many days a shorter retention applies without a confirmation.
const DELAY_DAYS: u32 = 7;

#[derive(Default)]
pub(super) struct Record {
    is_on: bool,
    max_age: Option<u32>,
    /// The retention that applies instead of a shorter one, and until which day.
    held: Option<(u32, u32)>,
    contracts: Vec<Contract>,
}

struct Contract {
    name: String,
    day: u32,
    /// The sender and the recipient, or the room.
    parties: Vec<Id>,
    is_recorded: bool,
    needs_message: bool,
    needs_attachment: bool,
}

impl Record {
    pub(super) fn required(&self) -> impl Iterator<Item = Fact> {
        self.contracts.iter().flat_map(|one| {
            let message = one
                .needs_message
                .then(|| Fact::HasMessage(one.name.clone()));
            let attachment = one
                .needs_attachment
                .then(|| Fact::HasAttachment(one.name.clone()));
            message.into_iter().chain(attachment)
        })
    }

    fn requested_days(&self) -> u32 {
        self.max_age.unwrap_or(u32::MAX)
    }

    fn days(&self) -> u32 {
        self.requested_days()
            .max(self.held.map_or(0, |(days, _)| days))
    }

    fn set_max_age(&mut self, max_age: Option<u32>, today: u32) {
        let (in_force, requested) = (self.days(), self.requested_days());
        self.max_age = max_age;

        if self.requested_days() >= in_force {
            self.held = None;
        } else if self.requested_days() < requested {
            self.held = Some((in_force, today + DELAY_DAYS));
        }
    }

    fn expire(&mut self, today: u32) {
        self.held.take_if(|(_, until)| *until <= today);

        let days = self.days();
        self.contracts.retain(|one| today - one.day < days);
    }
}

impl Model {
    pub(super) fn change_record(&mut self, operation: &Operation) -> Option<()> {
        match *operation {
            Operation::Record(is_on) => self.record.is_on = is_on,
            Operation::SetRetention(days) => self.record.set_max_age(days.parse().ok(), self.today),
            Operation::DeleteRetention => self.record.set_max_age(None, self.today),
            Operation::ConfirmRetention => self.record.held = None,
            Operation::WaitDays(days) => self.today += days,

            Operation::SendContract(from, to, number) => self.record.contracts.push(Contract {
                name: format!("contract-{number}"),
                day: self.today,
                parties: vec![self.find(from)?, self.find(to)?],
                is_recorded: self.record.is_on,
                needs_message: true,
                needs_attachment: true,
            }),
            Operation::Announce(number) => self.record.contracts.push(Contract {
                name: format!("contract-{number}"),
                day: self.today,
                parties: vec![self.find("lobby")?],
                is_recorded: self.record.is_on,
                needs_message: true,
                needs_attachment: false,
            }),
            Operation::DeleteUser(name) | Operation::DeleteRoom(name) => {
                let party = self.find(name)?;
                for one in &mut self.record.contracts {
                    one.needs_message &= one.is_recorded || !one.parties.contains(&party);
                }
            }
            Operation::Erase(name) => {
                let user = self.find(name)?;
                let contracts = &mut self.record.contracts;
                contracts.retain(|one| !one.parties.contains(&user));
            }
            _ => {}
        }

        self.record.expire(self.today);
        Some(())
    }
}
