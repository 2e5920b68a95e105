//! Tracks which account is charged for each part of a shared object: a room or a PubSub node.
//!
//! Several accounts write to such an object, and its owners change. Each part is therefore charged
//! to the account that wrote it until it is removed. Handing an object over neither frees the
//! previous owner's quota nor consumes the new owner's.

use hearth_base::jid::{BareJid, Localpart, Resource};
use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use crate::Effect;

/// Identifies a paying account, and is never reused. Charges do not name accounts, so renaming or
/// deleting one takes constant time.
type PayerId = u64;

/// Accounts are numbered from 1.
const NOBODY: PayerId = 0;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Part {
    /// The room or node itself.
    Object,
    Settings,
    Affiliation(BareJid),
    Subscription(BareJid, Option<Resource>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Charge {
    payer: PayerId,
    bytes: u64,
}

/// The sum of one account's charges.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    pub objects: u64,
    /// Affiliations and subscriptions.
    pub affiliations: u64,
    pub bytes: u64,
}

/// A snapshot record of [`Charges`].
#[derive(Serialize, Deserialize)]
pub(crate) enum Record<O> {
    LastPayer(PayerId),
    Payer(Localpart, PayerId),
    Charge(O, Part, Charge),
}

/// The charges for all objects of one kind. `O` is their address.
#[derive(Clone, Debug)]
pub(crate) struct Charges<O: Ord> {
    last_payer: PayerId,
    payers: OrdMap<Localpart, PayerId>,
    charges: OrdMap<O, OrdMap<Part, Charge>>,
    /// Derived from `charges`.
    totals: OrdMap<PayerId, Totals>,
}

impl<O: Ord> Default for Charges<O> {
    fn default() -> Self {
        Self {
            last_payer: NOBODY,
            payers: OrdMap::new(),
            charges: OrdMap::new(),
            totals: OrdMap::new(),
        }
    }
}

impl<O: Ord + Clone> Charges<O> {
    pub(crate) fn totals(&self, account: &Localpart) -> Totals {
        let payer = self.payers.get(account);
        let totals = payer.and_then(|payer| self.totals.get(payer));
        totals.copied().unwrap_or_default()
    }

    /// Whether [`Part::Object`] has been charged.
    pub(crate) fn has_payer(&self, object: &O) -> bool {
        self.get(object, &Part::Object).is_some()
    }

    /// Charges a part to `account`, or to nobody, and refunds its previous payer.
    pub(crate) fn charge(
        &mut self,
        account: Option<&Localpart>,
        object: &O,
        part: Part,
        bytes: u64,
    ) {
        let payer = account.map_or(NOBODY, |name| self.payer(name));
        self.insert(object, part, Charge { payer, bytes });
    }

    /// Lowers the charge for a part that now costs `bytes`; 0 means that it is gone.
    pub(crate) fn shrink(&mut self, object: &O, part: Part, bytes: u64) {
        match self.get(object, &part) {
            Some(_) if bytes == 0 => self.remove(object, &part),
            Some(old) if bytes < old.bytes => self.insert(object, part, Charge { bytes, ..old }),
            _ => {}
        }
    }

    /// Refunds all parts of an object, or moves their charges to its new address.
    pub(crate) fn move_object(&mut self, from: &O, to: Option<&O>) {
        for (part, charge) in &self.charges.remove(from).unwrap_or_default() {
            self.count(part, *charge, u64::saturating_sub);
            if let Some(to) = to {
                self.insert(to, part.clone(), *charge);
            }
        }
    }

    /// Follows a renamed or deleted account. Nobody pays for what a deleted account leaves behind.
    pub(crate) fn follow(&mut self, effect: &Effect) {
        match effect {
            Effect::UserDeleted(name) => drop(self.payers.remove(name)),
            Effect::UserRenamed { from, to } => {
                if let Some(payer) = self.payers.remove(from) {
                    self.payers.insert(to.clone(), payer);
                }
            }
            _ => {}
        }
    }

    pub(crate) fn records(&self) -> impl Iterator<Item = Record<O>> {
        // Older formats have no charges, and therefore no records.
        let last = (self.last_payer != NOBODY).then_some(Record::LastPayer(self.last_payer));
        let payers = self.payers.iter();
        let payers = payers.map(|(name, payer)| Record::Payer(name.clone(), *payer));
        let charges = self.charges.iter().flat_map(|(object, parts)| {
            let parts = parts.iter();
            parts.map(|(part, charge)| Record::Charge(object.clone(), part.clone(), *charge))
        });
        last.into_iter().chain(payers).chain(charges)
    }

    pub(crate) fn restore(&mut self, record: Record<O>) {
        match record {
            Record::Payer(name, payer) => drop(self.payers.insert(name, payer)),
            Record::Charge(object, part, charge) => self.insert(&object, part, charge),
            Record::LastPayer(last) => self.last_payer = last,
        }
    }

    fn payer(&mut self, name: &Localpart) -> PayerId {
        if let Some(payer) = self.payers.get(name) {
            return *payer;
        }
        self.last_payer += 1;
        self.payers.insert(name.clone(), self.last_payer);
        self.last_payer
    }

    fn get(&self, object: &O, part: &Part) -> Option<Charge> {
        self.charges.get(object)?.get(part).copied()
    }

    fn insert(&mut self, object: &O, part: Part, charge: Charge) {
        let parts = self.charges.entry(object.clone()).or_default();
        if let Some(old) = parts.insert(part.clone(), charge) {
            self.count(&part, old, u64::saturating_sub);
        }
        self.count(&part, charge, u64::saturating_add);
    }

    fn remove(&mut self, object: &O, part: &Part) {
        let Some(parts) = self.charges.get_mut(object) else {
            return;
        };
        let removed = parts.remove(part);
        if parts.is_empty() {
            self.charges.remove(object);
        }
        if let Some(charge) = removed {
            self.count(part, charge, u64::saturating_sub);
        }
    }

    /// Adds a charge to its payer's totals, or subtracts it.
    fn count(&mut self, part: &Part, charge: Charge, operation: fn(u64, u64) -> u64) {
        let totals = self.totals.entry(charge.payer).or_default();
        totals.bytes = operation(totals.bytes, charge.bytes);
        match part {
            Part::Object => totals.objects = operation(totals.objects, 1),
            Part::Settings => {}
            Part::Affiliation(_) | Part::Subscription(..) => {
                totals.affiliations = operation(totals.affiliations, 1);
            }
        }
        if *totals == Totals::default() {
            self.totals.remove(&charge.payer);
        }
    }
}
