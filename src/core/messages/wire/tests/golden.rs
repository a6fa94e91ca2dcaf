//! The format, byte by byte. Replicas of two versions of the program talk to each other while a cluster is upgraded, so any
//! change here must raise the format's version.

use super::*;
use crate::model::types::Level;
use crate::test_tools::{hex, unhex};

const NO_VIEW: Header = Header {
    sender: SENDER,
    incarnation: INCARNATION,
    view: ViewNumber::NONE,
    promised: ViewNumber::NONE,
    highest_seq: Seq(0),
    highest_local: LocalSeq(0),
};
const NO_VIEW_BYTES: &str = "00 00  00 00  00  00";

/// Both ways: the chunk has these bytes, and the bytes are this chunk.
fn assert_bytes(header: Header, chunk: Chunk, bytes: &str) {
    let bytes = unhex(bytes);
    assert_eq!(hex(&body(&header, std::slice::from_ref(&chunk))), hex(&bytes));
    let datagram = Datagram { header, chunks: vec![chunk] };
    assert_eq!(Pair::new().open_body(&bytes), Ok(datagram));
}

fn assert_chunk(chunk: Chunk, bytes: &str) {
    assert_bytes(NO_VIEW, chunk, &format!("{NO_VIEW_BYTES} {bytes}"));
}

#[test]
fn header() {
    let header = Header {
        view: ViewNumber { round: 1, proposer: ReplicaId(0) },
        promised: ViewNumber { round: 300, proposer: ReplicaId(4) },
        highest_seq: Seq(MAX_NUMBER),
        highest_local: LocalSeq(128),
        ..NO_VIEW
    };
    let ack = Chunk::Ack { through: Seq(0), reply: false };
    assert_bytes(header, ack, "01 00  ac02 04  ffffffffffffff7f  8001   03 00 00");
}

#[test]
fn data() {
    let payload = Bytes::from_static(b"\x05\x02");
    assert_chunk(Chunk::Data { name: name(2, 300, 1), payload }, "01  02 ac02 01  02 0502");
}

#[test]
fn sequence() {
    let names = vec![name(0, 1, 128), name(4, 1_700_000_000_000, 3)];
    assert_chunk(
        Chunk::Sequence { first: Seq(1_000), names },
        "02  e807  02  00 01 8001  04 80d095ffbc31 03",
    );
}

#[test]
fn ack() {
    assert_chunk(Chunk::Ack { through: Seq(77), reply: true }, "03 4d 01");
    assert_chunk(Chunk::Ack { through: Seq(128), reply: false }, "03 8001 00");
}

#[test]
fn nack() {
    let range = |from, to| SeqRange { from: Seq(from), to: Seq(to) };
    let sequences = vec![range(5, 5), range(128, 130)];
    let messages = vec![MessageRange {
        origin: ReplicaId(3),
        incarnation: Incarnation(9),
        from: LocalSeq(1),
        to: LocalSeq(129),
    }];
    assert_chunk(
        Chunk::Nack { sequences, messages: messages.clone() },
        "04  02  05 00  8001 02  01  03 09 01 8001",
    );
    assert_chunk(Chunk::Nack { sequences: Vec::new(), messages }, "04  00  01  03 09 01 8001");
}

#[test]
fn heartbeat() {
    let heard = |replica, incarnation, echo, held_for| Heard {
        replica: ReplicaId(replica),
        incarnation: Incarnation(incarnation),
        echo,
        held_for,
    };
    assert_chunk(
        Chunk::Heartbeat {
            sent_at: 0x0102_0304,
            delivered: Seq(300),
            leaving: true,
            heard: vec![heard(0, 200, 1, 2), heard(4, 1, u32::MAX, 0)],
        },
        "05  04030201  ac02  01  02  00 c801 01000000 02000000  04 01 ffffffff 00000000",
    );
    assert_chunk(
        Chunk::Heartbeat { sent_at: 0, delivered: Seq(0), leaving: false, heard: Vec::new() },
        "05 00000000 00 00 00",
    );
}

#[test]
fn new_view() {
    let member =
        |id, incarnation| Member { id: ReplicaId(id), incarnation: Incarnation(incarnation) };
    assert_chunk(
        Chunk::NewView {
            number: ViewNumber { round: 2, proposer: ReplicaId(1) },
            members: vec![member(0, 5), member(1, 300), member(4, 7)],
            start: Seq(129),
            source: ReplicaId(4),
            boundaries: vec![boundary(1, 0, 1), boundary(300, 2, 128)],
            quorum: None,
            passive: ReplicaSet::EMPTY,
        },
        "06  02 01  03  00 05  01 ac02  04 07  8101  04  02  01 00 01  ac02 02 8001",
    );
}

#[test]
fn chunks_about_slow_replicas() {
    let slow = ReplicaSet::of(ReplicaId(1));
    assert_chunk(Chunk::Slowness { late_ms: 25, slow }, "25  19  02");
    let member = |id| Member { id: ReplicaId(id), incarnation: Incarnation(5) };
    assert_chunk(
        Chunk::NewView {
            number: ViewNumber { round: 2, proposer: ReplicaId(1) },
            members: vec![member(0), member(1)],
            start: Seq(1),
            source: ReplicaId(0),
            boundaries: Vec::new(),
            quorum: None,
            passive: slow,
        },
        "26 02  06  02 01  02  00 05  01 05  01  00  00",
    );
}

fn boundary(round: u64, proposer: u8, first: u64) -> Boundary {
    let view = ViewNumber { round, proposer: ReplicaId(proposer) };
    Boundary { view, first: Seq(first) }
}

#[test]
fn prepare_and_promise() {
    let member =
        |id, incarnation| Member { id: ReplicaId(id), incarnation: Incarnation(incarnation) };
    let number = ViewNumber { round: 300, proposer: ReplicaId(2) };
    assert_chunk(Chunk::Prepare { number }, "07  ac02 02");
    let log = LogEnd {
        last_view: ViewNumber { round: 2, proposer: ReplicaId(1) },
        last: Seq(129),
        delivered: Seq(128),
        held_from: Seq(127),
        boundaries: vec![boundary(1, 0, 1), boundary(2, 1, 7)],
        fences: vec![member(1, 300), member(4, 5)],
        quorum: None,
        configuration: 1,
    };
    assert_chunk(
        Chunk::Promise { number, log: Box::new(log) },
        "08  ac02 02  02 01  8101  8001  02  02  01 00 01  02 01 07  02  01 ac02  04 05",
    );
    let empty = LogEnd {
        last_view: ViewNumber::NONE,
        last: Seq(0),
        delivered: Seq(0),
        held_from: Seq(1),
        boundaries: Vec::new(),
        fences: Vec::new(),
        quorum: None,
        configuration: 1,
    };
    assert_chunk(
        Chunk::Promise { number, log: Box::new(empty) },
        "08  ac02 02  00 00  00  00  00  00  00",
    );
}

#[test]
fn fetch_and_entry() {
    assert_chunk(Chunk::Fetch { from: Seq(128), to: Seq(130) }, "09  8001 02");
    let view = ViewNumber { round: 2, proposer: ReplicaId(1) };
    let body = Body::Message { name: name(2, 300, 1), payload: Bytes::from_static(b"\x05\x02") };
    assert_chunk(
        Chunk::Entry(Entry { seq: Seq(128), view, body }),
        "0a  8001  02 01  01  02 ac02 01  02 0502",
    );
    let member =
        |id, incarnation| Member { id: ReplicaId(id), incarnation: Incarnation(incarnation) };
    let body = Body::View(vec![member(0, 5), member(4, 300)], None);
    assert_chunk(
        Chunk::Entry(Entry { seq: Seq(1), view, body }),
        "0a  01  02 01  02  02  00 05  04 ac02",
    );
}

#[test]
fn inquiry_and_summary() {
    assert_chunk(Chunk::Inquiry { from: Seq(128) }, "0b  8001");
    assert_chunk(
        Chunk::Summary {
            through: Seq(129),
            held_from: Seq(3),
            boundaries: vec![boundary(1, 0, 1)],
        },
        "0c  8101 03  01  01 00 01",
    );
}

#[test]
fn known() {
    let member =
        |id, incarnation| Member { id: ReplicaId(id), incarnation: Incarnation(incarnation) };
    let view = ViewNumber { round: 2, proposer: ReplicaId(1) };
    let incarnations = vec![
        Known {
            member: member(0, 300),
            view,
            in_incarnation: Incarnation(299),
            acked: Seq(128),
            promised: ViewNumber { round: 3, proposer: ReplicaId(0) },
            promised_in: Incarnation(298),
        },
        Known {
            member: member(4, 0),
            view: ViewNumber::NONE,
            in_incarnation: Incarnation(0),
            acked: Seq(0),
            promised: ViewNumber::NONE,
            promised_in: Incarnation(0),
        },
    ];
    assert_chunk(
        Chunk::Known { incarnations },
        "0f  02  00 ac02  02 01  ab02  8001  03 00  aa02  04 00  00 00  00  00  00 00  00",
    );
}

#[test]
fn new_disks_and_formatted() {
    let disks = vec![DiskId(0x0102_0304_0506_0708), DiskId(0)];
    assert_chunk(
        Chunk::NewDisks { disks: disks.clone() },
        "10  02  0807060504030201  0000000000000000",
    );
    assert_chunk(Chunk::Formatted { disks }, "11  02  0807060504030201  0000000000000000");
    assert_chunk(Chunk::Formatted { disks: Vec::new() }, "11  00");
}

#[test]
fn chunks_about_the_list_of_replicas() {
    let (number, last_view) = (ViewNumber { round: 2, proposer: ReplicaId(1) }, ViewNumber::NONE);
    let voters = ReplicaSet::below(2) | ReplicaSet::of(ReplicaId(8));
    let quorum = Some(Quorum { voters, before: ReplicaSet::below(3) });
    let members = vec![Member { id: ReplicaId(0), incarnation: Incarnation(5) }];
    let (start, last, source) = (Seq(1), Seq(0), ReplicaId(4));
    let entry = Entry { seq: start, view: number, body: Body::View(members.clone(), quorum) };
    assert_chunk(Chunk::Entry(entry), "0a  01  02 01  03  01  00 05  8302 07");
    assert_chunk(
        Chunk::NewView {
            number,
            members,
            start,
            source,
            boundaries: Vec::new(),
            quorum,
            passive: ReplicaSet::EMPTY,
        },
        "22  02 01  01  00 05  01  04  00  8302 07",
    );
    let (boundaries, fences) = (Vec::new(), Vec::new());
    let log = LogEnd {
        last_view,
        last,
        delivered: last,
        held_from: start,
        boundaries,
        fences,
        quorum,
        configuration: 9,
    };
    assert_chunk(
        Chunk::Promise { number, log: Box::new(log) },
        "23  02 01  00 00  00 00 00 00 00  09 01 8302 07",
    );
    assert_chunk(
        Chunk::Recovery { last_view, last, fences: Vec::new(), voters: Some(voters) },
        "24  00 00  00  00  8302",
    );
    let attained =
        Attained { known: 7, durable: 6, has_bodies: true, recovers: false, percent: None };
    assert_chunk(Chunk::Attained(attained), "20  07 06 01 00 ff");
    assert_chunk(Chunk::Endpoint("a:1".to_owned()), "21  03 613a31");
}

#[test]
fn recover_and_recovery() {
    assert_chunk(Chunk::Vouch { incarnation: Incarnation(7) }, "27 07");
    assert_chunk(Chunk::Recover, "12");
    assert_chunk(
        Chunk::Recovery {
            last_view: ViewNumber { round: 2, proposer: ReplicaId(1) },
            last: Seq(129),
            fences: vec![Member { id: ReplicaId(3), incarnation: Incarnation(300) }],
            voters: None,
        },
        "13  02 01  8101  01  03 ac02",
    );
}

#[test]
fn copy_request_and_copy() {
    let at = CopyPosition { snapshot: 3, segment: 0, offset: 128 };
    assert_chunk(Chunk::CopyRequest { at }, "0d  03 00 8001");
    let bytes = Bytes::from_static(b"piece");
    assert_chunk(
        Chunk::Copy { at, length: 133, last_segment: 4, bytes },
        "0e  03 00 8001  8501 04  05 7069656365",
    );
}

#[test]
fn chunks_follow_each_other_without_a_gap() {
    let ack = Chunk::Ack { through: Seq(1), reply: false };
    let bytes = unhex(&format!("{NO_VIEW_BYTES} 03 01 00 03 01 00"));
    assert_eq!(hex(&body(&NO_VIEW, &[ack.clone(), ack])), hex(&bytes));
}

/// 2,050 bytes in three fragments.
fn transfer(subject: Subject) -> Transfer {
    Transfer { subject, length: 2_050, fragment_size: 1_024 }
}

#[test]
fn transfers() {
    let (name, view) = (name(2, 300, 1), ViewNumber { round: 5, proposer: ReplicaId(1) });
    let entry = transfer(Subject::Entry { seq: Seq(9), view, name });
    assert_chunk(Chunk::Announce(Box::new(entry)), "14  0a 09 0501 02ac0201  8210 8008");

    let last = |cause| Fragment {
        transfer: transfer(Subject::Message(name)),
        index: 2,
        cause,
        bytes: "ab".into(),
    };
    assert_chunk(last(Cause::Unasked(3)).into(), "15  01 02ac0201 8210 8008  02 03  6162");
    assert_chunk(last(Cause::Request(7)).into(), "15  01 02ac0201 8210 8008  02 00 07000000  6162");

    let transfer = transfer(Subject::File(CopyPosition { snapshot: 3, segment: 4, offset: 0 }));
    let nack = FragmentNack { request: 7, transfer, first: 0, wanted: 0b101 };
    assert_chunk(
        Chunk::FragmentNack(Box::new(nack)),
        "16  0e 030400 8210 8008  07000000 00 0500000000000000",
    );

    let space = SpaceReport {
        memory: 300,
        state: 2,
        bodies: 3,
        is_short: true,
        is_tight: false,
        disk_limit: None,
    };
    let capacity = Capacity {
        level: Level::V0_3,
        windows: vec![16, 300],
        unasked: 69,
        throttle: 0,
        space,
        clock: 129,
    };
    let space = SpaceReport { disk_limit: Some(5), ..space };
    assert_chunk(
        Chunk::Capacity(Box::new(Capacity { space, ..capacity.clone() })),
        "17 02  02 10 ac02  45 00  ac02 02 03 01 02 05  8101",
    );
    assert_chunk(
        Chunk::Capacity(Box::new(capacity)),
        "17 02  02 10 ac02  45 00  ac02 02 03 01 00  8101",
    );

    let stub = crate::model::types::Stub { number: 5, length: 300, check: 7 };
    assert_chunk(Chunk::NoBody { stub, is_sure: true }, "18  05 ac02 0700000000000000  01");
    assert_chunk(Chunk::GarbageRequest { from: 300 }, "1e ac02");
    assert_chunk(Chunk::Garbage { runs: vec![1..=4, 300..=300] }, "1f 02  01 03  ac02 00");
    let transfer = Transfer { subject: Subject::Body { stub, block: 0 }, length: 300, ..transfer };
    assert_chunk(
        Chunk::Announce(Box::new(transfer)),
        "14  18 05 ac02 0700000000000000 00  ac02 8008",
    );
}

#[test]
fn fragments_and_ranges_outside_their_transfer_are_malformed() {
    for bytes in [
        // No bytes, too many, and fragments that are too short.
        "14  01 02ac0201 00 8008",
        "14  01 02ac0201 818010 8008",
        "14  01 02ac0201 8210 ff07",
        // A fourth of three, four unasked of three, and a byte too few.
        "15  01 02ac0201 8210 8008  03 00 07000000",
        "15  01 02ac0201 8210 8008  02 04  6162",
        "15  01 02ac0201 8210 8008  02 03  61",
        // A block that is longer than its body, and one past its end.
        "14  18 05 ac02 0700000000000000 00  ad02 8008",
        "14  18 05 ac02 0700000000000000 01  ac02 8008",
        // Nothing is asked for, or a fourth of three.
        "16  01 02ac0201 8210 8008  07000000 00 0000000000000000",
        "16  01 02ac0201 8210 8008  07000000 01 0500000000000000",
    ] {
        let opened = Pair::new().open_body(&unhex(&format!("{NO_VIEW_BYTES} {bytes}")));
        assert!(opened.is_err(), "{bytes}: {opened:?}");
    }
}
