package cron

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"
	"time"
)

const day = 24 * time.Hour

var (
	storedLength = regexp.MustCompile(`^(\d+h)?(\d+m)?(\d+s)?$`)
	span         = regexp.MustCompile(`(\d[\d\s]*(?:\.[\d\s]+)?)([a-zA-Zµ]+)\s*`)
	// The units of the command's durations. A cluster refuses M, which could mean minutes or months.
	units = map[time.Duration]string{
		time.Nanosecond: "nanos nsec ns", time.Microsecond: "usec us µs", time.Millisecond: "millis msec ms",
		time.Second: "seconds second secs sec s", time.Minute: "minutes minute mins min m", time.Hour: "hours hour hrs hr h",
		day: "days day d", 7 * day: "weeks week wks wk w", 2_630_016 * time.Second: "months month", 31_557_600 * time.Second: "years year yrs yr y",
	}
)

// plainLength returns an interval in whole hours, minutes and seconds. A text that is no such duration stays as it is.
func plainLength(text string) string {
	if storedLength.MatchString(text) || span.ReplaceAllString(text, "") != "" {
		return text
	}
	sum := new(big.Rat)
	for _, match := range span.FindAllStringSubmatch(text, -1) {
		count, ok := new(big.Rat).SetString(strings.Join(strings.Fields(match[1]), ""))
		unit := unitOf(match[2])
		if !ok || unit == 0 {
			return text
		}
		sum.Add(sum, count.Mul(count, big.NewRat(int64(unit), int64(time.Second))))
	}
	if !sum.IsInt() || !sum.Num().IsInt64() {
		return text
	}
	seconds, plain := sum.Num().Int64(), ""
	for i, count := range []int64{seconds / 3600, seconds / 60 % 60, seconds % 60} {
		if count > 0 {
			plain += fmt.Sprintf("%d%c", count, "hms"[i])
		}
	}
	return plain
}

// unitOf returns 0 for an unknown name.
func unitOf(name string) time.Duration {
	for unit, names := range units {
		if name != "M" && slices.Contains(strings.Fields(names), strings.ToLower(name)) {
			return unit
		}
	}
	return 0
}
