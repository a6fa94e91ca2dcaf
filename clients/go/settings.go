package ftqueue

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"regexp"
	"strings"
	"time"

	"ftqueue/api"
)

// settings has some settings of a queue as JSON, by name. Both are as in the notes of all libraries.
type settings map[string]string

var wordBreak = regexp.MustCompile(`\B[A-Z]`)

// settingFields returns the request's pointers by name. It needs a Policy.
func settingFields(r *api.SetQueueRequest) map[string]reflect.Value {
	of := func(field any) reflect.Value { return reflect.ValueOf(field).Elem() }
	found := map[string]reflect.Value{"paused": of(&r.Paused), "lease": of(&r.LeaseDuration), "max_attempts": of(&r.MaxAttempts)}
	for field, pointer := range of(r.Policy).Fields() {
		found[strings.ToLower(wordBreak.ReplaceAllString(field.Name, "_$0"))] = pointer
	}
	delete(found, "max_per_hour")
	return found
}

// settingsIn returns those that the request sets. With all, the others are there too, as zero.
func settingsIn(r api.SetQueueRequest, all bool) settings {
	r.Policy = new(value(r.Policy))
	// These two are one setting.
	if p := r.Policy; p.Rate == nil && p.MaxPerHour != nil {
		p.Rate = &api.Rate{Count: *p.MaxPerHour, Period: new(time.Hour)}
	}
	found := settings{}
	for name, field := range settingFields(&r) {
		if field.IsNil() && all {
			field = reflect.New(field.Type().Elem())
		}
		if !field.IsNil() {
			encoded, _ := marshal(plainSetting(field.Elem().Interface()))
			found[name] = string(encoded)
		}
	}
	return found
}

func plainSetting(setting any) any {
	switch s := setting.(type) {
	case time.Duration:
		// As the cluster rounds it.
		return math.Ceil(s.Seconds())
	case api.Rate:
		if s.Count == 0 {
			return []int{0, 3600}
		}
		if s.Burst == 0 {
			return []any{s.Count, value(s.Period).Seconds()}
		}
		return []any{s.Count, value(s.Period).Seconds(), s.Burst}
	}
	return setting
}

// settingsOf returns the values that hold, and those that would without overrides.
func settingsOf(q api.Queue) (holding, plain settings) {
	holding = settingsIn(api.SetQueueRequest{Paused: &q.Paused, LeaseDuration: q.LeaseDuration, MaxAttempts: &q.MaxAttempts, Policy: q.Policy}, true)
	if o := q.Overrides; o != nil {
		return holding, settingsIn(api.SetQueueRequest{Paused: &o.Paused, LeaseDuration: o.LeaseDuration, MaxAttempts: &o.MaxAttempts, Policy: o.Policy}, true)
	}
	return holding, holding
}

// request fails for a name or a value that makes no sense, which a note can have.
func (s settings) request(queue string) (api.SetQueueRequest, error) {
	r := api.SetQueueRequest{Queue: queue, Policy: new(api.Policy)}
	fields := settingFields(&r)
	for name, text := range s {
		field, known := fields[name]
		if !known {
			return r, invalid("a queue has no setting %.100q", name)
		}
		field.Set(reflect.New(field.Type().Elem()))
		if err := readSetting([]byte(text), field.Interface()); err != nil {
			return r, invalid("%s cannot be %.100s: %v", name, text, err)
		}
	}
	return r, nil
}

func readSetting(encoded []byte, target any) (err error) {
	var seconds float64
	switch t := target.(type) {
	case *time.Duration:
		err = json.Unmarshal(encoded, &seconds)
		*t = time.Duration(seconds * float64(time.Second))
	case *api.Rate:
		err = json.Unmarshal(encoded, &[]any{&t.Count, &seconds, &t.Burst})
		t.Period = new(time.Duration(seconds * float64(time.Second)))
	default:
		err = json.Unmarshal(encoded, target)
	}
	if string(encoded) == "null" {
		return errors.New("it has no value")
	}
	return err
}

// hasLimit reports whether jobs could run too fast or too often without these settings.
func (s settings) hasLimit() bool {
	r, _ := s.request("")
	p := r.Policy
	return value(p.Rate).Count > 0 || value(p.RatePerGroup).Count > 0 || value(p.MaxLeased) > 0 || value(r.Paused) || value(r.MaxAttempts) == 1
}
