//! What can be the matter with a replica: in words, and what to do about it.

use std::collections::BTreeMap;

use super::words::{named, sentence};

/// What keeps a replica from serving, in the order in which a person is told.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Trouble {
    /// It and the others reject each other's datagrams: this setting differs.
    Settings(&'static str),
    /// Another process was started with its id, and the others hear that one.
    IdInUse,
    /// It answers, but it and the others do not hear each other.
    CutOff,
    /// Nobody hears it.
    Down,
    /// It is stopping.
    Stopping,
    /// Its disk is full.
    DiskFull,
    /// The queues need more memory than it has.
    MemoryFull,
    /// Its disk does not finish a write.
    DiskHangs,
    /// Its disk was lost.
    DiskLost,
    /// Its disk is new: it takes part once it knows whether the cluster is new, too.
    New,
    /// It has operations that the others lack.
    Diverged,
    /// It and another one were restored from different backups.
    OtherBackup,
    /// It was outvoted, and copies the state of the others.
    StateDiffers,
    /// It has started, and waits a while for the members of its last view.
    Waits,
    /// It was started with `--wait-for-all`, and still waits.
    WaitsForAll,
    /// It was not asked, and the others say that it cannot take part.
    Unable,
    /// It learns what it missed, or waits to be added to the view.
    Behind,
}

impl Trouble {
    /// Says of some replicas that this is the matter with them: lower case, no full stop.
    fn of(self, ids: &[u32]) -> String {
        let (who, one) = (named(ids), ids.len() == 1);
        let [is, has, does] = if one { ["is", "has", "does"] } else { ["are", "have", "do"] };
        match self {
            Self::Settings(what) => format!("{who} {has} another {what} than the others"),
            Self::IdInUse => format!("another process has the id of {who}"),
            Self::CutOff => format!("{who} and the others do not hear each other"),
            Self::Down => format!("{who} {is} down"),
            Self::Stopping => format!("{who} {is} stopping"),
            Self::DiskFull if one => format!("the disk of {who} is full"),
            Self::DiskFull => format!("the disks of {who} are full"),
            Self::MemoryFull => format!("{who} {has} too little memory for the queues"),
            Self::DiskHangs if one => format!("the disk of {who} hangs"),
            Self::DiskHangs => format!("the disks of {who} hang"),
            Self::DiskLost if one => format!("{who} lost its disk"),
            Self::DiskLost => format!("{who} lost their disks"),
            Self::New => format!("{who} {is} new"),
            Self::Diverged => format!("{who} {has} operations that the others lack"),
            Self::StateDiffers => format!("{who} {is} replacing a state that differs"),
            Self::OtherBackup => format!("{who} {has} another backup than the others"),
            Self::Waits => format!("{who} {is} waiting up to 30 s for the others after a start"),
            Self::WaitsForAll => format!("{who} {is} waiting for all others (--wait-for-all)"),
            Self::Unable => format!("{who} {does} not take part"),
            Self::Behind => format!("{who} {is} catching up"),
        }
    }

    /// What brings such replicas back, if anybody must do something: lower case, no full stop. They are named unless
    /// it is clear who they are.
    fn remedy(self, ids: &[u32], clear: bool) -> Option<String> {
        let who = match ids {
            _ if !clear => named(ids),
            [_] => "it".to_owned(),
            _ => "them".to_owned(),
        };
        match self {
            // A data directory refuses any name but its first.
            Self::Settings(what @ "--cluster-name") => Some(format!(
                "start {who} with the {what} of the others and another data directory"
            )),
            Self::Settings(what) => Some(format!("start {who} with the {what} of the others")),
            // One that stands still for long is not heard either.
            Self::CutOff => {
                Some(format!("check the network (UDP), CPU limit and swapping of {}", named(ids)))
            }
            Self::IdInUse => Some("start each replica with an --id of its own".to_owned()),
            Self::Down | Self::Stopping => Some(format!("start {who}")),
            Self::DiskFull if clear => {
                Some(format!("free space on {who} (outside the data directory)"))
            }
            Self::DiskFull => {
                Some(format!("free space on the disk of {who} (outside the data directory)"))
            }
            Self::MemoryFull => Some(format!("restart {who} with more --memory")),
            Self::DiskHangs if clear => Some(format!("check {who}")),
            Self::DiskHangs => Some(format!("check the disk of {who}")),
            Self::Diverged => Some("see 'ftqueue recover --help'".to_owned()),
            Self::Unable => {
                Some(format!("ask {who} for the reason (with 'ftqueue status --endpoints')"))
            }
            Self::OtherBackup => {
                Some(format!("save the data directory of {who}, and start with an empty one"))
            }
            Self::DiskLost
            | Self::New
            | Self::StateDiffers
            | Self::Waits
            | Self::WaitsForAll
            | Self::Behind => None,
        }
    }
}

/// The replicas that something is the matter with.
#[derive(Clone, Default)]
pub(super) struct Troubles(BTreeMap<Trouble, Vec<u32>>);

impl Troubles {
    pub(super) fn add(&mut self, trouble: Trouble, id: u32) {
        self.0.entry(trouble).or_default().push(id);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How many replicas that is.
    pub(super) fn replicas(&self) -> usize {
        self.0.values().map(Vec::len).sum()
    }

    /// Of how many this is the matter.
    pub(super) fn count(&self, trouble: Trouble) -> usize {
        self.0.get(&trouble).map_or(0, Vec::len)
    }

    /// The same without this.
    pub(super) fn without(mut self, trouble: Trouble) -> Self {
        self.0.remove(&trouble);
        self
    }

    /// What is the matter: lower case, no full stop.
    pub(super) fn matter(&self) -> String {
        let each: Vec<_> = self.0.iter().map(|(trouble, ids)| trouble.of(ids)).collect();
        each.join(", and ")
    }

    /// What a person can do, as a sentence without its full stop, and how many replicas that brings back.
    pub(super) fn remedy(&self) -> Option<(String, usize)> {
        let clear = self.0.len() == 1;
        let each = self
            .0
            .iter()
            .filter_map(|(trouble, ids)| Some((trouble.remedy(ids, clear)?, ids.len())));
        let (remedies, helps): (Vec<_>, Vec<_>) = each.unzip();
        (!remedies.is_empty()).then(|| (sentence(&remedies.join(", and ")), helps.iter().sum()))
    }
}
