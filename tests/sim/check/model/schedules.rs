//! The schedules of the model.

use ftqueue::testing::work::{Content, ItemOptions, JobReply, Occurrence, Schedule};

use super::Model;
use super::line::key_of;

impl Model {
    pub(super) fn set_schedule(&mut self, queue: &str, new: &Schedule) -> JobReply {
        self.make(queue);
        let mut schedule = Schedule { last: 0, ..new.clone() };
        if let Some((_, old)) = self.line(queue).unwrap().schedules.get(&new.name) {
            (schedule.last, schedule.skips) = (old.last, old.skips);
            if old.cron == new.cron && old.zone == new.zone {
                schedule.next = old.next;
            }
        }
        self.keep(queue, schedule.clone());
        JobReply::Schedules(vec![schedule], false)
    }

    pub(super) fn fire(&mut self, version: u64, now: u64, at: u64, next: Occurrence) {
        let found = self.queues.values().find_map(|line| {
            let (_, schedule) = line.schedules.values().find(|(its, _)| *its == version)?;
            Some((line.name.to_string(), schedule.clone()))
        });
        let Some((queue, mut schedule)) = found else { return };
        let options = ItemOptions { due_time: Some(at), ..schedule.item.options() };
        let item =
            Content::with_options(now, &options, schedule.item.headers(), schedule.item.body());
        let line = self.line(&queue).unwrap();
        if let Some(key) = key_of(&options).filter(|_| at > schedule.last) {
            line.free_for_firing(key);
        }
        let is_taken = line.skips(&options);
        let overlaps =
            at > schedule.last && key_of(&options).is_some_and(|key| line.has_flow_with(key));
        let is_taken = is_taken || overlaps;
        self.hit("firing_beside_flow", overlaps);
        if at <= schedule.last || overlaps || self.store(&[], &[(&queue, &[item], 0)]).is_ok() {
            if at > schedule.last && is_taken {
                let skips = &mut schedule.skips;
                if skips.last < schedule.last {
                    skips.last_pushed = schedule.last;
                }
                (skips.count, skips.last) = (skips.count + 1, at);
            }
            (schedule.next, schedule.last) = (next, schedule.last.max(at));
        }
        self.keep(&queue, schedule);
    }

    fn keep(&mut self, queue: &str, schedule: Schedule) {
        self.last_version += 1;
        let version = self.last_version;
        self.line(queue).unwrap().schedules.insert(schedule.name.clone(), (version, schedule));
    }
}
