//! Which named requests were executed, and what they were answered: so each counts once, however often it comes.
//!
//! What a caller has to keep to, or is refused ([`Rejection::RequestForgotten`], [`Rejection::RequestReused`]):
//!
//! - A client begins with number 1, and has nothing else under way until that is answered: of a client that is not known
//!   a higher number may be one that was executed before the client was forgotten.
//! - Later it may have several requests under way, in any order and with gaps, but begins number n only once all up to
//!   n - 32 are answered: its answers beyond the last 32 are forgotten.
//! - A name is for one action.
//!
//! A number that cannot be judged is not executed. A client that was forgotten as a whole looks like a new one when its
//! number 1 comes again. Where that was asked before it was forgotten, and comes late, it is refused: it says at which
//! sequence its client was unknown ([`crate::model::operation::Operation::unknown_at`]), which was before the client began, and so before it was last
//! used. One hole is left, which no bounded table closes: a client's number 1 that is asked again once the client is forgotten
//! is executed again, and so are its others then. No client is forgotten before the table has all [`Limits::answers`], or
//! all the memory that it can take. `owners` says whose go first then.

mod kept;
mod one_time;
mod owners;

pub(super) use self::kept::{Asked, CachedReply};
pub(super) use self::owners::Owner;

use std::sync::Arc;

use self::kept::Kept;
use self::one_time::OneTime;
use self::owners::Owners;
use super::digest::Digest;
use super::limits::Limits;
use crate::core::jobs::packed::Table;
use crate::core::jobs::tree::Tree;
use crate::core::planted::{PlantedBug, planted};
use crate::model::codec::{Malformed, Reader};
use crate::model::operation::work::NewIds;
use crate::model::operation::{Executed, Rejection, RequestName};

/// What an answer and a client count for, in bytes. Like the limits, these decide what is executed.
const ANSWER_BYTES: u64 = 40;
const CLIENT_BYTES: u64 = 280;
const IDS_BYTES: u64 = 180;
/// How many clients a request pushes out at most after the budget has shrunk: no call waits for all of them.
const FORGOTTEN_AT_ONCE: usize = 100;
/// One-time names can always have this part of the budget. They have more only while the clients leave it free.
const FOR_ONE_TIME: u64 = 4;

/// The answers that are kept, by client. At most [`Limits::answers`] in all: beyond, a client that was not used for
/// long is forgotten with all its answers.
#[derive(Clone, Debug)]
pub(super) struct Requests {
    limits: Limits,
    planted: Option<PlantedBug>,
    /// The clients by the sequence at which each was last used: when a request of it was executed, or answered again.
    clients: Tree<u64, Client>,
    /// When each client was last used: the way to it.
    last_used: Tree<Arc<str>, u64>,
    /// The owner and the last use of each client that has an owner.
    by_owner: Table<(u32, u64)>,
    owners: Owners,
    /// All clients that were forgotten as a whole were last used up to this sequence; 0 for none.
    forgotten_through: u64,
    /// How many answers are kept in all.
    answers: u64,
    /// The ids that do not fit into their answers, by the sequences of those.
    ids: Tree<u64, NewIds>,
    /// The sum of the clients' digests.
    digest: u64,
    /// How much memory the table can take, in bytes.
    budget: u64,
    pub(super) one_time: OneTime,
}

/// What is kept of a client.
#[derive(Clone, Debug)]
struct Client {
    name: Arc<str>,
    /// That of its first request.
    owner: Owner,
    /// Numbers up to this one are forgotten; 0 for none.
    forgotten_through: u64,
    /// Its last answers by rising number, all past `forgotten_through`; one at least.
    answers: Vec<Kept>,
    /// The sum of the answers' digests.
    answers_digest: u64,
}

/// What to do about a named request.
pub(super) enum Judgement {
    /// Execute it, and keep its answer.
    Execute,
    /// It was executed before; this is the answer.
    Repeat(Executed),
    /// It must not be executed.
    Refuse(Rejection),
}

/// A client as a snapshot holds it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct ClientRecord {
    /// Its name.
    pub(super) name: Box<str>,
    pub(super) owner: Owner,
    /// The sequence at which it was last used.
    pub(super) last_used: u64,
    /// Its numbers up to this one are forgotten; 0 for none.
    pub(super) forgotten_through: u64,
    /// Its answers that are kept, by rising number.
    pub(super) answers: Vec<AnswerRecord>,
}

/// An answer as a snapshot holds it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct AnswerRecord {
    /// The request's number.
    pub(super) number: u64,
    /// What was asked.
    pub(super) asked: Asked,
    /// Its place in the order of all operations.
    pub(super) sequence: u64,
    /// What came of it.
    pub(super) result: Result<CachedReply, Rejection>,
}

impl Requests {
    /// No client is known.
    ///
    /// # Panics
    /// Where a single client's answers could be more than all: none could be forgotten then.
    pub(super) fn new(limits: Limits) -> Self {
        let Limits { answers, answers_of_client, .. } = limits;
        assert!((1..=answers).contains(&answers_of_client), "{limits:?}");
        Self {
            limits,
            planted: None,
            clients: Tree::default(),
            last_used: Tree::default(),
            by_owner: Table::default(),
            owners: Owners::default(),
            forgotten_through: 0,
            answers: 0,
            ids: Tree::default(),
            digest: 0,
            budget: u64::MAX,
            one_time: OneTime::default(),
        }
    }

    /// From now on the table takes at most `budget` bytes, and a repeated refusal names `limit`.
    pub(super) fn set_budget(&mut self, budget: u64, limit: u64) {
        (self.budget, self.limits.bytes) = (budget, limit);
    }

    /// About how much memory it takes, in bytes.
    pub(super) fn memory(&self) -> u64 {
        self.clients.len() as u64 * CLIENT_BYTES
            + self.answers * ANSWER_BYTES
            + self.ids.len() as u64 * IDS_BYTES
            + self.one_time.memory()
    }

    /// Plants a bug, if it is one of this table's.
    pub(super) fn plant(&mut self, bug: Option<PlantedBug>) {
        self.planted = bug;
    }

    /// What to do about a request that is next in the order, at `sequence`.
    pub(super) fn judge(
        &mut self,
        name: &RequestName,
        asked: Asked,
        unknown_at: u64,
        sequence: u64,
    ) -> Judgement {
        let forgotten = |through| Judgement::Refuse(Rejection::RequestForgotten { through });
        let Some(client) = self.client(&name.client) else {
            let begins = name.number == 1 || planted!(in self.planted, BeginAnywhere);
            let late = name.number == 1
                && unknown_at < self.forgotten_through
                && !planted!(in self.planted, BeginLate);
            return if begins && !late { Judgement::Execute } else { forgotten(None) };
        };
        match client.answer(name.number) {
            Some(kept)
                if kept.asked() == asked || planted!(in self.planted, AnswerAnotherAction) =>
            {
                let first = Executed {
                    sequence: kept.sequence,
                    duplicate: true,
                    result: self.result_of(kept).map(CachedReply::into_reply),
                };
                if let Some(client) = self.take(&name.client) {
                    self.put(client, sequence);
                }
                Judgement::Repeat(first)
            }
            Some(_) => Judgement::Refuse(Rejection::RequestReused),
            None if client.forgotten_through < name.number
                || planted!(in self.planted, ExecuteForgotten) =>
            {
                Judgement::Execute
            }
            None => forgotten(Some(client.forgotten_through)),
        }
    }

    /// Whether anything is kept of a client.
    pub(super) fn knows(&self, client: &str) -> bool {
        self.last_used.contains_key(client)
    }

    /// Whether the answer of this request is kept.
    pub(super) fn has_answer(&self, name: &RequestName) -> bool {
        self.client(&name.client).is_some_and(|client| client.answer(name.number).is_some())
    }

    /// Keeps the answer of a request that was just executed; forgets what there is no room for.
    pub(super) fn keep(
        &mut self,
        (name, owner): (&RequestName, Owner),
        asked: Asked,
        executed: &Executed,
    ) {
        let result = executed.result.as_ref().map(CachedReply::of).map_err(|rejection| *rejection);
        let kept = Kept::new(name.number, executed.sequence, asked, result)
            .expect("the answer is one of the action's");
        let mut client =
            self.take(&name.client).unwrap_or_else(|| Client::new(&name.client, owner));
        let before = client.memory();
        self.add_answer(&mut client, kept, &result);
        self.owners.shift(client.owner, [before, client.memory()]);
        self.put(client, executed.sequence);
        while self.answers > self.limits.answers {
            self.forget_client();
        }
        self.fit_budget();
    }

    /// The first answer of the push or the signal with this one-time key, if it is still known.
    pub(super) fn one_time_answer(&self, key: one_time::Key, is_signal: bool) -> Option<Executed> {
        self.one_time.answer(key, is_signal)
    }

    /// As [`Self::keep`], for a push with a one-time name.
    pub(super) fn keep_one_time(&mut self, key: (one_time::Key, Owner), executed: &Executed) {
        self.one_time.keep(key, executed);
        if self.one_time.len() > self.limits.answers {
            self.one_time.forget();
        }
        self.fit_budget();
    }

    /// Reads a part of a snapshot after its tag. See [`OneTime::take_part`].
    pub(super) fn take_one_time(
        &mut self,
        reader: &mut Reader<'_>,
        has_owners: bool,
        last_sequence: u64,
    ) -> Result<(), Malformed> {
        self.one_time.take_part(reader, has_owners, last_sequence)
    }

    fn fit_budget(&mut self) {
        for _ in 0..FORGOTTEN_AT_ONCE {
            if self.memory() <= self.budget {
                break;
            }
            if self.one_time.memory() > self.budget / FOR_ONE_TIME {
                self.one_time.forget();
            } else if self.clients.len() > 1 {
                self.forget_client();
            } else {
                break;
            }
        }
    }

    /// A hash of the whole table.
    pub(super) fn digest(&self) -> u64 {
        self.digest.wrapping_add(self.forgotten_through).wrapping_add(self.one_time.digest())
    }

    /// All clients that were forgotten as a whole were last used up to this sequence; 0 for none.
    pub(super) fn forgotten_through(&self) -> u64 {
        self.forgotten_through
    }

    /// The same for clients and one-time names together.
    pub(super) fn any_forgotten_through(&self) -> u64 {
        self.forgotten_through.max(self.one_time.forgotten_through)
    }

    /// Begins a table that is built again, before [`Self::add`].
    pub(super) fn begin_again(&mut self, forgotten_through: u64) {
        self.forgotten_through = forgotten_through;
    }

    /// All clients in the order in which they were last used: what [`Self::add`] takes.
    pub(super) fn records(&self) -> impl Iterator<Item = ClientRecord> {
        let missing = planted!(in self.planted, TableNotInSnapshot);
        let clients = self.clients.iter().filter(move |_| !missing);
        clients.map(|(last_used, client)| ClientRecord {
            name: (*client.name).into(),
            owner: client.owner,
            last_used: *last_used,
            forgotten_through: client.forgotten_through,
            answers: client.answers.iter().map(|kept| self.record(kept)).collect(),
        })
    }

    /// How many clients are known.
    pub(super) fn clients(&self) -> u64 {
        if planted!(in self.planted, TableNotInSnapshot) {
            return 0;
        }
        self.clients.len() as u64
    }

    fn record(&self, kept: &Kept) -> AnswerRecord {
        AnswerRecord {
            number: kept.number,
            asked: kept.asked(),
            sequence: kept.sequence,
            result: self.result_of(kept),
        }
    }

    /// Adds the next client of [`Self::records`] to a table that is being built again.
    ///
    /// # Errors
    /// When no table can have it next.
    pub(super) fn add(&mut self, record: &ClientRecord) -> Result<(), Malformed> {
        if self.last_used.contains_key(&*record.name) {
            return Err(Malformed("a client is there twice"));
        }
        let before = self.clients.last_key_value().map_or(0, |(last, _)| *last);
        if before >= record.last_used || record.last_used == self.forgotten_through {
            return Err(Malformed("the clients are not in the order of their use"));
        }
        let answers = record.answers.len() as u64;
        let most = self.limits.answers_of_client.min(self.limits.answers - self.answers);
        if !(1..=most).contains(&answers) {
            return Err(Malformed("a client has no answers or too many"));
        }
        let mut client = Client::new(&record.name, record.owner);
        client.forgotten_through = record.forgotten_through;
        client.answers.reserve_exact(record.answers.len());
        let mut before = record.forgotten_through;
        for AnswerRecord { number, asked, sequence, result } in &record.answers {
            if *number <= before {
                return Err(Malformed("a client's numbers do not rise"));
            }
            before = *number;
            if !(1..=record.last_used).contains(sequence) {
                return Err(Malformed("a client's answer has an impossible sequence"));
            }
            let kept = Kept::new(*number, *sequence, *asked, *result)
                .ok_or(Malformed("an answer is none of its action's"))?;
            self.add_answer(&mut client, kept, result);
        }
        self.owners.shift(client.owner, [0, client.memory()]);
        self.put(client, record.last_used);
        Ok(())
    }

    fn add_answer(
        &mut self,
        client: &mut Client,
        kept: Kept,
        result: &Result<CachedReply, Rejection>,
    ) {
        if let Ok(CachedReply::Stored(ids)) = result {
            self.ids.insert(kept.sequence, *ids);
        }
        if let Some(forgotten) = client.add(kept, self.limits.answers_of_client) {
            self.ids.remove(&forgotten.sequence);
        }
    }

    fn result_of(&self, kept: &Kept) -> Result<CachedReply, Rejection> {
        kept.result(self.limits, self.ids.get(&kept.sequence))
    }

    fn client(&self, name: &str) -> Option<&Client> {
        self.clients.get(self.last_used.get(name)?)
    }

    /// Takes a client that is about to be used; [`Self::put`] is the way back.
    fn take(&mut self, name: &str) -> Option<Client> {
        let last_used = *self.last_used.get(name)?;
        let client = self.clients.remove(&last_used)?;
        self.by_owner.remove(&(client.owner.0, last_used));
        self.answers -= client.answers.len() as u64;
        self.digest = self.digest.wrapping_sub(client.digest(last_used));
        Some(client)
    }

    fn put(&mut self, client: Client, last_used: u64) {
        self.answers += client.answers.len() as u64;
        self.digest = self.digest.wrapping_add(client.digest(last_used));
        self.last_used.insert(Arc::clone(&client.name), last_used);
        if client.owner != Owner::NONE {
            self.by_owner.insert(&(client.owner.0, last_used), &());
        }
        self.clients.insert(last_used, client);
    }

    /// The one that was not used for longest: of the owner that must give way, if there is one. The client that has just called stays.
    fn forget_client(&mut self) {
        let [first, last] = [self.clients.first_key_value(), self.clients.last_key_value()]
            .map(|it| *it.expect("answers are of clients").0);
        let large = self.clients.get(&first).and_then(|it| self.owners.giving_way(it.owner));
        let its = large.and_then(|owner| self.by_owner.under(&owner.0).next());
        let last_used = its.map(|(used, ())| used).filter(|it| *it != last).unwrap_or(first);
        let client = self.clients.remove(&last_used).expect("the index has only clients");
        self.last_used.remove(&client.name);
        self.by_owner.remove(&(client.owner.0, last_used));
        self.owners.shift(client.owner, [client.memory(), 0]);
        self.forgotten_through = last_used.max(self.forgotten_through);
        for kept in &client.answers {
            self.ids.remove(&kept.sequence);
        }
        self.answers -= client.answers.len() as u64;
        self.digest = self.digest.wrapping_sub(client.digest(last_used));
    }
}

impl Client {
    fn new(name: &str, owner: Owner) -> Self {
        let name = name.into();
        Self { name, owner, forgotten_through: 0, answers: Vec::new(), answers_digest: 0 }
    }

    /// What it counts for with its owner, in bytes.
    fn memory(&self) -> u64 {
        if self.answers.is_empty() {
            0
        } else {
            CLIENT_BYTES + self.answers.len() as u64 * ANSWER_BYTES
        }
    }

    fn answer(&self, number: u64) -> Option<&Kept> {
        let place = self.answers.partition_point(|kept| kept.number < number);
        self.answers.get(place).filter(|kept| kept.number == number)
    }

    /// Keeps an answer; of more than `most` forgets the one with the lowest number, and gives that.
    fn add(&mut self, kept: Kept, most: u64) -> Option<Kept> {
        let mut gone = None;
        if self.answers.len() as u64 >= most {
            let lowest = self.answers.first().map_or(0, |first| first.number);
            self.forgotten_through = lowest.min(kept.number).max(self.forgotten_through);
            if kept.number < lowest {
                return Some(kept);
            }
            let forgotten = self.answers.remove(0);
            self.answers_digest = self.answers_digest.wrapping_sub(digest_of(&forgotten));
            gone = Some(forgotten);
        }
        // Most clients have few answers, so room for them doubles from one, not from four.
        if self.answers.len() == self.answers.capacity() {
            self.answers.reserve_exact(self.answers.len().max(1));
        }
        let place = self.answers.partition_point(|other| other.number < kept.number);
        self.answers.insert(place, kept);
        self.answers_digest = self.answers_digest.wrapping_add(digest_of(&kept));
        gone
    }

    /// A hash of all that is kept, and of when it was last used.
    fn digest(&self, last_used: u64) -> u64 {
        let mut digest = Digest::new();
        digest.add(self.name.len() as u64);
        for bytes in self.name.as_bytes().chunks(8) {
            digest.add(bytes.iter().fold(0, |word, byte| word << 8 | u64::from(*byte)));
        }
        digest.add(last_used);
        digest.add(self.forgotten_through);
        digest.add(self.answers_digest);
        if self.owner != Owner::NONE {
            digest.add(self.owner.0.into());
        }
        digest.finish()
    }
}

/// A hash of an answer.
fn digest_of(kept: &Kept) -> u64 {
    let mut digest = Digest::new();
    kept.add_to(&mut digest);
    digest.finish()
}

#[cfg(test)]
mod tests;
