//! What is written is read, and nothing else is.

use super::*;
use crate::core::jobs::queue::Limits;
use crate::model::operation::work::{Content, JobOp};
use crate::model::operation::{Answer, IntegerOp, Operation, Reply, RequestName};
use crate::test_tools::Random;

fn parts(queues: &Queues) -> Vec<Vec<u8>> {
    let mut parts = Vec::new();
    let mut each = |part: &[u8]| -> Result<(), ()> {
        assert!((1..=MAX_STATE_PART).contains(&part.len()));
        parts.push(part.to_vec());
        Ok(())
    };
    queues.encode(&mut each).unwrap();
    parts
}

fn read(parts: &[Vec<u8>]) -> Result<Queues, Malformed> {
    let mut queues = Queues::new(Limits::DEFAULT);
    for part in parts {
        queues.take_part(&mut Reader::new(part))?;
    }
    queues.parts_end()?;
    Ok(queues)
}

fn random_state(random: &mut Random, operations: u64) -> Queues {
    let mut queues = Queues::new(Limits::DEFAULT);
    for _ in 0..operations {
        let label = random.below(20).cast_signed() - 10;
        let queue = 1 + random.below(20).cast_signed();
        let action = match random.below(20) {
            0 => IntegerOp::Create { label },
            1 if random.below(20) == 0 => IntegerOp::Destroy { queue },
            2..5 => IntegerOp::Pop { queue },
            _ => IntegerOp::Push { queue, item: random.next().cast_signed() },
        };
        let request = (random.below(3) == 0).then(|| RequestName {
            client: format!("client {}", random.below(30)).into(),
            number: 1 + random.below(50),
        });
        let unknown_at = queues.sequence();
        queues.apply(&Operation::new(action, request).with_unknown_at(unknown_at));
    }
    queues
}

#[test]
fn what_is_read_is_what_was_written() {
    let mut random = Random::new(1);
    for operations in [0, 1, 10, 1_000, 300_000] {
        let mut queues = random_state(&mut random, operations);
        let written = parts(&queues);
        let mut again = read(&written).unwrap();
        assert_eq!(again.digest(), queues.digest());
        // It goes on like the other.
        for label in 0..100 {
            let create = Operation::new(IntegerOp::Create { label }, None);
            assert_eq!(again.apply(&create), queues.apply(&create));
        }
        assert_eq!(parts(&again), parts(&queues));
    }
}

/// Snapshots of format 2 have no items' ids, so a replica that read one numbers items unlike another that executed all.
#[test]
fn a_state_of_format_2_and_one_that_executed_all_agree_on_ids() {
    let apply =
        |queues: &mut Queues, action| queues.apply(&Operation::new(action, None)).result.unwrap();
    let mut executed = Queues::new(Limits::DEFAULT);
    for label in [7, 8] {
        apply(&mut executed, IntegerOp::Create { label });
    }
    for item in 1..=5 {
        apply(&mut executed, IntegerOp::Push { queue: 1, item });
        apply(&mut executed, IntegerOp::Push { queue: 2, item });
    }
    (0..3).for_each(|_| drop(apply(&mut executed, IntegerOp::Pop { queue: 1 })));
    apply(&mut executed, IntegerOp::Destroy { queue: 2 });

    // Format 2 had this tag for a queue.
    let (mut counts, mut queue) = (vec![COUNTS], vec![2]);
    let mut writer = Writer::new(&mut counts);
    writer.varint(executed.sequence());
    writer.zigzag(2);
    [1, 2, 0, 0].into_iter().for_each(|number| writer.varint(number));
    [1, 7, 4, 5].into_iter().for_each(|number| Writer::new(&mut queue).zigzag(number));
    let mut old = read(&[counts, queue]).unwrap();
    assert_eq!(old.digest(), executed.digest());

    let push = |queue: &str| {
        let items = vec![Content::new(1, Vec::new(), b"x")];
        Operation::new(JobOp::Push { queue: queue.into(), items }, None)
    };
    for queue in ["7", "new"] {
        assert_eq!(old.apply(&push(queue)), executed.apply(&push(queue)));
    }
    assert_eq!(parts(&old), parts(&executed));
}

#[test]
fn a_part_that_is_missing_doubled_or_cut_is_found() {
    let mut random = Random::new(2);
    let mut queues = random_state(&mut random, 2_000);
    let create = Operation::new(IntegerOp::Create { label: 99 }, None);
    let Ok(Reply::Integer(Answer::Queue(queue))) = queues.apply(&create).result else {
        panic!("no queue")
    };
    for item in 0..2 * INTEGERS_OF_PART as i64 {
        queues.apply(&Operation::new(IntegerOp::Push { queue, item }, None));
    }
    let written = parts(&queues);
    assert!(written.iter().any(|part| part.first() == Some(&INTEGERS)));
    for place in 0..written.len() {
        let mut less = written.clone();
        less.remove(place);
        assert!(read(&less).is_err(), "without part {place}");
        let mut twice = written.clone();
        twice.insert(place, written[place].clone());
        assert!(read(&twice).is_err(), "part {place} twice");
        let mut cut = written.clone();
        cut[place].pop();
        assert!(read(&cut).is_err(), "part {place} cut");
    }
}

#[test]
fn junk_never_panics() {
    let mut random = Random::new(3);
    let written = parts(&random_state(&mut random, 2_000));
    for _ in 0..3_000 {
        let place = random.index(written.len());
        let mut changed = written.clone();
        changed[place] = random.mutated(&changed[place]);
        read(&changed).ok();
    }
}
