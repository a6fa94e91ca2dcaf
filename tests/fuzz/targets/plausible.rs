//! Well-formed headers and chunks, mostly with numbers that matter to the receiver. Only those reach the replica's deep paths.

use arbitrary::Unstructured;
use ftqueue::testing::work::{Content, JobOp};
use ftqueue::testing::{
    Body, Boundary, Capacity, Cause, Chunk, CopyPosition, DiskId, Entry, Fragment, FragmentNack,
    Header, Heard, Incarnation, IntegerOp, InternalOp, Known, Level, LocalSeq, LogEnd, MAX_ASKED,
    MAX_BOUNDARIES, MAX_NAMES, MAX_NUMBER, MAX_RANGES, MAX_TRANSFER, MIN_FRAGMENT, Member,
    MessageName, MessageRange, Operation, Quorum, ReplicaId, ReplicaSet, Seq, SeqRange,
    SpaceReport, Stub, Subject, Transfer, ViewNumber, block_of,
};

/// The largest payload that is made up: some of a datagram's length, most short.
const LARGE_PAYLOAD: usize = 1_000;

/// What is known of a receiver.
pub(crate) struct Plausible {
    /// The replicas' incarnations, by id.
    pub(crate) incarnations: Vec<Incarnation>,
    /// Its view, or the highest that it promised.
    pub(crate) view: ViewNumber,
    /// The replica that lies.
    pub(crate) liar: ReplicaId,
    /// Numbers near which others matter: entry numbers and local ones.
    pub(crate) marks: Vec<u64>,
    /// The stubs of its items, and the size of the fragments that it asks for.
    pub(crate) stubs: Vec<Stub>,
    pub(crate) fragment_size: usize,
}

impl Plausible {
    /// Nothing is known but how many replicas there are.
    pub(crate) fn unknowing(replicas: usize) -> Self {
        let view = ViewNumber { round: 1, proposer: ReplicaId(0) };
        let liar = ReplicaId(0);
        let (incarnations, marks) = (vec![Incarnation(7); replicas], vec![0, MAX_NUMBER]);
        Self { incarnations, view, liar, marks, stubs: Vec::new(), fragment_size: MIN_FRAGMENT }
    }

    /// A header of this sender.
    pub(crate) fn header(
        &self,
        input: &mut Unstructured<'_>,
        sender: ReplicaId,
        incarnation: Incarnation,
    ) -> Header {
        let view = match byte(input) % 24 {
            0 => ViewNumber::NONE,
            1 => self.view_number(input),
            _ => self.view,
        };
        Header {
            sender,
            incarnation,
            view,
            promised: view,
            highest_seq: Seq(self.number(input)),
            highest_local: LocalSeq(self.number(input)),
        }
    }

    /// Any chunk.
    pub(crate) fn chunk(&self, input: &mut Unstructured<'_>) -> Chunk {
        let kind = byte(input);
        match kind % 28 {
            0 | 1 => Chunk::Data { name: self.name(input), payload: payload(input).into() },
            2 | 3 => {
                let count = 1 + self.count(input, MAX_NAMES - 1);
                let first = self.positive(input).min(MAX_NUMBER - MAX_NAMES as u64);
                Chunk::Sequence {
                    first: Seq(first),
                    names: (0..count).map(|_| self.name(input)).collect(),
                }
            }
            4 => Chunk::Ack {
                through: Seq(self.number(input)),
                reply: byte(input).is_multiple_of(2),
            },
            5 => self.nack(input),
            6 if kind >= 224 => {
                Chunk::Slowness { late_ms: byte(input), slow: self.some_replicas(input).collect() }
            }
            6 => Chunk::Heartbeat {
                sent_at: number32(input),
                delivered: Seq(self.number(input)),
                leaving: byte(input).is_multiple_of(8),
                heard: self.some_replicas(input).map(|id| self.heard(input, id)).collect(),
            },
            7 | 8 => self.new_view(input),
            9 => Chunk::Prepare { number: self.view_number(input) },
            10 => Chunk::Promise {
                number: self.view_number(input),
                log: Box::new(self.log_end(input)),
            },
            11 => {
                let (one, other) = (self.positive(input), self.positive(input));
                Chunk::Fetch { from: Seq(one.min(other)), to: Seq(one.max(other)) }
            }
            12 if kind >= 224 => {
                let (one, other) = (self.positive(input), self.positive(input));
                let runs = vec![one.min(other)..=one.max(other); usize::from(byte(input)) % 33];
                Chunk::Garbage { runs }
            }
            12 if kind >= 192 => Chunk::GarbageRequest { from: self.positive(input) },
            12 => Chunk::Inquiry { from: Seq(self.positive(input)) },
            13 => Chunk::Summary {
                through: Seq(self.number(input)),
                held_from: Seq(self.positive(input)),
                boundaries: self.boundaries(input),
            },
            14 => Chunk::CopyRequest { at: self.place(input) },
            15 => Chunk::Copy {
                at: self.place(input),
                length: self.number(input),
                last_segment: self.number(input),
                bytes: vec![byte(input); usize::from(byte(input))].into(),
            },
            16 => Chunk::Known { incarnations: self.known(input) },
            17 => Chunk::NewDisks { disks: self.disks(input, 1) },
            18 => Chunk::Formatted { disks: self.disks(input, 0) },
            19 if kind < 112 => Chunk::Recover,
            19 => Chunk::NoBody { stub: self.stub(input), is_sure: !byte(input).is_multiple_of(4) },
            20 => {
                let LogEnd { last_view, last, fences, quorum, .. } = self.log_end(input);
                Chunk::Recovery { last_view, last, fences, voters: quorum.map(|it| it.voters) }
            }
            21 => Chunk::Announce(Box::new(self.transfer(input))),
            22..=24 => self.fragment(input).into(),
            25 => {
                let transfer = self.transfer(input);
                let first = self.count(input, transfer.fragments() - 1);
                let unused = MAX_ASKED.saturating_sub(transfer.fragments() - first);
                let wanted = input.arbitrary().unwrap_or(0_u64) >> unused | 1;
                Chunk::FragmentNack(Box::new(FragmentNack {
                    request: number32(input),
                    transfer,
                    first,
                    wanted,
                }))
            }
            26 => Chunk::Capacity(Box::new(Capacity {
                level: Level(byte(input)),
                windows: self.some_replicas(input).map(|_| number32(input)).collect(),
                unasked: number32(input),
                throttle: number32(input),
                space: SpaceReport {
                    memory: amount(input),
                    state: amount(input),
                    bodies: amount(input),
                    is_short: byte(input).is_multiple_of(2),
                    is_tight: byte(input).is_multiple_of(2),
                    disk_limit: None,
                },
                clock: amount(input),
            })),
            _ => Chunk::Entry(self.entry(input)),
        }
    }

    /// Few lengths, so that fragments meet: some fit together, others overlap or disagree.
    fn transfer(&self, input: &mut Unstructured<'_>) -> Transfer {
        let subject = match byte(input) % 4 {
            0 => Subject::File(self.place(input)),
            1 => Subject::Entry {
                seq: Seq(self.positive(input)),
                view: self.view_number(input),
                name: self.name(input),
            },
            2 => Subject::Message(self.name(input)),
            _ => return self.body_transfer(input),
        };
        let length = match byte(input) {
            0 => MAX_TRANSFER,
            short @ 1..32 => short.into(),
            32..64 => 20_000,
            _ => 2_000,
        };
        Transfer { subject, length, fragment_size: MIN_FRAGMENT + usize::from(byte(input) < 32) }
    }

    /// A block of a body, mostly cut as the receiver would ask for it.
    fn body_transfer(&self, input: &mut Unstructured<'_>) -> Transfer {
        let stub = self.stub(input);
        let block = self.count(input, (stub.length as usize - 1) / MAX_TRANSFER) as u8;
        let fragment_size = if byte(input) < 32 { MIN_FRAGMENT } else { self.fragment_size };
        let (subject, length) = (Subject::Body { stub, block }, block_of(stub, block).len());
        Transfer { subject, length, fragment_size }
    }

    /// Mostly a stub of the receiver; otherwise one with its number, or any.
    fn stub(&self, input: &mut Unstructured<'_>) -> Stub {
        let kind = byte(input);
        let known = self.stubs.get(usize::from(kind / 8) % self.stubs.len().max(1));
        let lengths = [1, 300, 2_000, MAX_TRANSFER as u32 + 1, Stub::LONGEST];
        let length = lengths[usize::from(kind / 8) % lengths.len()];
        match (known, kind % 8) {
            (Some(known), 2..) => *known,
            (Some(known), 1) => Stub { length, ..*known },
            _ => Stub { number: self.positive(input), length, check: byte(input).into() },
        }
    }

    fn fragment(&self, input: &mut Unstructured<'_>) -> Fragment {
        let transfer = self.transfer(input);
        let index = self.count(input, transfer.fragments() - 1);
        let cause = match byte(input) % 4 {
            0 | 1 if index < MAX_ASKED => Cause::Unasked(transfer.fragments().min(MAX_ASKED)),
            _ => Cause::Request((byte(input) % 8).into()),
        };
        // Two of these bytes are an operation, so a message that becomes whole can be read.
        Fragment { transfer, index, cause, bytes: vec![3; transfer.range_of(index).len()].into() }
    }

    fn place(&self, input: &mut Unstructured<'_>) -> CopyPosition {
        CopyPosition {
            snapshot: u64::from(byte(input) % 3),
            segment: u64::from(byte(input) % 4),
            offset: self.number(input),
        }
    }

    /// Boundaries whose numbers and views rise; most often few.
    fn boundaries(&self, input: &mut Unstructured<'_>) -> Vec<Boundary> {
        let most = if byte(input).is_multiple_of(16) { MAX_BOUNDARIES } else { 3 };
        let mut boundaries: Vec<Boundary> = (0..self.count(input, most))
            .map(|_| Boundary { view: self.view_number(input), first: Seq(self.positive(input)) })
            .collect();
        boundaries.sort_by_key(|boundary| boundary.first);
        boundaries.dedup_by_key(|boundary| boundary.first);
        let mut last = ViewNumber::NONE;
        boundaries.retain(|boundary| {
            let rises = boundary.view > last;
            last = last.max(boundary.view);
            rises
        });
        boundaries
    }

    fn log_end(&self, input: &mut Unstructured<'_>) -> LogEnd {
        let boundaries = self.boundaries(input);
        let Some(end) = boundaries.last().copied() else {
            let (last, delivered) = (Seq(0), Seq(0));
            let held_from = Seq(1);
            return LogEnd {
                last_view: ViewNumber::NONE,
                last,
                delivered,
                held_from,
                boundaries,
                fences: self.members(input),
                quorum: None,
                configuration: 1,
            };
        };
        let last = Seq(self.number(input).max(end.first.0));
        let delivered = Seq(self.number(input).min(last.0));
        let held_from = Seq(self.number(input).clamp(1, delivered.0 + 1));
        let fences = self.members(input);
        let quorum = quorum_by(last.0);
        LogEnd {
            last_view: end.view,
            last,
            delivered,
            held_from,
            boundaries,
            fences,
            quorum,
            configuration: 1,
        }
    }

    fn known(&self, input: &mut Unstructured<'_>) -> Vec<Known> {
        let ids: Vec<_> = self.some_replicas(input).collect();
        let known = |id| Known {
            member: Member { id, incarnation: self.incarnation(input, id) },
            view: self.view_number(input),
            in_incarnation: self.incarnation(input, id),
            acked: Seq(self.number(input)),
            promised: self.view_number(input),
            promised_in: self.incarnation(input, id),
        };
        ids.into_iter().map(known).collect()
    }

    fn disks(&self, input: &mut Unstructured<'_>, least: usize) -> Vec<DiskId> {
        let count = least + self.count(input, self.incarnations.len() - least);
        (0..count).map(|_| DiskId(u64::from(byte(input)))).collect()
    }

    fn entry(&self, input: &mut Unstructured<'_>) -> Entry {
        let body = if byte(input).is_multiple_of(4) {
            let members = self.members(input);
            let quorum = quorum_by(members.iter().map(|member| member.incarnation.0).sum());
            Body::View(members, quorum)
        } else {
            Body::Message { name: self.name(input), payload: payload(input).into() }
        };
        Entry { seq: Seq(self.positive(input)), view: self.view_number(input), body }
    }

    fn members(&self, input: &mut Unstructured<'_>) -> Vec<Member> {
        let mut ids: Vec<_> = self.some_replicas(input).collect();
        if ids.is_empty() {
            ids.push(ReplicaId(0));
        }
        let member = |id| Member { id, incarnation: self.incarnation(input, id) };
        ids.into_iter().map(member).collect()
    }

    fn nack(&self, input: &mut Unstructured<'_>) -> Chunk {
        let ranges = 1 + self.count(input, MAX_RANGES - 1);
        let of_numbers = self.count(input, ranges);
        let span = |input: &mut Unstructured<'_>| {
            let (one, other) = (self.positive(input), self.positive(input));
            (one.min(other), one.max(other))
        };
        let sequences = (0..of_numbers).map(|_| span(input));
        let sequences =
            sequences.map(|(from, to)| SeqRange { from: Seq(from), to: Seq(to) }).collect();
        let message_range = |input: &mut Unstructured<'_>| {
            let MessageName { origin, incarnation, .. } = self.name(input);
            let (from, to) = span(input);
            MessageRange { origin, incarnation, from: LocalSeq(from), to: LocalSeq(to) }
        };
        let messages = (of_numbers..ranges).map(|_| message_range(input)).collect();
        Chunk::Nack { sequences, messages }
    }

    fn new_view(&self, input: &mut Unstructured<'_>) -> Chunk {
        let boundaries = self.boundaries(input);
        let least = boundaries.last().map_or(1, |last| last.first.0 + 1);
        let (number, members) = (self.view_number(input), self.members(input));
        let passive = members.iter().skip(1).last().filter(|_| least % 3 == 2);
        Chunk::NewView {
            passive: passive.map(|member| member.id).into_iter().collect(),
            number,
            members,
            start: Seq(self.positive(input).clamp(least.min(MAX_NUMBER), MAX_NUMBER)),
            source: ReplicaId(byte(input) % u8::try_from(self.incarnations.len()).expect("few")),
            boundaries: if least > MAX_NUMBER { Vec::new() } else { boundaries },
            quorum: quorum_by(least),
        }
    }

    fn heard(&self, input: &mut Unstructured<'_>, replica: ReplicaId) -> Heard {
        let incarnation = self.incarnation(input, replica);
        Heard { replica, incarnation, echo: number32(input), held_for: number32(input) }
    }

    /// Most often all replicas, in order; otherwise each or not.
    fn some_replicas(
        &self,
        input: &mut Unstructured<'_>,
    ) -> impl Iterator<Item = ReplicaId> + use<> {
        let chosen =
            if byte(input).is_multiple_of(4) { u16::from(byte(input)) << 1 } else { u16::MAX };
        (0_u8..)
            .take(self.incarnations.len())
            .filter(move |id| chosen >> id & 1 == 1)
            .map(ReplicaId)
    }

    fn name(&self, input: &mut Unstructured<'_>) -> MessageName {
        let origin = ReplicaId(byte(input) % u8::try_from(self.incarnations.len()).expect("few"));
        let incarnation = self.incarnation(input, origin);
        MessageName { origin, incarnation, local: LocalSeq(self.positive(input)) }
    }

    fn incarnation(&self, input: &mut Unstructured<'_>, id: ReplicaId) -> Incarnation {
        match byte(input) % 16 {
            0 => Incarnation(self.number(input)),
            1 => Incarnation(self.incarnations[id.index()].0.saturating_add(1).min(MAX_NUMBER)),
            _ => self.incarnations[id.index()],
        }
    }

    fn view_number(&self, input: &mut Unstructured<'_>) -> ViewNumber {
        match byte(input) % 4 {
            0 => ViewNumber { round: self.positive(input), proposer: self.liar },
            1 => ViewNumber {
                round: self.view.round.clamp(1, MAX_NUMBER - 1) + 1,
                proposer: self.liar,
            },
            _ => ViewNumber { round: self.view.round.max(1), ..self.view },
        }
    }

    fn count(&self, input: &mut Unstructured<'_>, most: usize) -> usize {
        usize::from(byte(input)) % (most + 1)
    }

    fn positive(&self, input: &mut Unstructured<'_>) -> u64 {
        self.number(input).max(1)
    }

    /// Mostly a number next to a mark; now and then one within a window of it, or any.
    fn number(&self, input: &mut Unstructured<'_>) -> u64 {
        let mark = self.marks[usize::from(byte(input)) % self.marks.len()];
        let kind = byte(input);
        let number = match kind % 16 {
            0 => input.arbitrary().unwrap_or(0) >> (kind / 16 * 4),
            1 => mark.saturating_add(input.arbitrary::<u16>().unwrap_or(0).into()),
            2..5 => mark.saturating_sub(u64::from(kind / 16)),
            5..9 => mark,
            9..14 => mark.saturating_add(1),
            _ => mark.saturating_add(u64::from(kind / 16)),
        };
        number.min(MAX_NUMBER)
    }
}

/// The next byte; 0 past the end.
pub(crate) fn byte(input: &mut Unstructured<'_>) -> u8 {
    input.arbitrary().unwrap_or(0)
}

fn number32(input: &mut Unstructured<'_>) -> u32 {
    input.arbitrary().unwrap_or(0)
}

/// An amount of memory or disk, of any order of magnitude.
fn amount(input: &mut Unstructured<'_>) -> u64 {
    MAX_NUMBER >> (byte(input) % 64)
}

/// A push of a body that gets a stub, once there is a limit.
pub(crate) fn long_push(filling: u8) -> Operation {
    let body = vec![filling; 300 + 8 * usize::from(filling)];
    let items = vec![Content::new(0, Vec::new(), &body)];
    Operation::new(JobOp::Push { queue: "long".into(), items }, None)
}

/// An operation on queues that may exist.
pub(crate) fn operation(input: &mut Unstructured<'_>) -> Operation {
    let kind = byte(input);
    let (label, queue, item) = (i64::from(kind / 64), i64::from(kind / 64), i64::from(kind));
    let action = match kind % 7 {
        0 => IntegerOp::Create { label },
        1 => IntegerOp::Destroy { queue },
        2 => IntegerOp::Id { label },
        3 => IntegerOp::Push { queue, item },
        4 => IntegerOp::Pop { queue },
        5 => IntegerOp::Top { queue },
        _ => IntegerOp::Size { queue },
    };
    Operation::new(action, None)
}

/// A payload: operations, or anything.
fn payload(input: &mut Unstructured<'_>) -> Vec<u8> {
    let mut payload = Vec::new();
    match byte(input) % 8 {
        0 => payload.resize(1 + LARGE_PAYLOAD * usize::from(byte(input)) / 255, byte(input)),
        1 => payload.extend(input.arbitrary::<[u8; 4]>().unwrap_or_default()),
        2 => Operation::new(InternalOp::Limit { memory: amount(input).max(1) }, None)
            .encode(&mut payload),
        3 => long_push(byte(input) % 64).encode(&mut payload),
        _ => operation(input).encode(&mut payload),
    }
    payload
}

/// Now and then any voters, also ones that nobody knows. It takes no input, so that the corpus keeps its meaning.
fn quorum_by(number: u64) -> Option<Quorum> {
    let bits = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
    let set = |from: u8| ReplicaSet::ANY.filter(|id| bits >> (from + id.0) & 1 == 1);
    let quorum = Quorum { voters: set(0), before: set(12) };
    (bits >> 29 == 7 && !quorum.voters.is_empty()).then_some(quorum)
}
