//! Files that change together, such as a certificate and its key.

use std::path::PathBuf;

use tracing::{error, info};

use super::file::File;

/// Puts new content in force, or says why not.
type Apply = Box<dyn Fn(&[File]) -> Result<(), String> + Send>;
type Reading = Result<Vec<File>, String>;

/// Some files, and what was read of them.
pub(super) struct Group {
    /// With the content of each that is a pipe, such as the shell's `<(command)`: that can be read only once.
    paths: Vec<(PathBuf, Option<File>)>,
    apply: Apply,
    last: Reading,
    /// The last reading that was put in force or refused.
    judged: Reading,
    /// Why it was refused.
    pub(super) problem: Option<String>,
}

impl Group {
    /// Files whose present content is in force.
    pub(super) fn new(files: Vec<File>, apply: Apply) -> Self {
        let kept = |file: &File| file.is_once().then(|| file.clone());
        let paths = files.iter().map(|file| (file.path.clone(), kept(file))).collect();
        Self { paths, apply, last: Ok(files.clone()), judged: Ok(files), problem: None }
    }

    /// Reads the files. A change counts once two readings agree, so half-written files and unmatched pairs are passed over.
    pub(super) fn look(&mut self) {
        let reading: Reading = self
            .paths
            .iter()
            .map(|(path, kept)| kept.clone().map_or_else(|| File::read(path), Ok))
            .collect();
        if reading != self.last {
            self.last = reading;
        } else if reading != self.judged {
            let applied = reading.as_deref().map_err(String::clone).and_then(&self.apply);
            self.problem =
                applied.err().map(|why| format!("{why}; the last good content stays in force"));
            match &self.problem {
                Some(problem) => error!("{problem}"),
                None => info!(file = %self.paths[0].0.display(), "a changed file is now in force"),
            }
            self.judged = reading;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_change_counts_once_when_two_readings_agree() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let (tell, applied) = mpsc::channel();
        let apply = move |files: &[File]| {
            assert_eq!(files[1].bytes, b"once");
            tell.send(files[0].bytes.clone()).unwrap();
            if files[0].bytes == b"bad" { Err("bad".to_owned()) } else { Ok(()) }
        };
        let piped = File { path: "/dev/null".into(), bytes: b"once".into() };
        let mut group = Group::new(vec![File::read(file.path()).unwrap(), piped], Box::new(apply));
        for (content, is_applied, has_problem) in [
            ("ha", false, false),
            ("half", false, false),
            ("half", true, false),
            ("half", false, false),
            ("bad", false, false),
            ("bad", true, true),
            ("bad", false, true),
            ("half", false, true),
            ("half", true, false),
        ] {
            fs::write(file.path(), content).unwrap();
            group.look();
            assert_eq!(applied.try_recv().ok(), is_applied.then(|| content.into()));
            assert_eq!(group.problem.is_some(), has_problem);
        }
    }
}
