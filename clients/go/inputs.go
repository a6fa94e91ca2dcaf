package ftqueue

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Further fields and longer paths are not checked, because the checkpoint is small.
const maxFields, longestPath = 24, 80

// fields has a hash for each path in the arguments of some children, such as "pages[].size".
// The hashes are sums, so the order of keys does not count. Nor does the order in a list, which can come from a map.
type fields map[string]uint32

// difference returns a path whose values differ. It ignores a path that only one side has: a deploy has added or removed it.
func (f fields) difference(earlier fields) string {
	for _, path := range slices.Sorted(maps.Keys(earlier)) {
		if sum, has := f[path]; has && sum != earlier[path] {
			return path
		}
	}
	return ""
}

// checksOnlyCount is true if a correct run can miss the hashes of a spawn's entry. A worker of 0.6.0 gave a due time in its
// machine's zone. It could also round each number in an interface to a float64, and its entry does not say whether it did.
func (f *flow) checksOnlyCount(e *entry) bool { return e.Head != nil && f.readsOtherwise }

// A tally computes fields. It has room for all paths of an earlier run, so new ones cannot displace those.
type tally struct {
	sums, earlier fields
	added         int
}

func newTally(earlier fields) *tally { return &tally{sums: fields{}, earlier: earlier} }

func (t *tally) addChild(position int, child NewJob) {
	var args map[string]any
	decoder := json.NewDecoder(bytes.NewReader(child.Body))
	decoder.UseNumber()
	_ = decoder.Decode(&args)
	t.add(position, "(task)", child.Task)
	t.addObject(position, "", args)
}

func (t *tally) addObject(position int, prefix string, object map[string]any) {
	// Plain values come first, so that a large map does not take all the room.
	for _, wantsPlain := range []bool{true, false} {
		for _, key := range slices.Sorted(maps.Keys(object)) {
			if _, isObject := object[key].(map[string]any); isObject != wantsPlain {
				t.add(position, prefix+key, object[key])
			}
		}
	}
}

func (t *tally) add(position int, path string, value any) {
	switch inner := value.(type) {
	case map[string]any:
		t.addObject(position, path+".", inner)
		return
	case []any:
		for _, member := range inner {
			t.add(position, path+"[]", member)
		}
		value = json.Number(fmt.Sprint(len(inner)))
	}
	sum, has := t.sums[path]
	if _, isEarlier := t.earlier[path]; !has && !isEarlier {
		if len(t.earlier)+t.added >= maxFields || len(path) > longestPath {
			return
		}
		t.added++
	}
	// A zero value adds nothing, so omitempty makes no difference.
	if value != nil && value != false && value != "" && value != json.Number("0") {
		hash := sha256.Sum256(fmt.Appendf(nil, "%d %v", position, value))
		sum += binary.BigEndian.Uint32(hash[:])
	}
	t.sums[path] = sum
}
