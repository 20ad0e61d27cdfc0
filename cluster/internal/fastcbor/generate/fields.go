package main

import (
	"cmp"
	"fmt"
	"go/types"
	"reflect"
	"regexp"
	"slices"
	"strconv"
)

// field is a field of a struct that is encoded.
type field struct {
	*types.Var
	key  int
	omit string // "omitempty", "omitzero", or empty: the field is always written
}

var tagPattern = regexp.MustCompile(`^(0|[1-9][0-9]*),keyasint(?:,(omitempty|omitzero))?$`)

// encodedFields returns the fields of a struct in the order of their keys.
func encodedFields(s *types.Struct) ([]field, error) {
	var fields []field
	for i := range s.NumFields() {
		f := field{Var: s.Field(i)}
		tag := reflect.StructTag(s.Tag(i)).Get("cbor")
		if tag == "-" || !f.Exported() && !f.Embedded() {
			continue
		}
		parts := tagPattern.FindStringSubmatch(tag)
		if parts == nil || !f.Exported() {
			return nil, fmt.Errorf(`field %s must be exported, and have a tag such as cbor:"1,keyasint,omitempty"`, f.Name())
		}
		var err error
		if f.key, err = strconv.Atoi(parts[1]); err != nil {
			return nil, err
		}
		if slices.ContainsFunc(fields, func(other field) bool { return other.key == f.key }) {
			return nil, fmt.Errorf("field %s has the key %d of another field", f.Name(), f.key)
		}
		f.omit = parts[2]
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b field) int { return cmp.Compare(a.key, b.key) })
	return fields, nil
}

// shape is how a type is encoded. Most values are also the ends of the names of two functions in package fastcbor.
type shape string

const (
	unknownShape   shape = ""
	boolShape      shape = "Bool"
	uintShape      shape = "Uint"
	intShape       shape = "Int"
	textShape      shape = "Text"
	bytesShape     shape = "Bytes"
	byteArrayShape shape = "ByteArray"
	binaryShape    shape = "Binary"
	sliceShape     shape = "Slice"
	structShape    shape = "struct"
	pointerShape   shape = "pointer"
)

func shapeOf(t types.Type) shape {
	switch {
	case hasMethod(t, "MarshalCBOR"), hasMethod(t, "UnmarshalCBOR"), hasMethod(t, "IsZero"):
		return unknownShape
	case hasMethod(t, "MarshalBinary") != hasMethod(t, "UnmarshalBinary"):
		return unknownShape
	case hasMethod(t, "MarshalBinary"):
		return binaryShape
	}
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return shapeOfBasic(u)
	case *types.Slice:
		if isByte(u.Elem()) {
			return bytesShape
		}
		if shapeOf(u.Elem()) == uintShape && isByte(u.Elem().Underlying()) { // the library makes a byte string of it
			return unknownShape
		}
		return sliceShape
	case *types.Array:
		if isByte(u.Elem()) {
			return byteArrayShape
		}
	case *types.Struct:
		if _, named := t.(*types.Named); named {
			return structShape
		}
	case *types.Pointer:
		if shapeOf(u.Elem()) == structShape {
			return pointerShape
		}
	}
	return unknownShape
}

func shapeOfBasic(t *types.Basic) shape {
	switch info := t.Info(); {
	case info&types.IsBoolean != 0:
		return boolShape
	case info&types.IsUnsigned != 0:
		return uintShape
	case info&types.IsInteger != 0:
		return intShape
	case info&types.IsString != 0:
		return textShape
	}
	return unknownShape
}

func isByte(t types.Type) bool { return types.Identical(t, types.Typ[types.Byte]) }

func hasMethod(t types.Type, name string) bool {
	found, _, _ := types.LookupFieldOrMethod(t, true, nil, name)
	_, isMethod := found.(*types.Func)
	return isMethod
}
