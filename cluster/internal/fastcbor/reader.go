package fastcbor

import (
	"encoding"
	"math"
	"unicode/utf8"
)

// Limits must be those of the library's decoder. Otherwise a generated decoder could accept what the library refuses.
type Limits struct{ NestedLevels, ArrayElements, MapPairs int }

// Reader is the input of a generated decoder. After it has given up, all reads give zero values.
type Reader struct {
	rest   []byte
	limits Limits
	depth  int // arrays and maps that are open
	gaveUp bool
}

// Decode fills v, which must be zero, with a generated decoder. The value shares no memory with b. If the decoder gives up,
// Decode returns false and leaves v zero.
func Decode[T any](b []byte, v *T, limits Limits, read func(*Reader, *T)) bool {
	r := &Reader{rest: b, limits: limits}
	read(r, v)
	if r.gaveUp || len(r.rest) > 0 {
		*v = *new(T)
		return false
	}
	return true
}

// GiveUp ends the decoding.
func (r *Reader) GiveUp() { r.rest, r.gaveUp = nil, true }

// take consumes n bytes.
func (r *Reader) take(n uint64) []byte {
	if n > uint64(len(r.rest)) {
		r.GiveUp()
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}

// skip consumes an item of one byte, and reports whether it was there.
func (r *Reader) skip(item byte) bool {
	if len(r.rest) == 0 || r.rest[0] != item {
		return false
	}
	r.rest = r.rest[1:]
	return true
}

// head consumes the head of an item of this major type, and returns its number.
func (r *Reader) head(major byte) (n uint64) {
	if len(r.rest) == 0 || r.rest[0]&majorMask != major || r.rest[0]&^majorMask > follows8 {
		r.GiveUp()
		return 0
	}
	low := r.rest[0] &^ majorMask
	r.rest = r.rest[1:]
	if low < follows1 {
		return uint64(low)
	}
	for _, b := range r.take(1 << (low - follows1)) {
		n = n<<8 | uint64(b)
	}
	return n
}

// open consumes the head of an array or a map, and returns its length. The caller lowers the depth at its end.
func (r *Reader) open(major byte, limit int) int {
	n := r.head(major)
	r.depth++
	if r.depth > r.limits.NestedLevels || n > uint64(min(limit, len(r.rest))) {
		r.GiveUp()
		return 0
	}
	return int(n)
}

// MapReader goes through the pairs of a map.
type MapReader struct {
	Key uint64 // of the value that is next in the input

	left   int
	hasKey bool
}

// BeginMap consumes the head of a map.
func (r *Reader) BeginMap() MapReader { return MapReader{left: r.open(majorMap, r.limits.MapPairs)} }

// NextKey consumes a key, and returns false at the end of the map. Keys must ascend, so none comes twice.
func (r *Reader) NextKey(m *MapReader) bool {
	if m.left == 0 || r.gaveUp {
		r.depth--
		return false
	}
	key := r.head(majorUint)
	if m.hasKey && key <= m.Key {
		r.GiveUp()
	}
	m.Key, m.hasKey = key, true
	m.left--
	return true
}

// ReadBool reads true or false.
func ReadBool[T ~bool](r *Reader, v *T) {
	*v = T(r.skip(itemTrue))
	if !bool(*v) && !r.skip(itemFalse) {
		r.GiveUp()
	}
}

// ReadUint reads an unsigned number that fits into v.
func ReadUint[T unsigned](r *Reader, v *T) {
	n := r.head(majorUint)
	if *v = T(n); uint64(*v) != n {
		r.GiveUp()
	}
}

// ReadInt reads a signed number that fits into v.
func ReadInt[T signed](r *Reader, v *T) {
	major := majorUint
	if len(r.rest) > 0 && r.rest[0]&majorMask == majorNegative {
		major = majorNegative
	}
	magnitude := r.head(major)
	n := int64(magnitude)
	if major == majorNegative {
		n = -1 - n
	}
	if *v = T(n); magnitude > math.MaxInt64 || int64(*v) != n {
		r.GiveUp()
	}
}

// ReadText reads a text string of valid UTF-8.
func ReadText[T ~string](r *Reader, v *T) {
	text := r.take(r.head(majorText))
	if !utf8.Valid(text) {
		r.GiveUp()
	}
	*v = T(text)
}

// ReadBytes reads a byte string, or null.
func ReadBytes[T ~[]byte](r *Reader, v *T) {
	if r.skip(itemNull) {
		return
	}
	data := r.take(r.head(majorBytes))
	*v = make(T, len(data))
	copy(*v, data)
}

// ReadByteArray reads a byte string of exactly the array's length.
func ReadByteArray(r *Reader, array []byte) {
	data := r.take(r.head(majorBytes))
	if len(data) != len(array) {
		r.GiveUp()
	}
	copy(array, data)
}

// ReadBinary passes a byte string to UnmarshalBinary.
func ReadBinary(r *Reader, v encoding.BinaryUnmarshaler) {
	if v.UnmarshalBinary(r.take(r.head(majorBytes))) != nil {
		r.GiveUp()
	}
}

// ReadSlice reads an array, or null.
func ReadSlice[S ~[]E, E any](r *Reader, v *S, readElement func(*Reader, *E)) {
	if r.skip(itemNull) {
		return
	}
	*v = make(S, r.open(majorArray, r.limits.ArrayElements))
	for i := range *v {
		readElement(r, &(*v)[i])
	}
	r.depth--
}
