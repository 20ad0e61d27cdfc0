package account

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"
)

// The model remembers under which version each token was given out. The account is written only now and then, so it misses rotations.
func TestTokensKeepTheirPepperUnlessAThiefCouldOpenADoorWithThem(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		stored := &State{Time: 1, Salt: make([]byte, SaltSize)}
		var rotation Rotation
		var veto, grant, wayBack uint32
		made := 0
		write := func(change func(s *State, nonce []byte)) func(*rapid.T) {
			return func(*rapid.T) {
				made++
				stored = stored.EnterRotation(rotation)
				change(stored, fmt.Append(nil, made))
			}
		}
		rotate := func(*rapid.T) { rotation.Previous, rotation.Version = rotation.Version, rotation.Version+2 }
		t.Repeat(map[string]func(*rapid.T){
			"rotate": rotate,
			"theft": func(t *rapid.T) {
				rotate(t)
				rotation.AfterTheft = rotation.Version
			},
			"removal": write(func(s *State, _ []byte) { s.Removable, veto = Time(made), rotation.Version }),
			"grant":   write(func(s *State, nonce []byte) { s.Access.Grants, grant = []Grant{{Random: nonce}}, rotation.Version }),
			"protect": write(func(s *State, nonce []byte) { s.Enrolment.Link, wayBack = nonce, rotation.Version }),
			"code": write(func(s *State, _ []byte) {
				s.Channels.Made++
				later := s.EnterRotation(Rotation{Version: rotation.Version + 1})
				if s.KeyVersions.OfCode(s.Channels.Made) != rotation.Version || later.KeyVersions.OfCode(s.Channels.Made) != rotation.Version {
					t.Fatalf("a new code isn't under version %d for good: %+v", rotation.Version, later.KeyVersions)
				}
			}),
			"": func(t *rapid.T) {
				s := stored.EnterRotation(rotation)
				if s.Removable != 0 && s.KeyVersions.OfToken(s.removalVetoLink()) != veto {
					t.Fatal("the link that stops a removal no longer works")
				}
				checkOpener := func(nonce []byte, given uint32) {
					if got := s.KeyVersions.OfToken(nonce); got < rotation.AfterTheft || given >= rotation.AfterTheft && got != given {
						t.Fatalf("a token of version %d is checked with %d, after %+v", given, got, rotation)
					}
				}
				if s.Enrolment.Link != nil {
					checkOpener(s.Enrolment.Link, wayBack)
				}
				for _, g := range s.Access.Grants {
					checkOpener(g.Random, grant)
				}
			},
		})
	})
}
