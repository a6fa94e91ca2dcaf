package ftqueuetest

import (
	"math"
	"time"
)

// A pace spreads deliveries evenly over whole seconds. It has counted so many of them since its start.
type pace struct {
	rate  rate
	start time.Time
	count int
	// Instead, with a burst: the deliveries within the period, and when the whole burst is available again.
	recent   []time.Time
	refilled time.Time
}

type rate struct {
	count, burst uint32
	period       time.Duration
}

func (r rate) step() time.Duration { return r.period / time.Duration(r.count) }

func (p pace) within(now time.Time) []time.Time {
	return filter(p.recent, func(at time.Time) bool { return now.Sub(at) < p.rate.period })
}

func (p pace) allows(now time.Time) bool {
	if p.rate.burst == 0 {
		return !now.Before(p.start.Add(p.share(math.Floor)))
	}
	return len(p.within(now)) < int(p.rate.count) && p.refilled.Sub(now) <= time.Duration(p.rate.burst-1)*p.rate.step()
}

// share is the time that the deliveries have used up.
func (p pace) share(round func(float64) float64) time.Duration {
	return time.Duration(round(float64(p.count)*p.rate.period.Seconds()/float64(p.rate.count))) * time.Second
}

// rates returns those that limit a group, by the names of their paces.
func (q *queue) rates(group string) map[string]rate {
	p, rates := q.Policy, map[string]rate{}
	if p.Rate != nil {
		rates[""] = rate{p.Rate.Count, p.Rate.Burst, *p.Rate.Period}
	} else if *p.MaxPerHour > 0 {
		rates[""] = rate{*p.MaxPerHour, 0, time.Hour}
	}
	if group != "" && p.RatePerGroup != nil {
		rates[group] = rate{p.RatePerGroup.Count, p.RatePerGroup.Burst, *p.RatePerGroup.Period}
	}
	return rates
}

// allows reports whether the rates allow a delivery of this group.
func (q *queue) allows(group string, now time.Time) bool {
	for _, name := range []string{"", group} {
		if p, has := q.paces[name]; has && !p.allows(now) {
			return false
		}
	}
	return true
}

// pacedGroup is empty if the job's next delivery is exempt from its group's rate.
func (q *queue) pacedGroup(j *job) string {
	if j.wakes && value(q.Policy.ExemptWakes) {
		return ""
	}
	return j.Group
}

// spend returns the names of the paces that have counted the delivery.
func (q *queue) spend(group string, now time.Time) (names []string) {
	for name, rate := range q.rates(group) {
		p, has := q.paces[name]
		// Without a burst, unused time is not saved up.
		if !has || (rate.burst == 0 && !now.Before(p.start.Add(p.share(math.Ceil)))) {
			p = pace{rate: rate, start: now}
		}
		if rate.burst > 0 {
			p.recent, p.refilled = append(p.within(now), now), later(p.refilled, now).Add(rate.step())
		}
		p.count++
		q.paces[name], names = p, append(names, name)
	}
	return names
}

func (q *queue) refund(names []string) {
	for _, name := range names {
		if p := q.paces[name]; p.count > 0 {
			if p.count--; len(p.recent) > 0 {
				p.recent, p.refilled = p.recent[:len(p.recent)-1], p.refilled.Add(-p.rate.step())
			}
			q.paces[name] = p
		}
	}
}
