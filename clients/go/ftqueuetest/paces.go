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
	// Instead, with a burst: its slots that are held. They also stay while the rate has none.
	held []slot
}

// A burst has as many slots, which share the rate. A short one serves one delivery more in a period than the others.
type slot struct {
	until   time.Time
	isShort bool
}

type rate struct {
	count, burst uint32
	period       time.Duration
}

// hasBurst is false for the share of a second, which can go at once anyway.
func (r rate) hasBurst() bool {
	return float64(r.burst) > math.Ceil(float64(r.count)/r.period.Seconds())
}

func (r rate) newSlot(isShort bool, now time.Time) slot {
	rounds := time.Duration(r.count / r.burst)
	if isShort {
		rounds++
	}
	return slot{now.Add(r.period / rounds), isShort}
}

func (p pace) heldAt(now time.Time) []slot {
	return filter(p.held, func(s slot) bool { return s.until.After(now) })
}

func (p pace) allows(now time.Time) bool {
	if p.rate.hasBurst() {
		return len(p.heldAt(now)) < int(p.rate.burst)
	}
	return !now.Before(p.start.Add(p.share(math.Floor)))
}

// under returns the pace of another rate. A spent burst stays spent, but no slot is held longer than a new one would be.
func (p pace) under(r rate, now time.Time) pace {
	held, last := p.heldAt(now), map[bool]time.Time{}
	if r.hasBurst() {
		for _, s := range held {
			last[s.isShort] = later(last[s.isShort], s.until)
		}
		for at, s := range held {
			if held[at] = r.newSlot(s.isShort, now); last[s.isShort].Before(held[at].until) {
				held[at].until = last[s.isShort]
			}
		}
	}
	return pace{rate: r, held: held}
}

// changeRates follows a change of the settings.
func (q *queue) changeRates(now time.Time) {
	for name, p := range q.paces {
		if r, has := q.rates(name)[name]; !has {
			delete(q.paces, name)
		} else if r != p.rate {
			q.paces[name] = p.under(r, now)
		}
	}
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
		p := q.paces[name]
		if p.rate = rate; rate.hasBurst() {
			held := p.heldAt(now)
			short := filter(held, func(s slot) bool { return s.isShort })
			p.held = append(held, rate.newSlot(len(short) < int(rate.count%rate.burst), now))
		} else if !now.Before(p.start.Add(p.share(math.Ceil))) {
			// Unused time is not saved up.
			p.start, p.count = now, 0
		}
		p.count++
		q.paces[name], names = p, append(names, name)
	}
	return names
}

func (q *queue) refund(names []string) {
	for _, name := range names {
		if p := q.paces[name]; p.count > 0 {
			if p.count--; p.rate.hasBurst() && len(p.held) > 0 {
				p.held = p.held[:len(p.held)-1]
			}
			q.paces[name] = p
		}
	}
}
