package health

import (
	"strings"
	"testing"

	"strongroom.internal/cluster/machine"
)

func TestCustodyAsksForWhatALeaverHad(t *testing.T) {
	type custodians = machine.Custodians
	kept := custodians{Keeper: "ada", Holder: "ben"}
	for name, c := range map[string]struct {
		first, second *machine.Custody
		single        []machine.SingleCustodian
		want          string // empty: no risk
	}{
		"safes of an earlier release": {},
		"nobody has left":             {first: &machine.Custody{Custodians: kept}, second: &machine.Custody{Custodians: kept}},
		"one person":                  {first: &machine.Custody{Custodians: custodians{Keeper: "ada", Holder: "ada"}}},
		"the holder has left":         {first: &machine.Custody{Custodians: custodians{Keeper: "ada", Holder: "cy"}}, want: "cy had the secrets"},
		"the keeper has left":         {first: &machine.Custody{Custodians: custodians{Keeper: "cy", Holder: "ben"}}, want: "cy had the safe's folder"},
		"the copy's keeper has left":  {second: &machine.Custody{Custodians: custodians{Keeper: "cy", Holder: "ben"}}, want: "former operator cy"},
		"a renewal without a copy":    {first: &machine.Custody{Renewals: 1}, want: "today's secrets"},
		"another passphrase":          {first: &machine.Custody{Passphrase: []byte{1}}, second: &machine.Custody{}, want: "today's secrets"},
		"a single custodian stays":    {single: []machine.SingleCustodian{{Name: "ada", Version: 2}}},
		"a single custodian has left": {single: []machine.SingleCustodian{{Name: "cy", Version: 2}}, want: "would open new backups"},
		"and the key is rotated":      {single: []machine.SingleCustodian{{Name: "cy", Version: 1}}},
	} {
		f := &recoveryFacts{approved: []byte("first"), basis: machine.RestoreBasis{Keys: []uint32{2}}}
		f.roster.Operators, f.custody.SingleCustodians = []machine.Operator{{Name: "ada"}, {Name: "ben"}}, c.single
		for key, custody := range map[string]*machine.Custody{"first": c.first, "second": c.second} {
			if custody != nil {
				custody.Safe = []byte(key)
				f.custody.Safes = append(f.custody.Safes, *custody)
			}
		}

		got := f.describeOldSecrets([]byte("second"))
		for _, risk := range checkCustodians(f) {
			got += risk.Text
		}
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
