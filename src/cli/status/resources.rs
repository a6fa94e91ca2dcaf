//! What each replica says of its resources and their holders, for `usage` and `quota`.

use std::collections::BTreeMap;

use prost::Message as _;

use super::{TIMEOUT, balancers};
use crate::client::{Credentials, Endpoint, Failure, Link, decode};
use crate::net::calls::Call;
use crate::net::proto::{ListResourcesRequest, ListResourcesResponse, Resource};

/// The most holders of one resource that a replica lists.
pub(in crate::cli) const MOST_HOLDERS: u32 = 1_000;
/// How often an endpoint is asked for one replica's list. A balancer can lead to any other.
const TRIES: usize = 16;

/// One replica, or an endpoint at which none answers.
pub(in crate::cli) struct Listed {
    pub endpoint: Endpoint,
    /// None if no replica answers.
    pub replica: Option<u32>,
    /// How many operations it has executed. None if it does not serve.
    pub sequence: Option<u64>,
    pub resources: Result<Vec<Resource>, Failure>,
}

/// Asks each replica that `status` would find, for up to `limit` holders of each resource. An overloaded replica serves both calls.
pub(in crate::cli) async fn ask(
    endpoints: Vec<Endpoint>,
    credentials: &Credentials,
    limit: u32,
) -> Vec<Listed> {
    let (mut all, mut lists) = (Vec::new(), BTreeMap::new());
    for (endpoint, status) in balancers::ask(endpoints, credentials).await.0 {
        let replica = status.as_ref().ok().map(|it| it.replica);
        let sequence = status.as_ref().ok().filter(|it| it.serving).map(|it| it.sequence);
        let resources = match status {
            Ok(status) => {
                of_replica(status.replica, &mut lists, || list(&endpoint, credentials, limit)).await
            }
            Err(failure) => Err(failure),
        };
        all.push(Listed { endpoint, replica, sequence, resources });
    }
    all
}

/// All replicas know what the prefixes hold. This is the one that knows it best, with its resources.
pub(in crate::cli) fn newest(all: &[Listed]) -> Option<(&Listed, &[Resource])> {
    let told = all.iter().filter_map(|it| Some((it, it.resources.as_deref().ok()?)));
    told.max_by_key(|(it, _)| it.sequence)
}

/// The resources of each replica that has listed them. Several endpoints can lead to the same one.
pub(in crate::cli) fn by_replica(all: &[Listed]) -> BTreeMap<u32, &[Resource]> {
    all.iter().filter_map(|it| Some((it.replica?, it.resources.as_deref().ok()?))).collect()
}

/// Asks until this replica answers. What the others say meanwhile is kept in `lists`.
async fn of_replica<F: Future<Output = Result<ListResourcesResponse, Failure>>>(
    replica: u32,
    lists: &mut BTreeMap<u32, Vec<Resource>>,
    mut ask: impl FnMut() -> F,
) -> Result<Vec<Resource>, Failure> {
    for _ in 0..TRIES {
        if lists.contains_key(&replica) {
            break;
        }
        let list = ask().await?;
        lists.insert(list.replica, list.resources);
    }
    let why = "the load balancer led to other replicas: give --endpoints its own address";
    lists.remove(&replica).ok_or_else(|| Failure::bad_answer(why))
}

async fn list(
    endpoint: &Endpoint,
    credentials: &Credentials,
    limit: u32,
) -> Result<ListResourcesResponse, Failure> {
    let link = Link::connect(endpoint, credentials, TIMEOUT).await?;
    let request = ListResourcesRequest { limit }.encode_to_vec();
    decode(link.unary(<ListResourcesRequest as Call>::PATH, request, TIMEOUT).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn each_replica_behind_a_balancer_gets_its_own_list() {
        let mut order = [2_u32, 2, 0, 1].into_iter().chain([2; TRIES]);
        let mut lists = BTreeMap::new();
        let mut ask = || {
            let replica: u32 = order.next().unwrap();
            let resources = vec![Resource { used: replica.into(), ..Resource::default() }];
            std::future::ready(Ok(ListResourcesResponse { replica, resources }))
        };
        for replica in 0..3_u32 {
            let resources = of_replica(replica, &mut lists, &mut ask).await.unwrap();
            assert_eq!(resources[0].used, u64::from(replica));
        }
        assert!(of_replica(3, &mut lists, &mut ask).await.is_err());
    }
}
