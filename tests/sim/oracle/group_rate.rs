//! The same runs in queues with `rate_per_group`. Those from seed 60 on have flows. Half of the others are at the highest level.

use ftqueue::testing::RatedGroup;

use super::*;

impl Run {
    fn set_group_rate(&mut self, queue: Box<str>, count: u32) {
        let (max_per_group, group_period) = (Some(count), self.maybe(1_000, &[1, 2, 5]));
        let max_leased_per_group = self.maybe(700, &[0, 0, 2]);
        let changes = SettingChanges {
            max_per_group,
            group_period,
            max_leased_per_group,
            ..Default::default()
        };
        self.execute(JobOp::Set { queue, changes, texts: Default::default() }.into());
    }

    /// Counts whether it lets a job go.
    fn refill_any_group(&mut self) {
        let available = |it: &Self| QUEUES.map(|name| it.unbroken.available(&Name::from(name)));
        let (before, name) = (available(self), self.random.pick(&["a", "b", "c", "d"]).into());
        let group = RatedGroup { era: self.random.between(1, 2), name };
        let (queue, is_fraction) = (self.random.pick(&[1, 1, 2]), self.random.per_mille(500));
        let batch = SlotBatch { queue, is_fraction, until: self.clock + self.random.between(1, 3) };
        let count = self.random.between(1, 2);
        self.execute(InternalOp::RefillGroup { group, batch, count }.into());
        self.hit("refilled", (available(self) != before).into());
    }
}

#[test]
fn groups_keep_their_rates_as_in_the_model() {
    let mut seen = BTreeMap::new();
    for seed in 0..from_environment("FTQ_RUNS").unwrap_or(80) {
        println!("seed {seed}");
        let mut run = Run::new(seed, if seed < 60 { 0 } else { 300 }, seen);
        run.options[0] = 800;
        if seed < 60 && seed.is_multiple_of(2) {
            run = run.at_highest_level();
        }
        run.open(run.level);
        QUEUES.into_iter().for_each(|queue| run.set_group_rate(queue.into(), 1));
        for _ in 0..400 {
            if let Some(count) = run.maybe(15, &[0, 1, 2, 3, 7]) {
                let queue = run.queue();
                run.set_group_rate(queue, count);
            }
            if run.random.per_mille(400) {
                run.refill_any_group();
            }
            let command = run.command();
            run.execute_with_any_terms(command);
        }
        QUEUES.into_iter().for_each(|queue| run.set_group_rate(queue.into(), 0));
        run.drain();
        seen = run.seen;
    }
    assert!(seen["refilled"] > 20, "{seen:?}");
}
