//! Whether a disk can be trusted, according to its records.

use super::Record;
use crate::model::codec::{Malformed, Reader, Writer};

/// Whether a replica's disk can be trusted, according to its records.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum DiskState {
    /// Nothing is on it.
    #[default]
    Empty,
    /// It was empty, and whether it should have been is not known yet.
    New,
    /// It holds everything that its replica ever claimed to hold.
    Sound,
    /// It may lack something that its replica claimed to hold.
    Lost,
    /// An operator has accepted its loss, so it counts as sound. Until its replica promises a view, what the others know
    /// about its earlier contents is ignored.
    Accepted,
}

impl DiskState {
    /// The state after a further record. Every log begins with [`Record::New`] or [`Record::Lost`]: one that does not
    /// cannot be trusted.
    pub(crate) fn after(self, record: &Record) -> Self {
        match record {
            Record::New(_) => Self::New,
            Record::Lost => Self::Lost,
            Record::Formatted(_) | Record::Recovered => Self::Sound,
            Record::Accepted => Self::Accepted,
            Record::Promise(_) if self == Self::Accepted => Self::Sound,
            _ if self == Self::Empty => Self::Lost,
            _ => self,
        }
    }

    /// Its name, for people and tools.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "empty",
            Self::New => "new",
            Self::Sound => "sound",
            Self::Lost => "lost",
            Self::Accepted => "accepted",
        }
    }

    /// Appends its byte.
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        writer.u8(match self {
            Self::Empty => 0,
            Self::Sound => 1,
            Self::Lost => 2,
            Self::Accepted => 3,
            Self::New => 4,
        });
    }

    /// Reads its byte.
    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        match reader.u8()? {
            0 => Ok(Self::Empty),
            1 => Ok(Self::Sound),
            2 => Ok(Self::Lost),
            3 => Ok(Self::Accepted),
            4 => Ok(Self::New),
            _ => Err(Malformed("a disk's state is unknown")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::types::{ReplicaId, ViewNumber};

    #[test]
    fn a_log_without_its_first_record_is_lost() {
        let promise = Record::Promise(ViewNumber { round: 1, proposer: ReplicaId(0) });
        assert_eq!(DiskState::Empty.after(&promise), DiskState::Lost);
    }
}
