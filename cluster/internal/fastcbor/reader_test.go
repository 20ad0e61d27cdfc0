package fastcbor

import (
	"encoding/hex"
	"strings"
	"testing"
)

type sample struct {
	small  uint8
	signed int8
	large  int64
	text   string
	id     [2]byte
	flag   bool
	nested []sample
}

func readSample(r *Reader, v *sample) {
	for m := r.BeginMap(); r.NextKey(&m); {
		switch m.Key {
		case 0:
			ReadUint(r, &v.small)
		case 1:
			ReadInt(r, &v.signed)
		case 2:
			ReadInt(r, &v.large)
		case 3:
			ReadText(r, &v.text)
		case 4:
			ReadByteArray(r, v.id[:])
		case 5:
			ReadBool(r, &v.flag)
		case 6:
			ReadSlice(r, &v.nested, readSample)
		default:
			r.GiveUp()
		}
	}
}

// Package account compares generated encoders and decoders with the library. These are the edges that random input seldom meets.
func TestDecodeGivesUpBeyondEachBound(t *testing.T) {
	limits := Limits{NestedLevels: 3, ArrayElements: 2, MapPairs: 2}
	for name, c := range map[string]struct{ within, beyond string }{
		"uint8":           {"a1 00 18ff", "a1 00 190100"},
		"sign":            {"a1 00 00", "a1 00 20"},
		"largest int8":    {"a1 01 187f", "a1 01 1880"},
		"smallest int8":   {"a1 01 387f", "a1 01 3880"},
		"largest int64":   {"a1 02 1b7fffffffffffffff", "a1 02 1b8000000000000000"},
		"smallest int64":  {"a1 02 3b7fffffffffffffff", "a1 02 3b8000000000000000"},
		"UTF-8":           {"a1 03 62c3a9", "a1 03 62c328"},
		"text's length":   {"a1 03 6161", "a1 03 7bffffffffffffffff61"},
		"array of bytes":  {"a1 04 420102", "a1 04 4101"},
		"bool":            {"a1 05 f4", "a1 05 00"},
		"array's length":  {"a1 06 82 a0 a0", "a1 06 83 a0 a0 a0"},
		"map's length":    {"a2 0001 0101", "a3 0001 0101 0201"},
		"depth":           {"a1 06 81 a0", "a1 06 81 a1 06 80"},
		"repeated key":    {"a2 0001 0101", "a2 0001 0001"},
		"unknown key":     {"a1 06 f6", "a1 07 f6"},
		"trailing byte":   {"a1 0001", "a1 0001 00"},
		"missing value":   {"a1 0001", "a1 00"},
		"indefinite size": {"a0", "bf ff"},
		"tag":             {"a1 00 01", "a1 00 c1 01"},
	} {
		for input, want := range map[string]bool{c.within: true, c.beyond: false} {
			b, err := hex.DecodeString(strings.ReplaceAll(input, " ", ""))
			if err != nil {
				t.Fatal(err)
			}
			var v sample
			if got := Decode(b, &v, limits, readSample); got != want {
				t.Errorf("%s: Decode(%s) = %t", name, input, got)
			}
			if !want && (v.small != 0 || v.nested != nil) {
				t.Errorf("%s: Decode(%s) gives up, and leaves %+v", name, input, v)
			}
		}
	}
}
