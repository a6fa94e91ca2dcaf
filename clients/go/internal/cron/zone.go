package cron

import (
	"path"
	"regexp"
	"strings"
	"sync"
	"time"
	// A container often has no time zones, or only their present names.
	_ "time/tzdata"
)

var (
	wordStart = regexp.MustCompile(`(^|[/_-])[a-z]`)
	// By their names in lower case, so the database bounds their number.
	zones sync.Map
)

// Zone returns nil unless the IANA database has the name. Empty means UTC. A cluster ignores the case, but Go does not.
func Zone(name string) *time.Location {
	lower := strings.ToLower(name)
	if known, ok := zones.Load(lower); ok {
		return known.(*time.Location)
	}
	for _, spelling := range []string{name, wordStart.ReplaceAllStringFunc(lower, strings.ToUpper), strings.ToUpper(name)} {
		if zone, err := time.LoadLocation(spelling); err == nil && spelling != "Local" {
			if path.Clean(spelling) == spelling {
				zones.Store(lower, zone)
			}
			return zone
		}
	}
	return nil
}
