//! Makes one page of the answers that several replicas gave to the same request.

use std::collections::BTreeMap;

use crate::net::proto::{JobEvent, JournalGap, ListEventsResponse};

/// It sorts after every position.
const FOR_EVER: &str = "~";

/// What the replicas know together.
pub(crate) struct Merged {
    /// In the order of the search.
    pub(crate) events: Vec<JobEvent>,
    /// Where the search goes on, unless all have reached the end.
    pub(crate) next: Option<String>,
    /// Where the longest journal ends.
    pub(crate) end: String,
    /// What none of them has.
    pub(crate) gaps: Vec<JournalGap>,
    pub(crate) enabled: bool,
    pub(crate) has_bodies: bool,
}

pub(crate) fn merge(mut answers: Vec<ListEventsResponse>, oldest_first: bool) -> Merged {
    answers.retain(|answer| answer.enabled);
    // Beyond the point where the first one stopped, it may have events that the others lack.
    let stops = answers.iter().map(|it| &it.next_page_token).filter(|token| !token.is_empty());
    let next = if oldest_first { stops.min() } else { stops.max() }.cloned();
    let lacks: Vec<_> = answers.iter().map(lacking).collect();
    let mut copies = BTreeMap::<_, Vec<_>>::new();
    for event in answers.iter_mut().flat_map(|answer| std::mem::take(&mut answer.events)) {
        if next.as_ref().is_none_or(|next| (event.position < *next) == oldest_first) {
            copies.entry(event.position.clone()).or_default().push(event);
        }
    }
    let one = |(position, copies): (String, Vec<JobEvent>)| {
        let is_in =
            |gap: &JournalGap| gap.start_position <= position && position < gap.end_position;
        let holders = lacks.iter().filter(|gaps| !gaps.iter().any(is_in)).count();
        // A late time can match a filter that the true time does not. Then a replica has the event, and has not given it.
        let is_true = copies.len() >= holders || copies.iter().any(|copy| !copy.late);
        is_true.then(|| best_of(copies)).flatten()
    };
    let mut events: Vec<_> = copies.into_iter().filter_map(one).collect();
    if !oldest_first {
        events.reverse();
    }
    let mut gaps = lacks.into_iter().reduce(|one, other| in_both(&one, &other)).unwrap_or_default();
    gaps.retain(|gap| gap.end_position != FOR_EVER);
    Merged {
        events,
        next,
        end: answers.iter().map(|answer| answer.end_position.clone()).max().unwrap_or_default(),
        gaps,
        enabled: !answers.is_empty(),
        has_bodies: answers.iter().any(|answer| answer.has_bodies),
    }
}

/// The copy with the truest time, and with the body, the task, the error and the traceback if any has them.
fn best_of(mut copies: Vec<JobEvent>) -> Option<JobEvent> {
    let (late, time_ms) = copies.iter().map(|copy| (copy.late, copy.time_ms)).min()?;
    let waited_ms = copies.iter().filter_map(|copy| copy.waited_ms).min();
    let ran_ms = copies.iter().filter_map(|copy| copy.ran_ms).max();
    copies.sort_by_key(|copy| copy.body_start.is_some());
    let task = copies.iter().map(|copy| &copy.task).max()?.clone();
    // A stored copy of a removal by `keep_dead` can lack its error, and would pass for a purge.
    let error = copies.iter().map(|copy| &copy.error).max()?.clone();
    let traceback = copies.iter().map(|copy| &copy.traceback).max()?.clone();
    Some(JobEvent { late, time_ms, task, error, traceback, waited_ms, ran_ms, ..copies.pop()? })
}

/// A replica's gaps, and all after its end.
fn lacking(answer: &ListEventsResponse) -> Vec<JournalGap> {
    let rest = JournalGap {
        start_position: answer.end_position.clone(),
        end_position: FOR_EVER.to_owned(),
        start_time_ms: answer.time_ms,
        end_time_ms: u64::MAX,
    };
    answer.gaps.iter().cloned().chain([rest]).collect()
}

fn in_both(some: &[JournalGap], others: &[JournalGap]) -> Vec<JournalGap> {
    let overlap = |one: &JournalGap, other: &JournalGap| {
        let later = if one.start_position >= other.start_position { one } else { other };
        let earlier = if one.end_position <= other.end_position { one } else { other };
        (later.start_position < earlier.end_position).then(|| JournalGap {
            start_position: later.start_position.clone(),
            end_position: earlier.end_position.clone(),
            start_time_ms: later.start_time_ms.min(earlier.end_time_ms),
            end_time_ms: earlier.end_time_ms,
        })
    };
    some.iter().flat_map(|one| others.iter().filter_map(move |other| overlap(one, other))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    const END: u64 = 40;

    fn position(number: u64) -> String {
        format!("{number:03}")
    }

    /// The answer of a replica that has an event at each position for which `has` is true.
    fn answer(
        has: &[bool],
        token: Option<u64>,
        oldest_first: bool,
        most: usize,
    ) -> ListEventsResponse {
        let mut found: Vec<u64> = (0..END).filter(|at| has[*at as usize]).collect();
        found.retain(|at| token.is_none_or(|token| (*at >= token) == oldest_first));
        if !oldest_first {
            found.reverse();
        }
        let gap = |at: u64| JournalGap {
            start_position: position(at),
            end_position: position(at + 1),
            ..Default::default()
        };
        let event = |at: &u64| JobEvent { position: position(*at), id: *at, ..Default::default() };
        ListEventsResponse {
            events: found.iter().take(most).map(event).collect(),
            next_page_token: found
                .get(most)
                .map(|at| position(at + u64::from(!oldest_first)))
                .unwrap_or_default(),
            end_position: position(END),
            gaps: (0..END).filter(|at| !has[*at as usize]).map(gap).collect(),
            enabled: true,
            ..Default::default()
        }
    }

    #[test]
    fn pages_have_each_event_once_and_gaps_are_what_all_lack() {
        let mut random = Random::new(1);
        for round in 0..500 {
            let (oldest_first, most) = (round % 2 == 0, 1 + random.index(6));
            let replicas = [(); 3].map(|()| Vec::from_iter((0..END).map(|_| random.below(2) == 0)));
            let (mut expected, missing): (Vec<_>, Vec<_>) =
                (0..END).partition(|at| replicas.iter().any(|has| has[*at as usize]));
            let (mut seen, mut token) = (Vec::new(), None);
            loop {
                let answers = replicas.iter().map(|has| answer(has, token, oldest_first, most));
                let page = merge(answers.collect(), oldest_first);
                assert!(
                    page.gaps
                        .iter()
                        .map(|gap| gap.start_position.clone())
                        .eq(missing.iter().copied().map(position))
                );
                seen.extend(page.events.iter().map(|event| event.id));
                let Some(next) = page.next else { break };
                token = next.parse().ok();
            }
            if !oldest_first {
                expected.reverse();
            }
            assert_eq!(seen, expected, "round {round}");
        }
    }

    #[test]
    fn an_error_counts_though_another_copy_lacks_it() {
        for errors in [["keep_dead", ""], ["", "keep_dead"]] {
            let copies = errors.map(|it| JobEvent { error: it.into(), ..Default::default() });
            assert_eq!(best_of(copies.into()).unwrap().error, "keep_dead");
        }
    }

    #[test]
    fn a_traceback_counts_though_another_copy_lacks_it() {
        for texts in [["at main", ""], ["", "at main"]] {
            let copies = texts.map(|it| JobEvent { traceback: it.into(), ..Default::default() });
            assert_eq!(best_of(copies.into()).unwrap().traceback, "at main");
        }
    }

    #[test]
    fn the_time_of_a_replica_that_caught_up_counts_only_if_no_other_has_the_event() {
        let with = |late, time_ms| {
            let mut answer = answer(&[true; END as usize], None, true, 99);
            answer.events =
                vec![JobEvent { position: position(5), late, time_ms, ..Default::default() }];
            answer
        };
        let times =
            |answers| Vec::from_iter(merge(answers, true).events.iter().map(|it| it.time_ms));
        assert_eq!(times(vec![with(true, 1), with(false, 2)]), [2]);
        let outside_filter = ListEventsResponse { events: Vec::new(), ..with(false, 2) };
        assert_eq!(times(vec![with(true, 9), outside_filter]), [0; 0]);
        assert_eq!(times(vec![with(true, 9), answer(&[false; END as usize], None, true, 99)]), [9]);
    }
}
