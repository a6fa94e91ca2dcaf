//! The list of a cluster's replicas, as it is given to each of them.

use std::str::FromStr;

use crate::cli::flags::settings::list;
use crate::core::config::Config;
use crate::model::types::ReplicaId;
use crate::server::runtime::Address;

/// Where the ring of each replica listens, by id: `0=HOST:PORT,1=HOST:PORT,2=HOST:PORT`, in any order. Ids can have gaps.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Members(pub(crate) Vec<(ReplicaId, Address)>);

impl Members {
    /// The list as the protocol has it.
    pub(crate) fn texts(&self) -> Vec<(ReplicaId, String)> {
        self.0.iter().map(|(id, address)| (*id, address.to_string())).collect()
    }
}

impl FromStr for Members {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let mut members = list(text, ',').into_iter().map(member).collect::<Result<Vec<_>, _>>()?;
        members.sort_by_key(|(id, _)| *id);
        for (index, (id, address)) in members.iter().enumerate() {
            if members[..index].iter().any(|(other, _)| other == id) {
                return Err(format!("replica {} is listed twice", id.0));
            }
            if members[..index].iter().any(|(_, other)| other == address) {
                return Err(format!("two replicas cannot share the address {address}"));
            }
        }
        let members = Self(members);
        // Check their number first, then their ids. Any member's id will do as the local one.
        Config::new(ReplicaId(0), members.0.len())?;
        Config::with_list(members.0[0].0, members.texts())?;
        Ok(members)
    }
}

fn member(text: &str) -> Result<(ReplicaId, Address), String> {
    let text = text.trim();
    let (id, address) =
        text.split_once('=').ok_or_else(|| format!("'{text}' is not ID=HOST:PORT"))?;
    let wrong_id = |_| format!("'{id}' in '{text}' is not a replica id");
    let id = ReplicaId(id.trim_end().parse().map_err(wrong_id)?);
    Ok((id, Address::of_replica(id, address.trim_start())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_order_does_not_matter() {
        let Members(addresses) = "11=c:3, 0=a:1,1 = b:2,".parse().unwrap();
        let texts: Vec<_> =
            addresses.iter().map(|(id, address)| format!("{id}={address}")).collect();
        assert_eq!(texts, ["r0=a:1", "r1=b:2", "r11=c:3"]);
    }

    #[test]
    fn mistakes_are_named() {
        for (text, reason) in [
            ("", "'' is not ID=HOST:PORT"),
            ("a:1", "'a:1' is not ID=HOST:PORT"),
            (",", "',' is not ID=HOST:PORT"),
            ("x=a:1", "'x' in 'x=a:1' is not a replica id"),
            ("0=a", "'a' is not HOST:PORT"),
            ("0=a:0", "replica 0 needs a port"),
            ("0=a:1,0=b:1,1=c:1", "replica 0 is listed twice"),
            ("0=a:1,1=b:1,12=c:1", "0 to 11"),
            ("0=a:1,1=b:1,2=a:1", "two replicas cannot share the address a:1"),
            ("0=a:1,1=b:1", "odd number of replicas, not 2"),
        ] {
            let error = text.parse::<Members>().unwrap_err();
            assert!(error.contains(reason), "{text}: {error}");
        }
        // 256 is the number of all possible ids.
        for count in [11, 256] {
            let many: Vec<_> = (0..count).map(|id| format!("{id}=a:{}", id + 1)).collect();
            let error = many.join(",").parse::<Members>().unwrap_err();
            assert!(error.contains(&format!("1 to 9 replicas, not {count}")), "{error}");
        }
    }
}
