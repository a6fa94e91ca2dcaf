//! One caller cannot take a replica from the others. `hog` takes all that it can get of one limit. Then `shop` must work with no call
//! refused, probes must get in, and an admin must find the culprit with one command.
//!
//! `FTQ_SHARES_SEEDS=FIRST..END` gives the hog other ways.

mod callers;
mod ports;
mod quotas;
mod stage;
mod state;
