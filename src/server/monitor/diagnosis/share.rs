//! How full something is.

/// From this percentage on, a person is warned.
pub(in crate::server::monitor) const NEARLY_FULL: u64 = 80;

/// Rounded, since pushes stop up to one push below the limit.
pub(super) fn percent(part: u64, whole: u64) -> Option<u64> {
    (whole > 0).then(|| (part as f64 * 100.0 / whole as f64).round() as u64)
}

/// The same if a person must be warned.
pub(crate) fn nearly_full(part: u64, whole: u64) -> Option<u64> {
    percent(part, whole).filter(|percent| *percent >= NEARLY_FULL)
}
