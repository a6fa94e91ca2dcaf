//! The life cycle of release 0.6.0, within one queue. See `operations/frozen`.

mod actions;
mod keys;
mod retries;
mod stops;
mod succession;
