//! The max attempts of tasks.

use super::lean::*;
use super::*;
use crate::model::types::Level;

#[test]
fn a_task_exceeds_the_default_but_no_limit_that_was_set() {
    for (level, set, most) in [
        (Level::V0_6, None, 25),
        (Level::V0_6, Some(20), 20),
        (Level::V0_6, Some(0), 25),
        (Level::V0_6, Some(99), 25),
        (Level::V0_5, Some(20), 25),
        (Level::V0_5, Some(3), 3),
    ] {
        for length in [1, 999] {
            let queues = &mut lean_at(level, 1 << 30);
            configure(queues, "q", SettingChanges { max_attempts: set, ..Default::default() });
            internal(queues, InternalOp::Raise { level: Level::V0_6 });
            let texts =
                TextChanges { task_attempts: [("mail".into(), 25)].into(), ..Default::default() };
            set_texts(queues, "q", SettingChanges::default(), texts);
            let items = vec![Content::new(1, vec![("task", "mail")], &vec![0; length])];
            call(queues, JobOp::Push { queue: "q".into(), items }).unwrap();
            *queues = again(queues);
            let mut attempts = 0;
            while let Some(job) = receive(queues, "q", 1, Some(1)).pop() {
                assert_eq!(job.max_attempts, Some(most));
                attempts += 1;
                (0..2).for_each(|_| tick(queues));
            }
            assert_eq!(attempts, most, "{level:?} {set:?}");
            push(queues, "q", &["of no task"]);
            assert_eq!(receive(queues, "q", 1, None)[0].max_attempts, set.or(Some(20)));
        }
    }
}
