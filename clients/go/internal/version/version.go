// Package version has the release of this module.
package version

// Release is the release to which a cluster must have finished its upgrade.
const Release = "0.7.0"
