// Package wire writes and reads the structs of the package api as protobuf.
//
// Connect has JSON too. But that costs the replicas more, and would need special types for durations and 64-bit integers.
package wire

import (
	"encoding/binary"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

const varint, fixed64, delimited, fixed32 = 0, 1, 2, 5

var errMalformed = errors.New("malformed protobuf")

// seconds is both a Duration and a Timestamp.
type seconds struct {
	Whole int64 `wire:"1"`
	Nanos int32 `wire:"2"`
}

type entry[V any] struct {
	Key   string `wire:"1"`
	Value V      `wire:"2"`
}

type field struct {
	number uint64
	zigzag bool
}

var layouts sync.Map

func fieldsOf(message reflect.Type) []field {
	if known, ok := layouts.Load(message); ok {
		return known.([]field)
	}
	var fields []field
	for each := range message.Fields() {
		text, zigzag := strings.CutSuffix(each.Tag.Get("wire"), ",zigzag")
		number, _ := strconv.ParseUint(text, 10, 32)
		fields = append(fields, field{number, zigzag})
	}
	layouts.Store(message, fields)
	return fields
}

// Marshal encodes the struct to which message points.
func Marshal(message any) (data []byte) {
	value := reflect.ValueOf(message).Elem()
	for i, f := range fieldsOf(value.Type()) {
		if !value.Field(i).IsZero() {
			data = f.write(data, value.Field(i))
		}
	}
	return data
}

func (f field) write(data []byte, value reflect.Value) []byte {
	switch v := value.Addr().Interface().(type) {
	case *bool:
		if *v {
			return f.writeNumber(data, 1)
		}
		return f.writeNumber(data, 0)
	case *string:
		return f.writeBytes(data, []byte(*v))
	case *[]byte:
		return f.writeBytes(data, *v)
	case *time.Duration:
		return f.writeBytes(data, Marshal(&seconds{int64(*v / time.Second), int32(*v % time.Second)}))
	case *time.Time:
		return f.writeBytes(data, Marshal(&seconds{v.Unix(), int32(v.Nanosecond())}))
	case *map[string]string:
		return writeMap(f, data, *v)
	case *map[string]bool:
		return writeMap(f, data, *v)
	case *map[string]uint32:
		return writeMap(f, data, *v)
	}
	switch {
	case value.Kind() == reflect.Pointer:
		return f.write(data, value.Elem())
	case value.Kind() == reflect.Struct:
		return f.writeBytes(data, Marshal(value.Addr().Interface()))
	case value.Kind() == reflect.Slice:
		for i := range value.Len() {
			data = f.write(data, value.Index(i))
		}
		return data
	case value.CanUint():
		return f.writeNumber(data, value.Uint())
	case f.zigzag:
		return f.writeNumber(data, uint64(value.Int()<<1^value.Int()>>63))
	}
	return f.writeNumber(data, uint64(value.Int()))
}

func writeMap[V any](f field, data []byte, values map[string]V) []byte {
	for _, key := range slices.Sorted(maps.Keys(values)) {
		data = f.writeBytes(data, Marshal(&entry[V]{key, values[key]}))
	}
	return data
}

func (f field) writeNumber(data []byte, number uint64) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(data, f.number<<3|varint), number)
}

func (f field) writeBytes(data, content []byte) []byte {
	data = binary.AppendUvarint(data, f.number<<3|delimited)
	return append(binary.AppendUvarint(data, uint64(len(content))), content...)
}

// Unmarshal fills the struct to which message points, and skips unknown fields. Its byte slices then point into data.
func Unmarshal(data []byte, message any) error {
	value := reflect.ValueOf(message).Elem()
	fields := fieldsOf(value.Type())
	for len(data) > 0 {
		tag, size := binary.Uvarint(data)
		if size <= 0 {
			return errMalformed
		}
		content, rest, err := cut(data[size:], tag&7)
		if i := slices.IndexFunc(fields, func(f field) bool { return f.number == tag>>3 }); err == nil && i >= 0 {
			err = fields[i].read(content, value.Field(i))
		}
		if err != nil {
			return err
		}
		data = rest
	}
	return nil
}

// cut splits data after its first value.
func cut(data []byte, kind uint64) (content, rest []byte, err error) {
	length, size := binary.Uvarint(data)
	switch {
	case kind == fixed64:
		length = 8
	case kind == fixed32:
		length = 4
	case kind == varint && size > 0:
		length = uint64(size)
	case kind == delimited && size > 0:
		data = data[size:]
	default:
		return nil, nil, errMalformed
	}
	if length > uint64(len(data)) {
		return nil, nil, errMalformed
	}
	return data[:length:length], data[length:], nil
}

func (f field) read(content []byte, value reflect.Value) (err error) {
	switch v := value.Addr().Interface().(type) {
	case *string:
		*v = string(content)
	case *[]byte:
		*v = content
	case *time.Duration:
		var s seconds
		err = Unmarshal(content, &s)
		*v = time.Duration(s.Whole)*time.Second + time.Duration(s.Nanos)
	case *time.Time:
		var s seconds
		err = Unmarshal(content, &s)
		*v = time.Unix(s.Whole, int64(s.Nanos))
	case *map[string]string:
		return readEntry(content, v)
	case *map[string]bool:
		return readEntry(content, v)
	case *map[string]uint32:
		return readEntry(content, v)
	default:
		return f.readByKind(content, value)
	}
	return err
}

func readEntry[V any](content []byte, values *map[string]V) error {
	if *values == nil {
		*values = map[string]V{}
	}
	var e entry[V]
	err := Unmarshal(content, &e)
	(*values)[e.Key] = e.Value
	return err
}

func (f field) readByKind(content []byte, value reflect.Value) error {
	switch number, size := binary.Uvarint(content); {
	case value.Kind() == reflect.Pointer:
		if value.IsNil() {
			value.Set(reflect.New(value.Type().Elem()))
		}
		return f.read(content, value.Elem())
	case value.Kind() == reflect.Struct:
		return Unmarshal(content, value.Addr().Interface())
	case value.Kind() == reflect.Slice:
		return f.readList(content, value)
	case size <= 0 || size != len(content):
		return errMalformed
	case value.Kind() == reflect.Bool:
		value.SetBool(number != 0)
	case value.CanUint():
		value.SetUint(number)
	case f.zigzag:
		value.SetInt(int64(number>>1) ^ -int64(number&1))
	default:
		value.SetInt(int64(number))
	}
	return nil
}

func (f field) readList(content []byte, list reflect.Value) (err error) {
	add := func(element []byte) error {
		list.Grow(1)
		list.SetLen(list.Len() + 1)
		return f.read(element, list.Index(list.Len()-1))
	}
	if kind := list.Type().Elem().Kind(); kind == reflect.Struct || kind == reflect.String || kind == reflect.Slice {
		return add(content)
	}
	for len(content) > 0 && err == nil {
		var number []byte
		if number, content, err = cut(content, varint); err == nil {
			err = add(number)
		}
	}
	return err
}
