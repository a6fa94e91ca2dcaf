//! One caller cannot take a replica from the others. `hog` takes all that it can get of one limit. Then `shop` must work with no call
//! refused, probes must get in, and an admin must find the culprit with one command.
//!
//! Up to the admin's command, `ports` and `state` use only what release 0.5.0 has. So with `FTQUEUE_BINARY`, each test shows what
//! that release did to the shop. `FTQ_SHARES_SEEDS=FIRST..END` gives the hog other ways.

mod callers;
mod ports;
mod quotas;
mod stage;
mod state;
