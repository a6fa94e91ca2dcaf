//! How a scenario fails.

/// An error ends its scenario, and the next scenario begins.
pub(crate) type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;
