package main

import (
	"bytes"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"strings"
	"testing"
)

func TestCodecOfAccountsIsCurrent(t *testing.T) {
	const dir, file = "../../../account/", "codec_generated.go"
	pkg, err := loadPackage(dir, file)
	if err != nil {
		t.Fatal(err)
	}
	want, err := generate(pkg, []string{"State", "Command"})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(dir + file); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is not what the types make: run go generate ./cluster/account", file)
	}
}

func TestGenerateRefusesWhatItCannotEncode(t *testing.T) {
	const others = `
		type Inner struct{}
		type Small uint8
		type Custom int
		func (Custom) MarshalCBOR() ([]byte, error)
		type Moment int
		func (*Moment) IsZero() bool`
	for fields, want := range map[string]string{
		`A int`:                                 "have a tag",
		`Inner`:                                 "have a tag",
		`A int 'cbor:"name"'`:                   "have a tag",
		`A, B int 'cbor:"1,keyasint"'`:          "of another field",
		`A float64 'cbor:"1,keyasint"'`:         "no encoder",
		`A map[string]int 'cbor:"1,keyasint"'`:  "no encoder",
		`A []Small 'cbor:"1,keyasint"'`:         "no encoder",
		`A Custom 'cbor:"1,keyasint"'`:          "no encoder",
		`A Moment 'cbor:"1,keyasint,omitzero"'`: "no encoder",
		`A *Inner 'cbor:"1,keyasint"'`:          "needs omitempty",
		`A []*Inner 'cbor:"1,keyasint"'`:        "slice of pointers",
		`A Inner 'cbor:"1,keyasint,omitempty"'`: "needs omitzero",
	} {
		source := "package p\ntype T struct {" + strings.ReplaceAll(fields, "'", "`") + "}" + others
		positions := token.NewFileSet()
		file, err := parser.ParseFile(positions, "p.go", source, 0)
		if err != nil {
			t.Fatal(err)
		}
		pkg, err := (&types.Config{IgnoreFuncBodies: true}).Check("p", positions, []*ast.File{file}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := generate(pkg, []string{"T"}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, and should have %q", fields, err, want)
		}
	}
}
