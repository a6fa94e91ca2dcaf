package ftqueue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

func (j *Job) decode(body []byte, args any) error {
	if body = bytes.TrimSpace(body); len(body) == 0 {
		body = []byte("{}")
	}
	if body[0] != '{' || !json.Valid(body) {
		return Reject(errors.New("its body is not a JSON object"))
	}
	j.flow.noteNumbers(body)
	if err := decodeArgs(body, j.Topic != "", j.Headers[typedHeader], args); err != nil {
		return misfit("its arguments do not fit: %w", err)
	}
	return nil
}

// Each name of an unknown field costs a pass over the body.
const mostUnknown = 100

// decodeArgs refuses an unknown field, because an argument must not vanish. But it ignores one that is empty,
// or that the header typed notes as a default. An event can have any: its publisher cannot know what subscribers read.
func decodeArgs(body []byte, isEvent bool, typed string, args any) error {
	if isEvent {
		return unmarshal(body, args)
	}
	// Only the decoder knows which fields a type has, and it names just the first that is unknown.
	var unknown []string
	for rest, target := body, args; ; target = reflect.New(reflect.TypeOf(args).Elem()).Interface() {
		decoder := json.NewDecoder(bytes.NewReader(rest))
		decoder.DisallowUnknownFields()
		err := decodeExactly(decoder, rest, target)
		if err == nil && unknown == nil {
			return nil
		}
		quoted, isUnknown := strings.CutPrefix(fmt.Sprint(err), "json: unknown field ")
		if !isUnknown {
			// The rest can lack a known field that has the name of an unknown one.
			return cmp.Or(err, unmarshal(body, args))
		}
		name, _ := strconv.Unquote(quoted)
		if slices.Contains(unknown, name) || len(unknown) == mostUnknown {
			return err
		}
		unknown = append(unknown, name)
		var tree any
		_ = unmarshal(body, &tree)
		dropIgnored(tree, unknown, defaultsOf(typed))
		rest, _ = marshal(tree)
	}
}

var className = regexp.MustCompile(`/[^/.]*\.`)

// defaultsOf returns the paths that a sender in Python has noted, such as "pet/toy" for "pet/Dog.toy".
func defaultsOf(typed string) (paths []string) {
	var header []struct{ Defaults []string }
	// The other elements are texts, which the decoder passes over.
	_ = json.Unmarshal([]byte(typed), &header)
	for _, element := range header {
		for _, path := range element.Defaults {
			paths = append(paths, className.ReplaceAllString(path, "/"))
		}
	}
	return paths
}

// dropIgnored removes the fields with these names that are empty, or have one of the paths. Those start at this tree.
func dropIgnored(tree any, names, paths []string) {
	switch tree := tree.(type) {
	case []any:
		for _, element := range tree {
			dropIgnored(element, names, paths)
		}
	case map[string]any:
		below := map[string][]string{}
		for _, path := range paths {
			key, rest, _ := strings.Cut(path, "/")
			if _, has := tree[key]; has {
				below[key] = append(below[key], rest)
			}
		}
		for key, field := range tree {
			switch {
			case slices.Contains(names, key) && (isEmpty(field) || slices.Contains(below[key], "")):
				delete(tree, key)
			case len(below) == 0:
				// This is a map, and paths leave out its keys.
				dropIgnored(field, names, paths)
			default:
				dropIgnored(field, names, below[key])
			}
		}
	}
}

func isEmpty(field any) bool {
	v := reflect.ValueOf(field)
	return field == nil || v.IsZero() || ((v.Kind() == reflect.Slice || v.Kind() == reflect.Map) && v.Len() == 0)
}
