// Package message builds the bytes that modules and devices sign, MAC or hash.
//
// A message is a list of parts, each after its length in four bytes, high byte first. So two different lists never give
// the same bytes. The first part is a domain string, such as "strongroom/seed/v1". So a message for one purpose can't
// be used for another. These bytes never change: golden files next to the callers fix them.
//
// This package is a part of Strongroom's own programs, and isn't meant for import by others.
package message

import "encoding/binary"

// New joins a domain string and the parts that follow it.
func New(domain string, parts ...string) []byte {
	n := 4 + len(domain)
	for _, p := range parts {
		n += 4 + len(p)
	}
	return Append(Append(make([]byte, 0, n), domain), parts...)
}

// Append appends parts to a message, each after its length. A secret is a part of type []byte, so that no copy of it is
// made that can't be wiped.
func Append[P ~string | ~[]byte](dst []byte, parts ...P) []byte {
	for _, p := range parts {
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(p)))
		dst = append(dst, p...)
	}
	return dst
}

// Uint32 is a number as a part of four bytes, high byte first.
func Uint32(n uint32) string { return string(binary.BigEndian.AppendUint32(nil, n)) }

// Uint64 is a number as a part of eight bytes, high byte first.
func Uint64(n uint64) string { return string(binary.BigEndian.AppendUint64(nil, n)) }
