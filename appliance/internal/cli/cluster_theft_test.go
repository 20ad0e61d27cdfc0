package cli

import (
	"strings"
	"testing"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

func TestStatusNotesTheftOnlyForTPMNodesWithThePackage(t *testing.T) {
	s := newHealthyStatus(3)
	for i, kind := range []string{"tpm", "tpm", "pkcs11"} {
		module := machine.DescribeModule(hsm.Info{Kind: kind, Manufacturer: "IBM", Model: "SW", Firmware: "1.0"})
		s.Nodes[i].ownView.Nodes = []wire.Node{{ID: s.Nodes[i].ID, Module: module}}
	}
	s.Nodes[1].Image = "1.12.0"

	notes := s.listTheftNotes()
	if len(notes) != 1 || !strings.Contains(notes[0], "a thief of n0 could") {
		t.Errorf("the notes are %q", notes)
	}
}
