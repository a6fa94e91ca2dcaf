//! Work queues at full size: `cargo bench --bench work -- [CASE…]`.
//!
//! Each case starts three replicas as processes of this machine, with default settings.
//!
//! | case | what it measures |
//! | --- | --- |
//! | `items` | speed and memory with 10,000 to 10 million items |
//! | `queues` | the same with 1 to 100,000 queues, and what listing them costs others |
//! | `leases` | how long others wait while 100,000 leases end |
//! | `parked` | what 10,000 waiting workers cost |

#[allow(dead_code, reason = "shared with the tests")]
#[path = "../../tests/support/cluster/mod.rs"]
mod cluster;
mod growth;
mod jobs;
#[allow(dead_code, reason = "shared with other benchmarks")]
#[path = "../support/load.rs"]
mod load;
mod site;

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let mut cases: Vec<_> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    if cases.is_empty() {
        let all = ["items", "queues", "leases", "parked"];
        cases = all.map(str::to_owned).to_vec();
    }
    for case in cases {
        match case.as_str() {
            "items" => growth::items().await,
            "queues" => growth::queues().await,
            "leases" => growth::leases().await,
            "parked" => growth::parked().await,
            other => panic!("no case: {other}"),
        }
    }
}
