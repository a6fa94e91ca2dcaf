// Package cron rewrites the times of a schedule as a cluster does when it stores them.
package cron

import (
	"regexp"
	"strings"
)

var (
	zonePrefix = regexp.MustCompile(`^\s*(?:CRON_)?TZ=(\S*)\s*`)
	interval   = regexp.MustCompile(`(?i)^\s*@every\s*`)
	macros     = map[string]string{
		"@hourly": "0 * * * *", "@daily": "0 0 * * *", "@midnight": "0 0 * * *", "@weekly": "0 0 * * 0",
		"@monthly": "0 0 1 * *", "@yearly": "0 0 1 1 *", "@annually": "0 0 1 1 *",
	}
	highest = []string{"59", "23", "31", "12", "7"}
)

// Plain returns five fields or an interval, and the zone that the text begins with, if any. It does not check them.
func Plain(text string) (times, zone string) {
	if prefix := zonePrefix.FindStringSubmatch(text); prefix != nil {
		text, zone = text[len(prefix[0]):], prefix[1]
	}
	if fields, ok := macros[strings.ToLower(strings.TrimSpace(text))]; ok {
		return fields, zone
	}
	if word := interval.FindString(text); word != "" {
		return "@every " + plainLength(strings.TrimSpace(text[len(word):])), zone
	}
	fields := strings.Fields(text)
	for place, field := range fields[:min(len(fields), len(highest))] {
		entries := strings.Split(field, ",")
		for i, entry := range entries {
			if first, step, ok := strings.Cut(entry, "/"); ok && !strings.ContainsAny(first, "*-") {
				entries[i] = first + "-" + highest[place] + "/" + step
			}
		}
		if fields[place] = strings.Join(entries, ","); field == "?" && (place == 2 || place == 4) {
			fields[place] = "*"
		}
	}
	return strings.Join(fields, " "), zone
}
