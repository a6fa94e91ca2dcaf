//! How a command reports progress: `echo "ftqueue-progress 250 1000" >&2`. Such lines stay out of the log and the last error.

const START: &[u8] = b"ftqueue-progress ";
/// A longer line is no report.
const LONGEST: usize = 80;

/// What is done, and the total or 0.
pub(super) type Progress = (u64, u64);

/// Takes the reports out of a stream.
#[derive(Default)]
pub(super) struct Reports {
    /// The current line, while it can still become a report.
    pub(super) held: Vec<u8>,
    is_other_line: bool,
}

impl Reports {
    /// Gives the other bytes, and the last report.
    pub(super) fn sift(&mut self, chunk: &[u8]) -> (Vec<u8>, Option<Progress>) {
        let (mut rest, mut last) = (Vec::new(), None);
        for piece in chunk.split_inclusive(|byte| *byte == b'\n') {
            self.held.extend_from_slice(piece);
            let is_whole = piece.ends_with(b"\n");
            let can_report = !self.is_other_line
                && self.held.len() <= LONGEST
                && self.held.iter().zip(START).all(|(one, other)| one == other);
            if can_report
                && is_whole
                && let Some(progress) = parse(&self.held)
            {
                last = Some(progress);
                self.held.clear();
            } else if is_whole || !can_report {
                rest.append(&mut self.held);
                self.is_other_line = !is_whole;
            }
        }
        (rest, last)
    }
}

fn parse(line: &[u8]) -> Option<Progress> {
    let mut words = str::from_utf8(line.strip_prefix(START)?).ok()?.split_whitespace();
    let progress = (words.next()?.parse().ok()?, words.next().unwrap_or("0").parse().ok()?);
    words.next().is_none().then_some(progress)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn only_reports_are_taken_out_however_the_stream_is_cut() {
        let long = format!("ftqueue-progress 1{:100}\n", "");
        let lines = [
            ("ftqueue-progress 1 3\n", Some((1, 3))),
            ("ftqueue-progress  7\r\n", Some((7, 0))),
            ("ftqueue-progress 50%\n", None),
            ("ftqueue-progress -1 3\n", None),
            ("ftqueue-progress 1 2 3\n", None),
            ("+ echo ftqueue-progress 1 3\n", None),
            ("ftqueue-snooze 5\n", None),
            ("\n", None),
            (&long, None),
        ];
        for seed in 1..=500 {
            let mut random = Random::new(seed);
            let chosen = [(); 6].map(|()| lines[random.next() as usize % lines.len()]);
            let (mut reports, mut passed, mut last) = (Reports::default(), Vec::new(), None);
            for chunk in chosen.map(|it| it.0).concat().as_bytes().chunks(1 + seed as usize % 50) {
                let (rest, progress) = reports.sift(chunk);
                passed.extend(rest);
                last = progress.or(last);
                assert!(reports.held.len() <= LONGEST);
            }
            let others: String = chosen.iter().filter(|it| it.1.is_none()).map(|it| it.0).collect();
            assert_eq!(
                (passed, last),
                (others.into(), chosen.iter().rev().find_map(|it| it.1)),
                "seed {seed}"
            );
        }
    }
}
