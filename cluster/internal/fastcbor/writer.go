// Package fastcbor has the parts of which generated CBOR encoders and decoders consist. The program in the folder generate
// writes those from the tags of structs. They need no reflection, so they cost a fraction of what the library does.
//
// The library github.com/fxamacker/cbor stays the reference. A generated encoder writes the bytes of its core deterministic
// mode (RFC 8949, Section 4.2.1). A generated decoder reads those bytes, and gives up on most others. Then its caller asks the
// library, which alone decides whether input is refused.
package fastcbor

import (
	"encoding"
	"encoding/binary"
	"math"
	"slices"
)

// The major types of RFC 8949, Section 3.1, in the three highest bits of an item's first byte.
const (
	majorUint     byte = 0 << 5
	majorNegative byte = 1 << 5
	majorBytes    byte = 2 << 5
	majorText     byte = 3 << 5
	majorArray    byte = 4 << 5
	majorMap      byte = 5 << 5

	majorMask byte = 7 << 5
)

// The five lowest bits of the first byte are a number below follows1, or say how many bytes of the number follow.
const (
	follows1 = 24 + iota
	follows2
	follows4
	follows8
)

// Items of one byte.
const (
	itemFalse byte = 0xf4
	itemTrue  byte = 0xf5
	itemNull  byte = 0xf6
)

type (
	signed interface {
		~int | ~int8 | ~int16 | ~int32 | ~int64
	}
	unsigned interface {
		~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
	}
)

// appendHead appends a major type and its number in the shortest form.
func appendHead(b []byte, major byte, n uint64) []byte {
	switch {
	case n < follows1:
		return append(b, major|byte(n))
	case n <= math.MaxUint8:
		return append(b, major|follows1, byte(n))
	case n <= math.MaxUint16:
		return binary.BigEndian.AppendUint16(append(b, major|follows2), uint16(n))
	case n <= math.MaxUint32:
		return binary.BigEndian.AppendUint32(append(b, major|follows4), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, major|follows8), n)
}

// MapWriter writes a map whose number of pairs is known only at its end. Keys must ascend.
type MapWriter struct {
	head  int // where the map begins
	pairs uint64
}

// Begin leaves room for the head of a small map.
func (m *MapWriter) Begin(b []byte) []byte {
	m.head = len(b)
	return append(b, 0)
}

// Key appends a key. Append its value next.
func (m *MapWriter) Key(b []byte, key uint64) []byte {
	m.pairs++
	return appendHead(b, majorUint, key)
}

// End writes the map's head.
func (m *MapWriter) End(b []byte) []byte {
	var room [9]byte
	head := appendHead(room[:0], majorMap, m.pairs)
	b[m.head] = head[0]
	return slices.Insert(b, m.head+1, head[1:]...)
}

// AppendBool appends true or false.
func AppendBool[T ~bool](b []byte, v *T) []byte {
	if *v {
		return append(b, itemTrue)
	}
	return append(b, itemFalse)
}

// AppendUint appends an unsigned number.
func AppendUint[T unsigned](b []byte, v *T) []byte { return appendHead(b, majorUint, uint64(*v)) }

// AppendInt appends a signed number.
func AppendInt[T signed](b []byte, v *T) []byte {
	if *v < 0 {
		return appendHead(b, majorNegative, uint64(-1-int64(*v)))
	}
	return appendHead(b, majorUint, uint64(*v))
}

// AppendText appends a text string.
func AppendText[T ~string](b []byte, v *T) []byte {
	return append(appendHead(b, majorText, uint64(len(*v))), *v...)
}

// AppendBytes appends a byte string, or null for nil.
func AppendBytes[T ~[]byte](b []byte, v *T) []byte {
	if *v == nil {
		return append(b, itemNull)
	}
	return AppendByteArray(b, *v)
}

// AppendByteArray appends the bytes of an array as a byte string.
func AppendByteArray(b, array []byte) []byte {
	return append(appendHead(b, majorBytes, uint64(len(array))), array...)
}

// AppendBinary appends the result of MarshalBinary as a byte string. It panics if that fails.
func AppendBinary(b []byte, v encoding.BinaryMarshaler) []byte {
	data, err := v.MarshalBinary()
	if err != nil {
		panic(err)
	}
	return AppendByteArray(b, data)
}

// AppendSlice appends an array, or null for nil.
func AppendSlice[S ~[]E, E any](b []byte, v *S, appendElement func([]byte, *E) []byte) []byte {
	if *v == nil {
		return append(b, itemNull)
	}
	b = appendHead(b, majorArray, uint64(len(*v)))
	for i := range *v {
		b = appendElement(b, &(*v)[i])
	}
	return b
}
