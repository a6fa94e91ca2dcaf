package ftqueuetest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ftqueue"
	"ftqueue/api"
	"ftqueue/internal/cron"
)

const (
	halfDay, year = 12 * time.Hour, 366 * 24 * time.Hour
	maxBody       = 1 << 20
)

func refusal(code, reason, message string) *ftqueue.Error {
	return &ftqueue.Error{Code: code, Reason: reason, Message: message, Outcome: ftqueue.OutcomeExecuted}
}

func unsupported(what string) error {
	message := "the fake lacks " + what + ": test it on a real cluster"
	return &ftqueue.Error{Code: "unimplemented", Reason: "METHOD_UNKNOWN", Message: message, Outcome: ftqueue.OutcomeNotExecuted}
}

// demand refuses a value as a cluster does, with its reason and the field's name. cmp.Or gives the first of several refusals.
func demand(holds bool, field, why string) error {
	if holds {
		return nil
	}
	return &ftqueue.Error{Code: "invalid_argument", Reason: "FIELD_OUT_OF_RANGE", Message: field + " " + why, Outcome: ftqueue.OutcomeNotExecuted}
}

// inRange accepts a field that is not set. The cluster rounds durations up, so 1 ns is as good as its unit.
func inRange[T cmp.Ordered](field string, value *T, least, most T) error {
	if value == nil || (least <= *value && *value <= most) {
		return nil
	}
	return demand(false, field, fmt.Sprintf("is out of its range: %v to %v", least, most))
}

func checkName(field, name string) error {
	return demand(name != "" && len(name) <= 100, field, "must have 1 to 100 bytes")
}

func textBytes(texts map[string]string) (sum int) {
	for key, text := range texts {
		sum += len(key) + len(text)
	}
	return sum
}

func checkItem(n api.NewItem, now time.Time, most int) error {
	body := len(n.Body) + len(n.Text)
	isNear := n.DueTime.Unix() >= 0 && !n.DueTime.After(now.Add(year))
	return cmp.Or(
		demand(len(n.Body) == 0 || n.Text == "", "text", "is set as well as body"),
		demand(len(n.Body) <= maxBody, "body", "has more than 1 MiB"),
		demand(len(n.Text) <= maxBody, "text", "has more than 1 MiB"),
		inRange("headers", new(len(n.Headers)), 0, 16),
		demand(body+textBytes(n.Headers) <= most, "body", fmt.Sprintf("and headers can have up to %d bytes", most)),
		demand(len(n.Group) <= 100, "group", "is longer than 100 bytes"),
		demand(len(n.Key) <= 100, "key", "is longer than 100 bytes"),
		inRange("priority", &n.Priority, -9, 9),
		inRange("delay", n.Delay, 0, year),
		inRange("ttl", n.TTL, 1, year),
		inRange("max_age", n.MaxAge, time.Second, year),
		demand(n.MaxAge == nil || n.TTL == nil, "max_age", "is set as well as ttl"),
		demand(len(n.KeyScope) <= 100, "key_scope", "is longer than 100 bytes"),
		demand(n.Key != "" || n.KeyScope == "", "key_scope", "is set, but key is not"),
		demand(n.Key != "" || !n.Replace, "replace", "is set, but key is not"),
		demand(n.DueTime.IsZero() || n.Delay == nil, "due_time", "is set as well as delay"),
		demand(n.DueTime.IsZero() || isNear, "due_time", "is before 1970, or more than 366 days ahead"),
	)
}

func checkBatch(batch api.Batch, now time.Time) error {
	err := checkName("queue", batch.Queue)
	if batch.Topic != "" {
		err = cmp.Or(checkName("topic", batch.Topic), demand(!strings.Contains(batch.Topic, "*"), "topic", "cannot have *"))
	}
	for _, item := range batch.Items {
		err = cmp.Or(err, checkItem(item, now, maxBody+4096))
	}
	return cmp.Or(err, inRange("items", new(len(batch.Items)), 1, 100))
}

func checkSettings(r *api.SetQueueRequest) error {
	p := value(r.Policy)
	checkRate := func(field string, rate api.Rate) error {
		period := value(rate.Period)
		isWhole := period > 0 && period <= year && period%time.Second == 0
		return demand(isWhole || rate.Count == 0, field, "must be whole seconds, from 1 s to 366 days")
	}
	checkKeys := func(field string, keys []string) error {
		isWrong := func(key string) bool { return key == "" || len(key) > 1000 }
		return demand(len(keys) <= 200 && !slices.ContainsFunc(keys, isWrong), field, "can have 200 keys of 1 to 1,000 bytes")
	}
	isGiven := func(key string) bool { _, has := r.Annotations[key]; return has }
	isNoTask := func(name string) bool { return name == "" || len(name) > 89 }
	isNoSetting := func(name string) bool {
		return name != "*" && !settingFields(&api.SetQueueRequest{Policy: new(api.Policy)})[name].IsValid()
	}
	return cmp.Or(
		checkName("queue", r.Queue),
		demand(!slices.ContainsFunc(slices.Collect(maps.Keys(r.OnFailure)), isNoTask), "on_failure", "can have names of 1 to 89 bytes"),
		demand(!slices.ContainsFunc(slices.Collect(maps.Keys(r.TaskAttempts)), isNoTask), "task_attempts", "can have names of 1 to 89 bytes"),
		inRange("task_attempts", new(slices.Max(slices.AppendSeq([]uint32{0}, maps.Values(r.TaskAttempts)))), 0, 1_000_000),
		demand(!r.AsOverride || len(r.Annotations)+len(r.RemoveAnnotations)+len(r.OnFailure)+len(r.TaskAttempts) == 0,
			"as_override", "is set, but annotations, on_failure and task_attempts cannot be overrides"),
		demand(!slices.ContainsFunc(r.ClearOverrides, isNoSetting), "clear_overrides", "has a name that no setting has"),
		demand(!r.DefaultAttempts || *cmp.Or(r.MaxAttempts, new(uint32(20))) == 20, "default_attempts", "is set, but max_attempts is not 20"),
		inRange("policy.rate.burst", new(value(p.Rate).Burst), 0, value(p.Rate).Count),
		inRange("policy.rate_per_group.burst", new(value(p.RatePerGroup).Burst), 0, value(p.RatePerGroup).Count),
		inRange("lease_duration", r.LeaseDuration, 1, halfDay),
		inRange("max_attempts", r.MaxAttempts, 0, 1_000_000),
		inRange("policy.max_items", p.MaxItems, 0, 1<<48-1),
		inRange("policy.max_bytes", p.MaxBytes, 0, 1<<48-1),
		inRange("policy.retry_delay", p.RetryDelay, 1, halfDay),
		inRange("policy.max_retry_delay", p.MaxRetryDelay, 1, halfDay),
		inRange("policy.keep_keys", p.KeepKeys, 0, year),
		inRange("policy.keep_dead", p.KeepDead, 0, year),
		inRange("policy.max_age", p.MaxAge, 0, year),
		inRange("policy.max_idle", p.MaxIdle, 0, year),
		inRange("policy.key_window", p.KeyWindow, 0, year),
		checkRate("policy.rate.period", value(p.Rate)),
		checkRate("policy.rate_per_group.period", value(p.RatePerGroup)),
		demand(p.Rate == nil || p.MaxPerHour == nil || *p.MaxPerHour == perHour(*p.Rate), "policy.max_per_hour", "differs from policy.rate"),
		demand(len(value(p.DeadQueue)) <= 100, "policy.dead_queue", "is longer than 100 bytes"),
		demand(value(p.DeadQueue) != r.Queue, "policy.dead_queue", "is the queue itself"),
		demand(!r.MustExist || !r.MustBeNew, "must_be_new", "is set as well as must_exist"),
		checkKeys("annotations", slices.Collect(maps.Keys(r.Annotations))),
		checkKeys("remove_annotations", r.RemoveAnnotations),
		demand(!slices.ContainsFunc(r.RemoveAnnotations, isGiven), "remove_annotations", "has a key to set"),
	)
}

func checkWait(r *api.SaveRequest) error {
	wait := value(r.WaitFor)
	return cmp.Or(
		demand(r.WaitFor == nil || r.Wait == nil, "wait_for", "is set as well as wait"),
		demand(len(wait.Name) <= 100, "wait_for.name", "is longer than 100 bytes"),
		demand(r.WaitFor == nil || wait.Name != "" || wait.Timeout != nil, "wait_for.timeout", "must be set for a sleep"),
		inRange("wait_for.timeout", wait.Timeout, 0, year),
	)
}

func checkSignal(r *api.SendSignalRequest) error {
	return cmp.Or(
		checkName("name", r.Name),
		demand(len(r.Body) == 0 || r.Text == "", "text", "is set as well as body"),
		demand(len(r.Body) <= 16<<10, "body", "has more than 16 KiB"),
		demand(len(r.Text) <= 16<<10, "text", "has more than 16 KiB"),
		demand(len(r.OneTimeName) <= 64, "one_time_name", "is longer than 64 bytes"),
	)
}

func checkSubscription(s api.Subscription) error {
	isWildcard := func(part string) bool { return part == "#" || part == ">" || part == "+" }
	return cmp.Or(
		checkName("subscription.queue", s.Queue),
		checkName("subscription.pattern", s.Pattern),
		demand(!strings.Contains(strings.TrimSuffix(s.Pattern, "*"), "*"), "subscription.pattern", "has * before its end"),
		demand(!slices.ContainsFunc(strings.Split(strings.ReplaceAll(s.Pattern, "/", "."), "."), isWildcard), "subscription.pattern", "has another broker's wildcard: use * at its end"),
	)
}

func checkSchedule(s api.Schedule) error {
	times, zone := cron.Plain(s.Cron)
	item, mistake := value(s.Item), cronMistake(times)
	agrees := zone == "" || (cron.Zone(zone) != nil && (s.TimeZone == "" || strings.EqualFold(s.TimeZone, zone)))
	return cmp.Or(
		checkName("schedule.queue", s.Queue),
		checkName("schedule.name", s.Name),
		demand(mistake == "", "schedule.cron", mistake),
		demand(agrees, "schedule.cron", "has an unknown time zone, or another than time_zone"),
		demand(cron.Zone(s.TimeZone) != nil, "schedule.time_zone", "is not a known time zone"),
		demand(item.Delay == nil, "schedule.item.delay", "is set, but the schedule gives the time"),
		demand(item.DueTime.IsZero(), "schedule.item.due_time", "is set, but the schedule gives the time"),
		checkItem(item, time.Time{}, 32<<10),
	)
}

// value returns the zero value for a field that is not set.
func value[T any](field *T) T { return *cmp.Or(field, new(T)) }
