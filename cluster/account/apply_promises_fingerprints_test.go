//go:build !race

package account

import (
	"bytes"
	"fmt"
	"slices"

	"pgregory.net/rapid"
)

// changeFingerprintKey may rotate the wrapping key, or skip a version of it.
func (h *house) changeFingerprintKey(rt *rapid.T) {
	h.fingerprintKey += uint32(evenly([]int{0, 1, 1, 2}).Draw(rt, "fingerprint key"))
}

// missKeyChange has some commands come from a node that still uses an earlier key.
func (h *house) missKeyChange(rt *rapid.T, c *Command) {
	if h.fingerprintKey > 0 && evenly(times[:5]).Draw(rt, "misses the key") == 5 {
		c.FingerprintKey = rapid.Uint32Range(0, h.fingerprintKey-1).Draw(rt, "earlier key")
	}
}

// keyOfMACs is the key that the deed's MACs must be under.
func (x *deed) keyOfMACs() uint32 {
	if x.kind == "Verify" || x.kind == "Resync" || x.c.Enter != nil && x.c.Enter.SignIn != "" {
		return x.policy.FingerprintKey
	}
	return 0
}

// hasOutdatedMAC says that a node has made the MAC of a code under an earlier key.
func (x *deed) hasOutdatedMAC() bool {
	return x.c.FingerprintKey < x.keyOfMACs() && len(x.c.CodeMAC)+len(x.text()) > 0
}

func (x *deed) confusesFingerprintKeys() string {
	if x.hasOutdatedMAC() {
		if x.r.Outcome != Stale {
			return "a MAC under an outdated key was looked at"
		}
		return ""
	}
	current := *x.c
	if current.FingerprintKey = x.policy.FingerprintKey; current.TypedKey() != x.keyOfMACs() {
		return fmt.Sprintf("its MACs are under key %d, and must be under %d", current.TypedKey(), x.keyOfMACs())
	}
	if x.r.Outcome == Stale && Apply(x.policy, x.before, &current).Result.Outcome != Stale {
		return "it is stale because of a key that it doesn't use"
	}
	if x.after == nil {
		return ""
	}
	for _, w := range x.after.WrongTexts {
		want := x.keyOfMACs()
		if x.before != nil {
			if i := slices.IndexFunc(x.before.WrongTexts, func(was WrongText) bool { return bytes.Equal(was.MAC, w.MAC) }); i >= 0 {
				want = x.before.WrongTexts[i].Key
			}
		}
		if w.Key != want {
			return fmt.Sprintf("the text %q is remembered under key %d, and was made under %d", w.MAC, w.Key, want)
		}
		if w.Key != x.policy.FingerprintKey && !slices.Contains(x.after.OtherKeysOfWrongTexts(x.policy.FingerprintKey), w.Key) {
			return fmt.Sprintf("no node looks for a wrong text under key %d", w.Key)
		}
	}
	return ""
}
