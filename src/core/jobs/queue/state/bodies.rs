//! Which long bodies the items have.

use super::Queues;
use crate::core::jobs::queue::bodies::{Bodies, Stored};
use crate::model::types::Stub;

impl Queues {
    /// What is known about the long bodies.
    pub fn bodies(&self) -> &Bodies {
        &self.bodies
    }

    pub(crate) fn bodies_mut(&mut self) -> &mut Bodies {
        &mut self.bodies
    }

    /// The stub of each live body, once. It reads every item.
    pub fn stubs(&self) -> impl Iterator<Item = Stub> {
        self.bodies.each_once(self.queues.values().flat_map(|it| it.stubs()))
    }

    /// The stubs whose bodies are neither loose nor stored. It reads every item.
    pub fn without_bodies<'a>(&'a self, stored: &'a Stored) -> impl Iterator<Item = Stub> + 'a {
        self.stubs().filter(|stub| self.bodies.loose(*stub).is_none() && !stored.has(*stub))
    }

    /// Notes that those bodies are missing.
    pub(crate) fn find_missing(&mut self, stored: &Stored) {
        let missing = self.without_bodies(stored).map(|stub| (stub.number, stub)).collect();
        self.bodies.set_missing(missing);
    }
}
