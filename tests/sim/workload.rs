//! Simulated clients. Each sends several operations at a time, to any replica, and waits for the answers. It may retry named
//! requests.

use ftqueue::testing::{Executed, IntegerOp, Rejection, Reply, RequestName};

use crate::options::{MILLISECOND, Names, Options, SECOND};
use crate::random::Random;
use crate::trace::describe_done;

/// What a caller knows of a call.
#[derive(Clone, Debug)]
pub(crate) enum Outcome {
    Executed(Executed),
    NotExecuted,
    /// It may have been executed, or not; also while it waits.
    Unknown,
}

impl Outcome {
    /// As stories tell it.
    pub(crate) fn told(&self) -> String {
        match self {
            Self::Executed(executed) => match &executed.result {
                Ok(Reply::Integer(answer)) => format!("{answer:?}, sequence {}", executed.sequence),
                Ok(Reply::Configured(outcome)) => format!("{outcome:?}"),
                Ok(Reply::Job(done)) => {
                    format!("{}, sequence {}", describe_done(done), executed.sequence)
                }
                Err(rejection) => format!("{rejection:?}, sequence {}", executed.sequence),
            },
            Self::NotExecuted => "that it was not executed".to_owned(),
            Self::Unknown => "that it is unknown whether it was executed".to_owned(),
        }
    }
}

/// What a client sends again, under a name that it used before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Again {
    /// The same, since it was not answered: the client waits for it.
    Unanswered,
    /// The same, whatever its outcome was. No caller waits for it.
    Besides,
    /// Something else.
    Other,
}

/// One call: a request, or one of its tries. Times are the simulation's, in nanoseconds.
#[derive(Clone, Debug)]
pub(crate) struct Call {
    /// Which of a client's callers waits for it, or `usize::MAX` for none. Each caller waits for one call.
    pub(crate) caller: usize,
    pub(crate) node: usize,
    pub(crate) action: IntegerOp,
    pub(crate) name: Option<RequestName>,
    pub(crate) invoked: u64,
    pub(crate) returned: u64,
    pub(crate) timeout: u64,
    pub(crate) outcome: Outcome,
}

/// A client that names its requests. If it is refused as forgotten, or gives up its first request, it begins again.
#[derive(Clone, Default)]
struct Client {
    incarnation: u64,
    /// The number of its last request.
    last: u64,
    /// Whether its first request is answered: until then it has no other.
    begun: bool,
}

/// All clients.
pub(crate) struct Workload {
    random: Random,
    /// Retries have their own random numbers, so that they change no other draw.
    retry_random: Random,
    replicas: usize,
    queues: i64,
    impatient: u64,
    names: Names,
    retries: bool,
    pipeline: usize,
    clients: Vec<Client>,
    pub(crate) calls: Vec<Call>,
    /// How many calls wait for an answer.
    pub(crate) waiting: usize,
    /// How many more calls there will be.
    pub(crate) left: usize,
}

impl Workload {
    pub(crate) fn new(options: &Options, random: Random) -> Self {
        Self {
            random,
            retry_random: Random::new(options.seed ^ 0x7265_7472_6965_7300),
            replicas: options.replicas,
            queues: options.queues,
            impatient: options.impatient,
            names: options.names,
            retries: options.retries && options.names != Names::None,
            pipeline: options.pipeline,
            clients: vec![Client::default(); options.clients],
            calls: Vec::new(),
            waiting: 0,
            left: options.operations,
        }
    }

    /// Whether a caller may ask now: not before its client's first request is answered.
    pub(crate) fn may_ask(&self, caller: usize) -> bool {
        let client = &self.clients[caller / self.pipeline];
        self.names == Names::None || client.begun || client.last == 0
    }

    /// A caller's next call, as an index into `calls`; none when there were enough.
    pub(crate) fn invoke(&mut self, now: u64, caller: usize) -> Option<usize> {
        self.left = self.left.checked_sub(1)?;
        self.waiting += 1;
        let action = self.draw_action();
        let impatient = self.random.per_mille(self.impatient);
        let timeout =
            if impatient { self.random.below(5 * MILLISECOND) + 1 } else { 3_600 * SECOND };
        let timeout = if self.retries { self.timeout(timeout) } else { timeout };
        let node = self.random.below(self.replicas as u64) as usize;
        let name = self.next_name(caller / self.pipeline);
        Some(self.add(caller, node, action, name, now, timeout))
    }

    /// A call of a story, to be asked later.
    pub(crate) fn tell(&mut self, node: usize, action: IntegerOp) -> usize {
        self.waiting += 1;
        self.add(usize::MAX, node, action, None, 0, 3_600 * SECOND)
    }

    /// Another try of a call, at one of these replicas. None if there were enough calls and no caller waits for it.
    pub(crate) fn ask_again(
        &mut self,
        now: u64,
        index: usize,
        again: Again,
        nodes: &[usize],
    ) -> Option<usize> {
        if again == Again::Unanswered {
            // Its caller waits already.
            self.left = self.left.saturating_sub(1);
        } else {
            self.left = self.left.checked_sub(1)?;
            self.waiting += 1;
        }
        let Call { caller, action, ref name, .. } = self.calls[index];
        let name = name.clone();
        let caller = if again == Again::Unanswered { caller } else { usize::MAX };
        let action = if again == Again::Other { self.draw_action() } else { action };
        let node = self.retry_random.pick(nodes);
        let timeout = self.timeout(3_600 * SECOND);
        Some(self.add(caller, node, action, name, now, timeout))
    }

    /// The timeout of a client that retries, which is often short.
    fn timeout(&mut self, otherwise: u64) -> u64 {
        if self.retry_random.per_mille(200) {
            self.retry_random.below(100 * MILLISECOND) + 1
        } else {
            otherwise
        }
    }

    fn add(
        &mut self,
        caller: usize,
        node: usize,
        action: IntegerOp,
        name: Option<RequestName>,
        invoked: u64,
        timeout: u64,
    ) -> usize {
        let (returned, outcome) = (u64::MAX, Outcome::Unknown);
        self.calls.push(Call { caller, node, action, name, invoked, returned, timeout, outcome });
        self.calls.len() - 1
    }

    fn next_name(&mut self, index: usize) -> Option<RequestName> {
        let client = &mut self.clients[index];
        client.last += 1;
        let name = format!("{index}.{}", client.incarnation);
        let name = match self.names {
            Names::None => return None,
            Names::Short => name,
            Names::Long => format!("{name:0>64}"),
        };
        Some(RequestName { client: name.into(), number: client.last })
    }

    /// A named call has ended, and its caller does not retry it. Its client goes on, or begins again.
    pub(crate) fn settle(&mut self, index: usize) {
        let Call { caller, name: Some(name), outcome, .. } = &self.calls[index] else {
            return;
        };
        let client = &mut self.clients[caller / self.pipeline];
        let forgotten = matches!(
            outcome,
            Outcome::Executed(Executed { result: Err(Rejection::RequestForgotten { .. }), .. })
        );
        if !name.client.ends_with(&format!(".{}", client.incarnation)) {
            // It is from before the client began again.
        } else if forgotten || name.number == 1 && !matches!(outcome, Outcome::Executed(_)) {
            *client = Client { incarnation: client.incarnation + 1, last: 0, begun: false };
        } else if name.number == 1 {
            client.begun = true;
        }
    }

    /// Forgets the answers after this many operations: an accepted loss took them back.
    pub(crate) fn lose_answers_after(&mut self, operations: u64) {
        for call in &mut self.calls {
            // A repeated answer has its own position in the order, which may be lost too.
            if matches!(&call.outcome, Outcome::Executed(executed) if executed.duplicate || executed.sequence > operations)
            {
                call.outcome = Outcome::Unknown;
            }
        }
    }

    /// Whether an unanswered call is retried. With `for_good` its caller never gives up, because it must be answered in the end.
    pub(crate) fn tries_again(&mut self, index: usize, for_good: bool) -> bool {
        let named = self.calls[index].name.is_some();
        self.retries && named && (for_good || !self.retry_random.per_mille(50))
    }

    /// Whether a client uses a call's name again, and after how long.
    pub(crate) fn besides(&mut self, index: usize, again: Again) -> Option<u64> {
        let often = match again {
            Again::Unanswered => 1_000,
            Again::Besides => 40,
            Again::Other => 8,
        };
        let asks = self.retries && self.calls[index].name.is_some();
        let random = &mut self.retry_random;
        let longest = if random.per_mille(500) { 4 * MILLISECOND } else { 200 * MILLISECOND };
        (asks && random.per_mille(often)).then(|| random.below(longest))
    }

    fn draw_action(&mut self) -> IntegerOp {
        let random = &mut self.random;
        // One more than exist, so that some calls name an unknown queue.
        let queue = random.between(1, self.queues as u64 + 1) as i64;
        let item = self.calls.len() as i64 - 1_000;
        match random.below(100) {
            0..8 => IntegerOp::Create { label: queue },
            8..12 => IntegerOp::Id { label: queue },
            12 => IntegerOp::Destroy { queue: random.between(1, 40) as i64 },
            13..55 => IntegerOp::Push { queue, item },
            55..85 => IntegerOp::Pop { queue },
            85..93 => IntegerOp::Top { queue },
            _ => IntegerOp::Size { queue },
        }
    }
}
