package wire

import (
	"math/rand"
	"reflect"
	"testing"
	"testing/quick"
	"time"

	"ftqueue/api"
)

// fill leaves about a third of the fields unset.
func fill(random *rand.Rand, value reflect.Value) {
	switch {
	case random.Intn(3) == 0 && value.Type() != reflect.TypeFor[[]byte]():
	case value.Type() == reflect.TypeFor[time.Time]():
		value.Set(reflect.ValueOf(time.Unix(0, int64(random.Uint64()))))
	case value.Kind() == reflect.Pointer:
		value.Set(reflect.New(value.Type().Elem()))
		fill(random, value.Elem())
		// Protobuf cannot tell an empty list from none.
		if list := value.Elem(); list.Kind() == reflect.Slice && list.Len() == 0 {
			value.SetZero()
		}
	case value.Kind() == reflect.Struct:
		for i := range value.NumField() {
			fill(random, value.Field(i))
		}
	case value.Kind() == reflect.Slice:
		value.Set(reflect.MakeSlice(value.Type(), 1+random.Intn(3), 3))
		for i := range value.Len() {
			fill(random, value.Index(i))
		}
	case value.Type() == reflect.TypeFor[map[string]bool]():
		value.Set(reflect.ValueOf(map[string]bool{"on": true, "off": false}))
	case value.Type() == reflect.TypeFor[map[string]uint32]():
		value.Set(reflect.ValueOf(map[string]uint32{"some": random.Uint32(), "none": 0}))
	case value.Kind() == reflect.Map:
		value.Set(reflect.ValueOf(map[string]string{"": "é", "key": ""}))
	default:
		drawn, _ := quick.Value(value.Type(), random)
		value.Set(drawn)
	}
}

func TestEveryMessageComesBackEqualAndDamageCausesNoPanic(t *testing.T) {
	for seed := range int64(30) {
		random := rand.New(rand.NewSource(seed))
		for method := range reflect.TypeFor[api.Client]().Methods() {
			for _, kind := range []reflect.Type{method.Type.In(2), method.Type.Out(0).Elem()} {
				sent, got := reflect.New(kind), reflect.New(kind).Interface()
				fill(random, sent.Elem())
				data := Marshal(sent.Interface())
				if err := Unmarshal(data, got); err != nil || !reflect.DeepEqual(got, sent.Interface()) {
					t.Fatalf("seed %d: %v\nsent %+v\ngot %+v", seed, err, sent, got)
				}
				if len(data) > 0 && Unmarshal(data[:len(data)-1], got) == nil {
					t.Fatalf("seed %d: a truncated %v was accepted", seed, kind)
				}
				for range min(len(data), 10) {
					data[random.Intn(len(data))] = byte(random.Int())
					_ = Unmarshal(data, got)
				}
			}
		}
	}
}

func TestPackedNumbersAndUnknownFields(t *testing.T) {
	var got api.PushResponse
	err := Unmarshal([]byte("\x78\x81\x01"+"\x7912345678"+"\x7a\x01x"+"\x7d1234"+"\x0a\x03\x01\xac\x02"), &got)
	if err != nil || !reflect.DeepEqual(got, api.PushResponse{IDs: []uint64{1, 300}}) {
		t.Fatal(got, err)
	}
}

func TestAListBehindAPointerKeepsAllItsEntries(t *testing.T) {
	var sent, read struct {
		Names *[]string `wire:"1"`
	}
	sent.Names = &[]string{"a", "b"}
	if err := Unmarshal(Marshal(&sent), &read); err != nil || !reflect.DeepEqual(sent, read) {
		t.Fatal(read.Names, err)
	}
}
