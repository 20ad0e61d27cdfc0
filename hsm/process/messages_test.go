package process

import (
	"errors"
	"testing"

	"strongroom.internal/hsm"
)

// refusalOf111 is an error as release 1.11.0 sends and reads it.
type refusalOf111 struct {
	Error string `cbor:"3,keyasint,omitempty"`
	Kind  int    `cbor:"4,keyasint,omitempty"`
}

const kindOfErrPIN = 3

func transmit(t *testing.T, sent, received any) {
	t.Helper()
	message, err := encode(sent)
	check(t, err)
	check(t, decode(message, received))
}

func TestRefusedPINReachesANodeOfThisReleaseAndOfTheLast(t *testing.T) {
	for _, c := range []struct{ sent, want error }{
		{hsm.ErrPIN, hsm.ErrPIN},
		{hsm.ErrAnotherPIN, hsm.ErrAnotherPIN},
		{errors.Join(hsm.ErrGone, hsm.ErrPIN), hsm.ErrPIN},
	} {
		var sent, received response
		sent.setError(c.sent)
		transmit(t, sent, &received)
		if got := errors.Unwrap(received.err()); got != c.want {
			t.Errorf("%q arrives as %q", c.sent, got)
		}

		var old refusalOf111
		transmit(t, sent, &old)
		if old.Kind != kindOfErrPIN {
			t.Errorf("%q reaches release 1.11.0 as the kind %d", c.sent, old.Kind)
		}
	}
}

func TestRefusedPINOfTheLastReleaseIsRecognised(t *testing.T) {
	var received response
	transmit(t, refusalOf111{Error: "any text", Kind: kindOfErrPIN}, &received)
	if err := received.err(); !errors.Is(err, hsm.ErrPIN) {
		t.Errorf("%v, want ErrPIN", err)
	}
}
