//! Disks that take seconds or hang, and replicas that promise but cannot receive or send entries. Few runs have these faults,
//! because they take long. They have their own random numbers, so that they change no other draw.

use super::{Broken, CALLS_FROM, Fault, HUNTS_FROM, MILLISECOND, Options, SECOND};
use crate::random::Random;

/// The stalls of a run.
#[derive(Default)]
pub(super) struct Stalls {
    pub(super) faults: Vec<(u64, usize, Fault)>,
    /// What stays broken, if it overrides the ordinary draw.
    broken: Option<Vec<(usize, Broken)>>,
    /// How long a client thinks at most, if it overrides the ordinary draw: there must be load while disks stall.
    think: Option<u64>,
}

impl Stalls {
    /// Draws them for a run, given whether its replicas may crash and which disks it loses.
    pub(super) fn draw(seed: u64, replicas: usize, lost_disks: &[(u64, usize, Fault)]) -> Self {
        let may_crash = !super::must_be_remembered(lost_disks);
        let mut random = Random::new(seed ^ 0x7374_616c_6c73_0000);
        // Hunts have more of them, because they find the most bugs.
        let kind = random.below(if seed < HUNTS_FROM { 60 } else { 30 });
        let node = random.below(replicas as u64) as usize;
        let think = Some(random.pick(&[20 * MILLISECOND, 60 * MILLISECOND]));
        match kind {
            0 => {
                // Once there is a view: the first start takes many syncs, and all replicas.
                let at = CALLS_FROM + random.below(SECOND);
                let (least, most) = random.pick(&[
                    (SECOND / 5, SECOND),
                    (SECOND, 2 * SECOND),
                    (3 * SECOND, 3 * SECOND),
                    (5 * SECOND, 5 * SECOND),
                ]);
                // A single slow replica need not be added to the view: it would hold up the others.
                let broken = match random.below(3) {
                    _ if replicas == 1 => None,
                    0 => Some((node, Broken::Slow)),
                    1 => Some((node, Broken::Hung)),
                    _ => None,
                };
                let slows = |id: usize| match broken {
                    Some((one, Broken::Slow)) => id == one,
                    Some((one, _)) => id != one,
                    None => true,
                };
                let slow = (0..replicas).filter(|id| slows(*id));
                let mut faults: Vec<_> =
                    slow.map(|id| (at, id, Fault::DiskSlows { least, most })).collect();
                if let Some((one, Broken::Hung)) = broken {
                    faults.push((at + random.below(SECOND), one, Fault::DiskHangs));
                }
                Self { faults, broken: broken.map(|broken| vec![broken]), think }
            }
            1 if replicas > 1 && may_crash => {
                // As many others as possible go down. It hangs at about the time when a view without them needs it.
                let at = CALLS_FROM + random.below(SECOND);
                let down_for = random.pick(&[MILLISECOND, 200 * MILLISECOND, 1_500 * MILLISECOND]);
                let crash = Fault::Crash { power: true, down_for, after: 0 };
                let others = (1..replicas.div_ceil(2)).map(|further| (node + further) % replicas);
                let mut faults: Vec<_> = others.map(|other| (at, other, crash)).collect();
                let after = random.pick(&[2 * MILLISECOND, 20 * MILLISECOND, 400 * MILLISECOND]);
                faults.push((at + random.below(after), node, Fault::DiskHangs));
                Self { faults, broken: Some(vec![(node, Broken::Hung)]), think }
            }
            2 => {
                let at = random.below(CALLS_FROM + 2 * SECOND);
                Self { faults: vec![(at, node, Fault::DiskHangs)], think, ..Self::default() }
            }
            3 if replicas > 1 => {
                // It crashes, so that it must catch up. Other disks may be slower than its own. With three replicas both others
                // are needed. With more, a slow one need not be added to the view if the rest are fast.
                let at = CALLS_FROM + random.below(SECOND);
                let crash = Fault::Crash { power: false, down_for: SECOND, after: 0 };
                let mut faults = vec![(at, node, crash), (at, node, Fault::Unteachable)];
                let (all_slow, slow) = (random.per_mille(300), random.below(replicas as u64));
                for id in (0..replicas).filter(|id| *id != node) {
                    if all_slow || replicas == 3 && id as u64 == slow {
                        let (least, most) = (SECOND / 5, SECOND);
                        faults.push((at, id, Fault::DiskSlows { least, most }));
                    }
                }
                Self { faults, broken: Some(vec![(node, Broken::Unteachable)]), think }
            }
            4 if replicas > 1 && lost_disks.is_empty() => {
                // Its last messages may be numbered, and its log the greatest.
                let at = CALLS_FROM + random.below(SECOND);
                let mut faults = vec![(at, node, Fault::Withholds)];
                if random.per_mille(300) {
                    let (least, most) = (SECOND / 5, SECOND);
                    let slow = |id| (at, id, Fault::DiskSlows { least, most });
                    faults.extend((0..replicas).filter(|id| *id != node).map(slow));
                }
                Self { faults, broken: Some(vec![(node, Broken::Withholds)]), think }
            }
            5 if replicas > 1 => {
                let at = CALLS_FROM + random.below(SECOND);
                // The last is at the limit of what is tolerated, or a little above.
                let (stands, runs) = random.pick(&[(100, 10), (150, 30), (250, 30), (80, 80)]);
                let (stands, runs) = (stands * MILLISECOND, runs * MILLISECOND);
                let faults = vec![(at, node, Fault::Stutters { stands, runs })];
                Self {
                    faults,
                    broken: Some(vec![(node, Broken::Stutters { stands, runs })]),
                    think,
                }
            }
            _ => Self::default(),
        }
    }

    /// Applies the overrides to the ordinary draw.
    pub(super) fn into_options(self, drawn: Options) -> Options {
        // Small windows let little through with each sync, and there are few syncs.
        let slow = self.faults.iter().any(|(.., fault)| matches!(fault, Fault::DiskSlows { .. }));
        Options {
            small_windows: drawn.small_windows && !slow,
            broken: self.broken.unwrap_or(drawn.broken),
            think: self.think.unwrap_or(drawn.think),
            ..drawn
        }
    }
}
