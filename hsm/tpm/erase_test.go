package tpm_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-tpm/tpm2"

	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/hsm/tpm"
)

func TestEraseEmptiesOnlyTheNodesPlaces(t *testing.T) {
	k := swtpm.New(t)
	f := thiefAt(t, k)
	f.plantKey(0x81000001)
	f.plantKey(0x81540004)
	f.plantIndex(0x01530100, tpm2.TPMNTOrdinary)
	ofOthers := f.contents()
	for _, at := range []tpm2.TPMHandle{0x81530000, 0x81530002, 0x81540003} {
		f.plantKey(at)
	}
	f.plantIndex(0x01530001, tpm2.TPMNTCounter)
	f.plantIndex(0x015300ff, tpm2.TPMNTOrdinary)
	if err := tpm.Erase(k.Path); err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(ofOthers, f.contents()); diff != "" {
		t.Error(diff)
	}
}
