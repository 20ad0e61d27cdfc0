package engine_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/cluster/node"
	"strongroom.internal/hsm"
	"strongroom.internal/hsm/otp"
)

// user is a person with a token that counts. Impatient front-ends send each code to several nodes at once, and again
// until a node answers.
type user struct {
	*schedule
	name   string
	random *rand.Rand
}

var frontEnd = node.Caller{Identity: "spiffe://strongroom.test/tenant/shop/frontend/web", Tenant: "shop"}

// enrol gives the person an account and a token.
func (u *user) enrol() {
	token := account.Credential{
		ID: u.name, Kind: account.Device, Params: otp.Params{Mode: otp.HOTP, Hash: otp.SHA1, Digits: 6}, PublicKey: []byte("key"),
		Seed: machine.Encode(hsm.SealedSeed{Hash: hsm.SHA1, Blob: []byte(u.name)}), SeedVersion: 1,
	}
	for _, kind := range []func(*account.Command){
		func(c *account.Command) { c.Create = &account.Create{} },
		func(c *account.Command) { c.Enrol = &account.Enrol{Credential: token, Door: account.SealedDoor} },
	} {
		eventually(u.t, "a token is enrolled", func() bool {
			n := u.hosts[0].running.Load()
			cmd, err := n.Command(frontEnd, "", u.name)
			if err != nil {
				return false
			}
			kind(cmd)
			_, _, err = n.Commit(u.t.Context(), cmd)
			return err == nil
		})
	}
}

func (u *user) codeAt(step otp.Step) otp.Code { return otp.Truncate(hotpMAC([]byte(u.name), step), 6) }

// signIn uses one code after the other.
func (u *user) signIn(ctx context.Context) {
	for step := otp.Step(0); ctx.Err() == nil; step++ {
		code := u.codeAt(step)
		accepted, unknown, answered := 0, 0, false
		for !answered && ctx.Err() == nil {
			outcomes := make([]account.Outcome, 1+u.random.IntN(nodes))
			errs := make([]error, len(outcomes))
			var asked sync.WaitGroup
			at := u.random.IntN(nodes)
			for i := range outcomes {
				asked.Go(func() {
					ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
					defer cancel()
					outcomes[i], errs[i] = u.verify(ctx, (at+i)%nodes, "", code)
				})
			}
			asked.Wait()
			for i, o := range outcomes {
				switch {
				case errors.Is(errs[i], node.ErrUnavailable):
				case errs[i] != nil:
					unknown++
				case o == account.Accepted:
					accepted++
					answered = true
				case o == account.Wrong || o == account.Spent:
					answered = true
				case o != account.Locked:
					u.t.Errorf("%s: a right code was answered %v", u.name, o)
				}
			}
			time.Sleep(time.Duration(u.random.Int64N(int64(3 * time.Second))))
		}
		u.tally.accepted.Add(int64(accepted))
		u.tally.unknown.Add(int64(unknown))
		switch {
		case accepted > 1:
			u.t.Errorf("%s: code %d opened %d times", u.name, step, accepted)
		case answered && accepted == 0 && unknown == 0:
			u.t.Errorf("%s: code %d was right, and opened nothing", u.name, step)
		}
		if answered {
			u.look(step)
		}
	}
}

// verify does what the API does with a code.
func (u *user) verify(ctx context.Context, at int, idempotencyKey string, code otp.Code) (account.Outcome, error) {
	n := u.hosts[at].running.Load()
	if n == nil {
		return 0, node.ErrUnavailable
	}
	result, _, err := n.Attempt(ctx, frontEnd, idempotencyKey, u.name, func(state *account.State, cmd *account.Command) error {
		cmd.Verify = &account.Verify{MACs: node.AttemptMACs(cmd)}
		if state != nil { // this node may be behind
			if cmd.Verify.Keys = state.Keys; node.Settled(state, cmd) {
				return nil
			}
		}
		m, matches, err := n.Match(ctx, cmd, hsm.Attempt{Codes: []otp.Code{code}}, state.Candidates("", cmd.Time))
		cmd.Verify.Evaluated, cmd.Verify.Matches = true, matches
		cmd.Verify.MACs += m.MACs
		return err
	})
	if err == nil && result.Outcome == account.Accepted {
		u.given.Lock()
		defer u.given.Unlock()
		u.answers[result.Entry] = result.Credential
	}
	return result.Outcome, err
}

// look reads the token at some node: once a code was answered, no node may forget it.
func (u *user) look(step otp.Step) {
	n := u.hosts[u.random.IntN(nodes)].running.Load()
	if n == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	state, err := n.Current(ctx, frontEnd.Tenant, u.name)
	if err == nil && state.Find(u.name).Watermark < step {
		u.t.Errorf("%s: code %d was answered, and node %s remembers none after %d", u.name, step, n.NodeID, state.Find(u.name).Watermark)
	}
}
