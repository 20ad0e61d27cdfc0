package config

import (
	"testing"
	"testing/fstest"
)

func TestSecureBootIsOffIfAnyKernelBoots(t *testing.T) {
	on, off := &fstest.MapFile{Data: []byte{6, 0, 0, 0, 1}}, &fstest.MapFile{Data: []byte{6, 0, 0, 0, 0}}
	const secureBoot, setupMode = efiVariables + "SecureBoot" + globalVendor, efiVariables + "SetupMode" + globalVendor

	for name, c := range map[string]struct {
		root fstest.MapFS
		want bool
	}{
		"on":            {fstest.MapFS{secureBoot: on, setupMode: off}, true},
		"off":           {fstest.MapFS{secureBoot: off}, false},
		"no UEFI":       {fstest.MapFS{}, false},
		"setup mode":    {fstest.MapFS{secureBoot: on, setupMode: on}, false},
		"no validation": {fstest.MapFS{secureBoot: on, efiVariables + "MokSBStateRT" + shimVendor: on}, false},
	} {
		if got := isSecureBootOn(c.root); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
