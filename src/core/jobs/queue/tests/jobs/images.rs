//! What an image costs the replica, counted in allocated bytes.

use super::lean::*;
use super::*;

/// A state with so many of everything. The queue "wide" has that many leases, and queue 1 that many runs.
fn with_each(count: u64) -> Queues {
    let mut queues = lean(1 << 40);
    act(&mut queues, IntegerOp::Create { label: -1 }).unwrap();
    for number in 0..count {
        let queue = format!("q{number}");
        let (max_age, max_idle) = (Some(99), Some(99));
        configure(&mut queues, &queue, SettingChanges { max_age, max_idle, ..Default::default() });
        let options = ItemOptions { ttl: Some(9), ..Default::default() };
        let items = vec![Content::with_options(NOW, &options, Vec::new(), &[b'x'; 600])];
        let request = Some(RequestName { client: (*queue).into(), number: 1 });
        queues.apply(&Operation::new(JobOp::Push { queue: (*queue).into(), items }, request));
        receive(&mut queues, &queue, 1, None);
        call(&mut queues, subscribe(&queue, &queue, false)).unwrap();
        let [name, cron, zone] = ["daily", "0 0 * * *", "UTC"].map(Into::into);
        let (item, next, skips) = (content("x"), Default::default(), Default::default());
        let schedule = Schedule { name, cron, zone, item, next, last: 0, skips };
        call(&mut queues, JobOp::SetSchedule { queue: queue.into(), schedule }).unwrap();

        push(&mut queues, "wide", &["x"]);
        receive(&mut queues, "wide", 1, None);
        for item in 0..3 {
            act(&mut queues, IntegerOp::Push { queue: 1, item }).unwrap();
        }
        let which = Which::Ids(vec![3 * number + 2]);
        call(&mut queues, JobOp::Remove { queue: "-1".into(), which }).unwrap();
        for label in [number, count + number].map(u64::cast_signed) {
            act(&mut queues, IntegerOp::Create { label }).unwrap();
        }
    }
    for label in 0..count {
        call(&mut queues, JobOp::Delete { queue: label.to_string().into() }).unwrap();
    }
    queues
}

#[test]
fn an_image_and_the_calls_after_it_copy_little_of_a_large_state() {
    let mut queues = with_each(4_000);
    let (digest, mut image) = (queues.digest(), None);
    let forking = allocation_counter::measure(|| image = Some(queues.fork())).bytes_total;
    let calling = allocation_counter::measure(|| {
        assert_eq!(call(&mut queues, JobOp::Ack { leases: vec![1, 2] }), NONE_LOST);
        act(&mut queues, IntegerOp::Push { queue: 1, item: 0 }).unwrap();
        call(&mut queues, JobOp::Delete { queue: "q7".into() }).unwrap();
        push(&mut queues, "new", &["x"]);
    });
    let calling = calling.bytes_total;
    println!("{forking} bytes for the image, {calling} for the calls");
    assert!(forking < 8_000 && calling < 80_000);
    assert_eq!(image.unwrap().digest(), digest, "the image stays as it was");
}
