//! The limits that follow from the replicas' memory, and the stubs of long bodies.

use super::*;
use crate::core::jobs::queue::Stored;

const MEMORY: u64 = 10 << 20;
const FULL: Rejection = Rejection::BytesFull { limit: MEMORY / 5 };

fn limited(memory: u64) -> Queues {
    let mut queues = Queues::new(Limits::DEFAULT);
    internal(&mut queues, InternalOp::Limit { memory });
    queues
}

/// Pushes until that is refused. Bodies leave the memory, as if they were stored.
fn fill(queues: &mut Queues, body: &str) {
    // Clones of one content would share their memory.
    let items = || (0..100).map(|_| content(body)).collect();
    let push = || JobOp::Push { queue: "mail".into(), items: items() };
    let refusal = loop {
        match call(queues, push()) {
            Ok(_) => queues.bodies_mut().drop_loose_beyond(0),
            Err(refusal) => break refusal,
        }
    };
    assert_eq!(refusal, FULL);
}

/// Lets items fail until hand-outs are refused, or none is left. Gives their leases.
fn fail_all(queues: &mut Queues, as_what: Released) -> Vec<u64> {
    let receive = || JobOp::Receive {
        queues: vec!["mail".into()],
        most: 100,
        lease: None,
        extras: Default::default(),
    };
    let mut failed = Vec::new();
    while let Ok(JobReply::Received(items)) = call(queues, receive())
        && !items.is_empty()
    {
        let leases: Vec<u64> = items.iter().map(|item| item.lease).collect();
        failed.extend(&leases);
        assert_eq!(
            call(queues, JobOp::Release { leases, as_what, error: "broken".into() }),
            NONE_LOST
        );
    }
    failed
}

#[test]
fn full_queues_take_no_more_memory_than_their_share() {
    for length in [1, 100, 254, 255, 20_000] {
        let taken = allocation_counter::measure(|| {
            let mut queues = limited(MEMORY);
            fill(&mut queues, &"x".repeat(length));
            assert!(!fail_all(&mut queues, Released::Dead).is_empty());
            assert!(queues.available(&Name::from("mail")) > 0, "hand-outs have stopped");
            std::mem::forget(queues);
        });
        let taken = taken.bytes_current.cast_unsigned();
        assert!((MEMORY / 10..=MEMORY / 4).contains(&taken), "{length}: {taken}");
    }
}

#[test]
fn items_that_came_back_pass_those_without_room() {
    let mut queues = limited(MEMORY);
    fill(&mut queues, "x");
    let failed = fail_all(&mut queues, Released::Failed(Some(1)));
    (0..2).for_each(|_| tick(&mut queues));
    let again = receive(&mut queues, "mail", 1, None);
    assert_eq!((again[0].id, again[0].attempts), (1, 2), "of {} that failed", failed.len());
}

#[test]
fn queues_above_a_lowered_limit_drain_and_then_take_pushes() {
    let mut queues = limited(MEMORY);
    fill(&mut queues, "x");
    internal(&mut queues, InternalOp::Limit { memory: MEMORY / 10 });
    let mut queues = again(&queues);
    assert_eq!(
        act(&mut queues, IntegerOp::Push { queue: 1, item: 1 }),
        Err(Rejection::BytesFull { limit: MEMORY / 50 })
    );
    assert!(matches!(
        act(&mut queues, IntegerOp::Create { label: 1 }),
        Err(Rejection::QueuesFull { .. })
    ));
    while queues.counts().1 > 0 {
        let leases =
            receive(&mut queues, "mail", 100, None).iter().map(|item| item.lease).collect();
        assert_eq!(call(&mut queues, JobOp::Ack { leases }), NONE_LOST);
    }
    push(&mut queues, "mail", &["x"]);
}

#[test]
fn kept_answers_take_no_more_memory_than_their_share() {
    let taken = allocation_counter::measure(|| {
        let mut queues = limited(MEMORY);
        for client in 0..10_000 {
            let name = RequestName { client: format!("{client:064}").into(), number: 1 };
            let mut operation = Operation::new(IntegerOp::Create { label: 7 }, Some(name));
            queues.mark(&mut operation);
            assert!(queues.apply(&operation).result.is_ok());
        }
        std::mem::forget(queues);
    });
    let taken = taken.bytes_current.cast_unsigned();
    assert!((MEMORY / 32..=MEMORY / 16).contains(&taken), "{taken}");
}

#[test]
fn a_long_body_is_loose_until_its_item_leaves_in_any_way() {
    let (mut queues, long) = (limited(MEMORY), "x".repeat(300));
    let live = |queues: &Queues| (1..=4).filter(|number| queues.bodies().is_live(*number)).count();
    push(&mut queues, "mail", &[&long, "short", &long, &long]);
    push(&mut queues, "other", &[&long]);
    let item = receive(&mut queues, "mail", 1, None).remove(0);
    let stub = item.content.stub().unwrap();
    let mut queues = again(&queues);
    assert_eq!((live(&queues), queues.bodies().loose(stub)), (4, Some(&content(&long))));

    assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![item.lease] }), NONE_LOST);
    call(&mut queues, JobOp::Remove { queue: "mail".into(), which: Which::Ids(vec![4]) }).unwrap();
    call(&mut queues, JobOp::Delete { queue: "other".into() }).unwrap();
    assert_eq!(
        again(&queues).bodies().all_loose().count(),
        1,
        "although its queue is not freed yet"
    );
    queues.free_deleted(u64::MAX);
    assert_eq!((live(&queues), queues.bodies().loose_bytes()), (1, stub.length.into()));
    assert!(queues.bodies().is_garbage(4) && !queues.bodies().is_garbage(5));

    queues.bodies_mut().drop_loose_beyond(0);
    queues.find_missing(&Stored::default());
    assert!(queues.bodies().missing().keys().eq(&[2]));
}

/// The limits no longer count a deleted queue, and the replica frees it only when it has time.
#[test]
fn pushes_free_as_much_of_deleted_queues_as_they_add() {
    let (mut queues, body) = (limited(MEMORY), "x".repeat(200));
    push(&mut queues, "old", &["short"; 100]);
    call(&mut queues, JobOp::Delete { queue: "old".into() }).unwrap();
    let mut deliver = |work: JobOp| {
        call(&mut queues, work).unwrap();
        queues.deleted.last_key_value().map(|(_, queue)| queue.counts()[0])
    };
    assert_eq!(deliver(JobOp::Ack { leases: vec![1] }), Some(100), "other calls do not wait");
    let items = |count| vec![content(&body); count];
    let left = deliver(JobOp::Push { queue: "new".into(), items: items(1) });
    assert!(left.is_some_and(|left| (50..99).contains(&left)), "{left:?}");
    assert_eq!(deliver(JobOp::Push { queue: "new".into(), items: items(99) }), None);
}

#[test]
fn an_integer_with_long_headers_can_be_popped() {
    let mut queues = limited(MEMORY);
    let items = vec![Content::new(1, vec![("trace", &"x".repeat(1_000))], b"42")];
    call(&mut queues, JobOp::Push { queue: "7".into(), items }).unwrap();
    assert_eq!(act(&mut queues, IntegerOp::Pop { queue: 1 }), Ok(Answer::Item(Some(42))));
}
