package engine

import (
	"strings"
	"testing"
)

func TestNodeFileWithAWrongValueNamesItsRepair(t *testing.T) {
	cfg := &Config{DataDir: t.TempDir(), NodeID: "n1", TrustDomain: "example"}
	for _, id := range []nodeIdentity{
		{1, "n1", "", phaseMember}, {1, "n3", "example", phaseMember}, {0, "n1", "example", phaseMember},
	} {
		if err := id.write(cfg.DataDir); err != nil {
			t.Fatal(err)
		}

		_, err := readExistingIdentity(cfg)
		if err == nil || !strings.Contains(err.Error(), nodeFile) || !strings.Contains(err.Error(), rewriteAdvice) {
			t.Errorf("%+v: %v", id, err)
		}
	}
}
