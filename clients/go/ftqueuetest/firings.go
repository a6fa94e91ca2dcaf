package ftqueuetest

import (
	"slices"
	"strings"
	"time"

	"ftqueue/api"
	"ftqueue/internal/cron"
)

// A long advance of a short interval must not fill the test's memory.
const mostFirings = 100

type firing struct {
	time        time.Time
	queue, name string
}

func (f *Fake) firingsUntil(end time.Time) (all []firing) {
	for _, q := range byName(f.queues) {
		for _, s := range byName(q.schedules) {
			for _, at := range timesOf(s, f.now, end) {
				all = append(all, firing{at, q.Name, s.Name})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b firing) int { return a.time.Compare(b.time) })
	return all
}

func (f *Fake) fire(one firing) {
	q := f.queues[one.queue]
	if q == nil {
		return
	}
	s := q.schedules[one.name]
	item := value(s.Item)
	item.Delay, item.KeyScope = new(time.Duration), scopeOf(item, "")
	live := filter(q.jobs, func(j *job) bool {
		return item.Key != "" && j.hasKey(item.Key, item.KeyScope) && j.State != api.StateDead
	})
	if len(live) == 0 {
		q.kept[item.Key] = filter(q.kept[item.Key], func(k keptKey) bool { return !overlap(k.scope, item.KeyScope) })
	}
	// A flow frees its key for sends, but not for schedules.
	isSkipped := slices.ContainsFunc(live, (*job).hasSaved)
	if !isSkipped {
		done, err := f.push([]api.Batch{{Queue: q.Name, Items: []api.NewItem{item}}}, nil, nil)
		if err != nil {
			return
		}
		isSkipped = done.Skipped > 0
	}
	if isSkipped {
		s.Skipped, s.LastSkippedTime = s.Skipped+1, f.now
	} else {
		s.LastTime = f.now
	}
	q.schedules[one.name] = s
}

// timesOf returns the last of those after start, up to end. docs/reference/jobs.md has the rules for summer time.
func timesOf(s api.Schedule, start, end time.Time) (times []time.Time) {
	if length := cron.Interval(s.Cron); length > 0 {
		seconds := int64(length / time.Second)
		first := max(start.Unix()/seconds, end.Unix()/seconds-mostFirings) + 1
		for at := time.Unix(first*seconds, 0); !at.After(end); at = at.Add(length) {
			times = append(times, at)
		}
		return times
	}
	table, zone := newTimetable(s.Cron), cron.Zone(s.TimeZone)
	wallOf := func(at time.Time) time.Time {
		_, offset := at.In(zone).Zone()
		return at.UTC().Add(time.Duration(offset) * time.Second)
	}
	// It begins early, because the start can lie in an hour that is repeated.
	at := start.Truncate(time.Minute).Add(-3 * time.Hour)
	for reached := wallOf(at); !at.After(end); at = at.Add(time.Minute) {
		wall, fires := wallOf(at), false
		if table.hasAllHours {
			reached = wall.Add(-time.Minute)
		}
		for reached.Before(wall) {
			reached = reached.Add(time.Minute)
			fires = fires || table.has(reached)
		}
		if fires && at.After(start) {
			times = append(times[max(len(times)+1-mostFirings, 0):], at)
		}
	}
	return times
}

// A timetable is a valid cron with five fields.
type timetable struct {
	fields      []string
	values      [5][]int
	hasAllHours bool
}

func newTimetable(times string) timetable {
	t := timetable{fields: strings.Fields(strings.ToUpper(times))}
	for place, field := range t.fields {
		for entry := range strings.SplitSeq(field, ",") {
			t.values[place] = append(t.values[place], cronValues(place, entry)...)
		}
	}
	t.hasAllHours = len(slices.Compact(slices.Sorted(slices.Values(t.values[1])))) == 24
	return t
}

func (t timetable) has(wall time.Time) bool {
	if !slices.Contains(t.values[0], wall.Minute()) || !slices.Contains(t.values[1], wall.Hour()) || !slices.Contains(t.values[month], int(wall.Month())) {
		return false
	}
	endsWithin := func(days int) bool { return wall.AddDate(0, 0, days).Month() != wall.Month() }
	hasDay := slices.ContainsFunc(strings.Split(t.fields[day], ","), func(entry string) bool {
		return slices.Contains(cronValues(day, entry), wall.Day()) && (entry != "L" || endsWithin(1))
	})
	hasWeekday := slices.ContainsFunc(strings.Split(t.fields[weekday], ","), func(entry string) bool {
		if nth := nthWeekday.FindStringSubmatch(entry); nth != nil {
			if last := entry[len(entry)-1]; (last == 'L' && !endsWithin(7)) || (last != 'L' && int(last-'1') != (wall.Day()-1)/7) {
				return false
			}
		}
		return slices.ContainsFunc(cronValues(weekday, entry), func(value int) bool { return value%7 == int(wall.Weekday()) })
	})
	if t.fields[day][0] == '*' || t.fields[weekday][0] == '*' {
		return hasDay && hasWeekday
	}
	return hasDay || hasWeekday
}
