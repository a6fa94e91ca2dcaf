package ftqueue

import (
	"bytes"
	"encoding"
	"encoding/json"
	"errors"
	"reflect"
	"unicode/utf8"
)

var errNotUTF8 = errors.New("it has a string that is not valid UTF-8: use []byte for binary data, or strings.ToValidUTF8 for text")

// marshalValue encodes an application's value.
func marshalValue(value any) ([]byte, error) {
	value = addressable(value)
	encoded, err := marshal(value)
	if err == nil && losesText(value, encoded) {
		return nil, errNotUTF8
	}
	return encoded, err
}

// addressable returns a pointer to a copy. Otherwise encoding/json skips a MarshalJSON with a pointer receiver, and a big.Int becomes {}.
func addressable(value any) any {
	v := reflect.ValueOf(value)
	if v.Kind() != reflect.Struct && v.Kind() != reflect.Array {
		return value
	}
	pointer := reflect.New(v.Type())
	pointer.Elem().Set(v)
	return pointer.Interface()
}

// losesText reports whether bytes of a value would arrive as U+FFFD. A value can also have that character on purpose.
func losesText(value any, encoded []byte) bool {
	isSuspect := bytes.Contains(encoded, []byte(`\ufffd`)) || bytes.Contains(encoded, []byte("\ufffd"))
	return !utf8.Valid(encoded) || (isSuspect && hasInvalidString(reflect.ValueOf(value), 0))
}

// hasInvalidString looks where encoding/json does. A field that another one hides is not encoded, so it can have a cycle.
func hasInvalidString(v reflect.Value, depth int) (found bool) {
	if !v.IsValid() || depth > 1000 || encodesItself(v) {
		return false
	}
	switch depth++; v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Interface, reflect.Pointer:
		return hasInvalidString(v.Elem(), depth)
	case reflect.Struct:
		for field, inner := range v.Fields() {
			isEncoded := (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-"
			found = found || (isEncoded && hasInvalidString(inner, depth))
		}
	case reflect.Slice, reflect.Array, reflect.Map:
		for key, element := range v.Seq2() {
			found = found || hasInvalidString(key, depth) || hasInvalidString(element, depth)
		}
	}
	return found
}

func encodesItself(v reflect.Value) bool {
	if v.CanAddr() {
		v = v.Addr()
	}
	return v.Type().Implements(reflect.TypeFor[json.Marshaler]()) || v.Type().Implements(reflect.TypeFor[encoding.TextMarshaler]())
}
