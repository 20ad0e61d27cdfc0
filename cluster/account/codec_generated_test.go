package account

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"strongroom.internal/cluster/internal/fastcbor"
)

// These tests find the fields by reflection, so they also fail if codec_generated.go lacks one.
func TestGeneratedCodecAgreesWithLibrary(t *testing.T) {
	t.Run("State", func(t *testing.T) { compareCodecs(t, appendState, readState) })
	t.Run("Command", func(t *testing.T) { compareCodecs(t, appendCommand, readCommand) })
}

func compareCodecs[T any](t *testing.T, write func([]byte, *T) []byte, read func(*fastcbor.Reader, *T)) {
	for seed := range uint64(300) {
		// Few fields make short inputs, and structs that differ from zero in one field. With all fields, none is missed.
		random := randomValues{Rand: rand.New(rand.NewPCG(seed, 0)), share: []float64{0.1, 0.2, 0.3, 0.5, 1}[seed%5]}
		v := new(T)
		random.fill(reflect.ValueOf(v).Elem())
		want := must(encoder.Marshal(v))
		if got := write(nil, v); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: the encoders differ; run go generate ./cluster/account\ngenerated %x\nlibrary   %x", seed, got, want)
		}
		if decoder.Unmarshal(want, new(T)) == nil && !fastcbor.Decode(want, new(T), decoderLimits, read) {
			t.Fatalf("seed %d: the generated decoder gives up on %x; run go generate ./cluster/account", seed, want)
		}
		compareDecoders(t, want, read)
		for range min(200, 50_000/len(want)) {
			compareDecoders(t, random.damage(want), read)
		}
	}
}

// compareDecoders checks that the library alone refuses the same input, or makes the same value of it.
func compareDecoders[T any](t *testing.T, b []byte, read func(*fastcbor.Reader, *T)) {
	t.Helper()
	got, want, input := new(T), new(T), bytes.Clone(b)
	gotErr, wantErr := unmarshal(input, got, read), decoder.Unmarshal(b, want)
	clear(input) // the value must share no memory with it
	if (gotErr == nil) != (wantErr == nil) || gotErr == nil && !reflect.DeepEqual(got, want) {
		t.Fatalf("decoding %x:\ngenerated %+v, %v\nlibrary   %+v, %v", b, got, gotErr, want, wantErr)
	}
}

// randomValues makes values of any stored type, valid or not.
type randomValues struct {
	*rand.Rand
	share float64 // of the fields that are set
}

// number prefers the numbers at which an encoding gets longer.
func (r randomValues) number() uint64 {
	edges := []uint64{1, 24, 1 << 7, 1 << 8, 1 << 15, 1 << 16, 1 << 31, 1 << 32, 1 << 63, r.Uint64()}
	return edges[r.IntN(len(edges))] - r.Uint64N(2)
}

func (r randomValues) fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(true)
	case reflect.String:
		v.SetString(strings.Repeat("é", r.IntN(14)))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		r.fill(v.Elem())
	case reflect.Slice:
		n := r.IntN(3)
		if v.Type().Elem().Kind() == reflect.Uint8 {
			n = []int{0, 1, 16, 23, 24, 32, 256}[r.IntN(7)]
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		fallthrough
	case reflect.Array:
		for i := range v.Len() {
			r.fill(v.Index(i))
		}
	case reflect.Struct:
		for _, field := range v.Fields() {
			if field.CanSet() && r.Float64() < r.share {
				r.fill(field)
			}
		}
	default:
		if v.CanUint() {
			v.SetUint(r.number())
		} else if v.CanInt() {
			v.SetInt(int64(r.number()) ^ -r.Int64N(2))
		}
	}
}

// damage returns a copy with one change.
func (r randomValues) damage(b []byte) []byte {
	b = bytes.Clone(b)
	at := r.IntN(len(b))
	switch r.IntN(6) {
	case 0:
		return b[:at]
	case 1:
		return slices.Delete(b, at, at+1)
	case 2:
		return slices.Insert(b, at+1, byte(r.Uint32()))
	case 3:
		b[at] = byte(r.Uint32())
	default:
		b[at] ^= 1 << r.IntN(8)
	}
	return b
}
