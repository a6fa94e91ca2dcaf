package ftqueuetest

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"ftqueue/internal/cron"
)

type cronField struct {
	name                     string
	least, most, longestStep int
	names                    []string
}

const day, month, weekday = 2, 3, 4

var (
	cronFields = []cronField{
		{"minute", 0, 59, 60, nil},
		{"hour", 0, 23, 24, nil},
		{"day of month", 1, 31, 31, nil},
		{"month", 1, 12, 12, strings.Fields("JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")},
		{"day of week", 0, 7, 7, strings.Fields("SUN MON TUE WED THU FRI SAT")},
	}
	cronEntry  = regexp.MustCompile(`^(?:\*|(\w+)(?:-(\w+))?)?(?:/(\d+))?$`)
	nthWeekday = regexp.MustCompile(`^(\w+)(#[1-5L]|L)$`)
)

// cronMistake says what is wrong with a cron in its plain form. docs/reference/jobs.md has the rules.
func cronMistake(times string) string {
	texts := strings.Fields(strings.ToUpper(times))
	switch {
	case len(times) > 200:
		return "is longer than 200 bytes"
	case cron.Interval(times) > 0:
		return ""
	case strings.HasPrefix(times, "@every"):
		return "has an invalid interval: give numbers with units that make whole seconds, from 1 s to 366 days, as in '@every 1h30m' or '@every 7d'"
	case len(texts) != len(cronFields):
		return "needs 5 fields: minute, hour, day of month, month and day of week"
	}
	values := make([][]int, len(texts))
	for place, field := range cronFields {
		for entry := range strings.SplitSeq(texts[place], ",") {
			more := cronValues(place, entry)
			if more == nil {
				return fmt.Sprintf("has an invalid %s: use %d to %d, *, a list, a rising range or a step", field.name, field.least, field.most)
			}
			values[place] = append(values[place], more...)
		}
	}
	hasDay := func(m int) bool {
		return slices.Min(values[day]) <= time.Date(2024, time.Month(m+1), 0, 0, 0, 0, 0, time.UTC).Day()
	}
	// With a day of week, a day needs to match only one of the two fields.
	if strings.ContainsAny(texts[weekday][:1], "*?") && !slices.ContainsFunc(values[month], hasDay) {
		return "never occurs: none of its months has such a day"
	}
	return ""
}

// cronValues returns nil if the entry is invalid.
func cronValues(place int, entry string) (values []int) {
	field := cronFields[place]
	if (entry == "?" && (place == day || place == weekday)) || (entry == "L" && place == day) {
		entry = "*"
	}
	if place == weekday {
		entry = nthWeekday.ReplaceAllString(entry, "$1")
	}
	parts := cronEntry.FindStringSubmatch(entry)
	if parts == nil {
		return nil
	}
	first, last := field.number(parts[1], field.least), field.number(parts[2], field.most)
	if parts[1] != "" && parts[2]+parts[3] == "" {
		last = first
	}
	if place == weekday && first != last {
		// Sunday is 0 or 7, whichever makes a range rise.
		first, last = first%7, cmp.Or(last, 7)
	}
	step, _ := strconv.Atoi(cmp.Or(parts[3], "1"))
	for value := first; first >= 0 && value <= last && step >= 1 && step <= field.longestStep; value += step {
		values = append(values, value)
	}
	return values
}

// number returns -1 if the word is not a value of the field.
func (f cronField) number(word string, ifEmpty int) int {
	value, err := strconv.Atoi(cmp.Or(word, strconv.Itoa(ifEmpty)))
	if err != nil {
		value = f.least + slices.Index(f.names, word)
	}
	if value < f.least || value > f.most {
		return -1
	}
	return value
}
