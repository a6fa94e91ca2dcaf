package ftqueue

import (
	"cmp"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"
	// A container often has no time zones, or only their present names.
	_ "time/tzdata"

	"ftqueue/api"
)

// The cluster gives it to the job of each declared schedule. In UTC, that job names no zone.
const declaredHeader = "declared-in-code"

var (
	zonePrefix = regexp.MustCompile(`^\s*(?:CRON_)?TZ=(\S*)`)
	wordStart  = regexp.MustCompile(`(^|[/_-])[a-z]`)
	// By their names in lower case, so the database bounds their number.
	zones sync.Map
)

// zoneOf returns the zone of the job's schedule, or nil if its headers tell of none.
func zoneOf(item api.Item) *time.Location {
	name := item.Headers[zoneHeader]
	if name == "" && item.Headers[declaredHeader] == "" {
		return nil
	}
	return cmp.Or(loadZone(name), time.UTC)
}

// zoneOfCron returns the name of the zone that the text begins with, if any.
func zoneOfCron(cron string) string {
	if prefix := zonePrefix.FindStringSubmatch(cron); prefix != nil {
		return prefix[1]
	}
	return ""
}

// loadZone returns nil unless the IANA database has the name. Empty means UTC. A cluster ignores the case, but Go does not.
func loadZone(name string) *time.Location {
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
