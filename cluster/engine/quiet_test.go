package engine_test

import (
	"bytes"
	"testing"
	"time"

	"strongroom.internal/cluster/engine"
)

// quietSigning is a signing machine whose commands about the register "clock" are quiet.
type quietSigning struct{ signing }

func (m quietSigning) Apply(tx engine.Tx, command []byte) (engine.Applied, error) {
	applied, err := m.signing.Apply(tx, command)
	applied.IsQuiet = bytes.HasSuffix(command, []byte("clock"))
	return applied, err
}

func TestQuietCommandCausesNoSignature(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 2, quietSigning{}, steady)
		c.signStates(t)
		c.admit(t, 0)
		c.admit(t, 1)
		follower, _ := c.node(1 - c.leader())
		leader := c.engine(c.leader())

		for _, register := range []string{"other", "clock"} {
			result, err := leader.Propose(t.Context(), Set(newID(), register, 1))
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(11 * time.Minute) // of virtual time, in which a mark becomes due

			isMarked, isSigned := leader.Status().Applied > result.Position, leader.KnownOf(follower.id) >= result.Position
			if want := register != "clock"; isMarked != want || isSigned != want {
				t.Errorf("after setting %q, the state is marked: %t, and the position is signed: %t",
					register, isMarked, isSigned)
			}
		}
	})
}
