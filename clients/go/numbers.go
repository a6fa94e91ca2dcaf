package ftqueue

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
)

// unmarshal is [json.Unmarshal] for an application's values.
func unmarshal(encoded []byte, target any) error {
	if !hasLongNumber(encoded) || !json.Valid(encoded) {
		return json.Unmarshal(encoded, target)
	}
	return decodeExactly(json.NewDecoder(bytes.NewReader(encoded)), encoded, target)
}

// unmarshal is for a value on which the job's spawns can depend.
func (j *Job) unmarshal(encoded []byte, target any) error {
	j.flow.noteNumbers(encoded)
	return unmarshal(encoded, target)
}

func (f *flow) noteNumbers(encoded []byte) {
	f.readsOtherwise = f.readsOtherwise || hasLongNumber(encoded)
}

// hasLongNumber spares most values the cost of decodeExactly: a float64 holds each integer of up to 15 digits.
func hasLongNumber(encoded []byte) bool {
	digits := 0
	for i := 0; i < len(encoded) && digits < 16; i++ {
		if digits++; encoded[i] < '0' || encoded[i] > '9' {
			digits = 0
		}
	}
	return digits == 16
}

// decodeExactly rounds no integer that it stores in an interface.
func decodeExactly(decoder *json.Decoder, encoded []byte, target any) error {
	if !hasLongNumber(encoded) {
		return decoder.Decode(target)
	}
	decoder.UseNumber()
	if err := decoder.Decode(target); err != nil {
		return err
	}
	return convertNumbers(reflect.ValueOf(target))
}

// convertNumbers replaces each [json.Number] that a decoder has stored in an interface.
func convertNumbers(v reflect.Value) (err error) {
	// Such a type has chosen its own numbers, and can have cycles.
	if !v.IsValid() || reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[json.Unmarshaler]()) ||
		reflect.PointerTo(v.Type()).Implements(reflect.TypeFor[encoding.TextUnmarshaler]()) {
		return nil
	}
	switch v.Kind() {
	case reflect.Interface, reflect.Pointer:
		if v.Kind() == reflect.Pointer || v.IsNil() || v.Elem().Type() != reflect.TypeFor[json.Number]() {
			return convertNumbers(v.Elem())
		}
		var number any
		if number, err = numberOf(v.Elem().String()); v.CanSet() {
			v.Set(reflect.ValueOf(number))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			err = cmp.Or(err, convertNumbers(field))
		}
	case reflect.Slice, reflect.Array:
		// Bytes and other plain numbers can be many.
		if v.Type().Elem().Kind() <= reflect.Complex128 {
			return nil
		}
		for i := range v.Len() {
			err = cmp.Or(err, convertNumbers(v.Index(i)))
		}
	case reflect.Map:
		for key, stored := range v.Seq2() {
			// The value of a map cannot be changed in place.
			element := reflect.New(stored.Type()).Elem()
			element.Set(stored)
			err = cmp.Or(err, convertNumbers(element))
			v.SetMapIndex(key, element)
		}
	}
	return err
}

// numberOf returns a float64, unless that would change an integer, now or when it is encoded again.
func numberOf(text string) (any, error) {
	float, err := strconv.ParseFloat(text, 64)
	if strings.ContainsAny(text, ".eE") || (strconv.FormatFloat(float, 'f', 0, 64) == text && strconv.FormatFloat(float, 'f', -1, 64) == text) {
		return float, err
	}
	if signed, err := strconv.ParseInt(text, 10, 64); err == nil {
		return signed, nil
	}
	if unsigned, err := strconv.ParseUint(text, 10, 64); err == nil {
		return unsigned, nil
	}
	return json.Number(text), nil
}
