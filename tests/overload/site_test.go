//go:build e2e

package overload

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha1"
	"encoding/base32"
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
	"strongroom.internal/hsm/hsmtest/swtpm"
	"strongroom.internal/tests/rig"
)

// site is three nodes with TPMs whose speed can change, and a tenant whose front-end has no webhook yet.
type site struct {
	*rig.Rack
	t       testing.TB
	chips   []*rig.SlowTPM
	tenant  *rig.Tenant
	borrows bool // its nodes would borrow /dev/tpm0
}

// newSite begins with TPMs that are as fast as swtpm.
func newSite(t testing.TB) *site {
	s := &site{t: t, borrows: rig.BorrowsDirectDevice(t, rig.Binary(t))}
	s.Rack, s.chips = rig.CreateOnSlowTPMs(t, swtpm.Speed{})
	s.Heal(t)
	rig.Check(t, s.AllowGuesses())

	s.tenant = s.Tenant(t)
	ctx := rig.Deadline(t, rig.Patience)
	rig.Check(t, s.Approved(ctx)(s.Operator.DeleteWebhook(ctx, s.tenant.Name, "frontend")))
	return s
}

// setSpeed makes the chips as slow as they are for a node that can't borrow /dev/tpm0.
func (s *site) setSpeed(speed swtpm.Speed) {
	for _, chip := range s.chips {
		chip.SetSpeed(speed)
	}
}

// setUsualTiming makes the chips as slow as they are with the package's defaults.
func (s *site) setUsualTiming(speed swtpm.Speed) {
	for _, chip := range s.chips {
		chip.SetTiming(swtpm.Timing{Speed: speed, IsManaged: true, Borrows: s.borrows})
	}
}

// issueKey admits another front-end.
func (s *site) issueKey(name string) firmwaresim.Credentials {
	key, err := s.IssueClient(rig.Deadline(s.t, rig.Patience), firmwaresim.Frontend, s.tenant.Name, name)
	rig.Check(s.t, err)
	return key
}

// newClient returns a client with the default time limits, which the rig's clients don't have.
func (s *site) newClient(key firmwaresim.Credentials, nodes []*firmwaresim.Chassis) *client.Client {
	c, err := s.Rack.Rack.Client(key, nodes...)
	rig.Check(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// writeConfig returns the configuration file of a client that knows some nodes.
func (s *site) writeConfig(key firmwaresim.Credentials, nodes []*firmwaresim.Chassis, more string) string {
	var addresses []string
	for _, c := range nodes {
		addresses = append(addresses, fmt.Sprintf("%q", c.APIAddr()))
	}

	dir := s.t.TempDir()
	rig.Write(s.t, dir+"/secret", rig.Secret+"\n")
	settings := fmt.Sprintf("nodes = [%s]\ncredentials = %q\n%s\n", strings.Join(addresses, ", "), key.Dir, more)
	return rig.Write(s.t, dir+"/client.toml", settings)
}

// connectorProgram is the program of the connectors, of PAM and of the import. It can be another release than the nodes'.
func (s *site) connectorProgram() string {
	return cmp.Or(os.Getenv("STRONGROOM_BENCH_CONNECTORS"), rig.Binary(s.t))
}

// user has an HOTP token, which costs a TPM the same as TOTP, and has a new code at any time.
type user struct {
	name    string
	seed    []byte
	counter uint64
	browser *browser // at the portal
}

func newUser(name string) *user { return &user{name: name, seed: []byte(rand.Text()[:20])} }

func (u *user) describeToken() wire.NewCredential {
	seed := base32.StdEncoding.EncodeToString(u.seed)
	uri := fmt.Sprintf("otpauth://hotp/test:%s?issuer=test&counter=0&secret=%s", u.name, seed)
	return wire.NewCredential{Authenticator: &wire.Authenticator{URI: wire.NewSecret(uri)}}
}

// readCode follows RFC 4226.
func (u *user) readCode() string {
	mac := hmac.New(sha1.New, u.seed)
	mac.Write(binary.BigEndian.AppendUint64(nil, u.counter))
	sum := mac.Sum(nil)
	offset := sum[len(sum)-1] & 0x0f
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}

// enrolUsers gives accounts with a token to so many users. With a directory, they are its people.
func (s *site) enrolUsers(prefix string, count int, directory *rig.Directory) (users []*user) {
	var names []string
	for i := range count {
		users = append(users, newUser(fmt.Sprintf("%s%05d", prefix, i)))
		names = append(names, users[i].name)
	}
	if directory != nil {
		directory.Add(names...)
	}

	var work errgroup.Group
	work.SetLimit(2 * len(s.Chassis))
	for i, u := range users {
		var account wire.NewAccount
		if directory != nil {
			account.Person = &wire.Person{ID: directory.ID(u.name), Login: u.name}
		}
		work.Go(func() error { return enrol(s.t.Context(), s.tenant.At(i), u, account) })
	}
	rig.Check(s.t, work.Wait())
	return users
}

func enrol(ctx context.Context, c *client.Client, u *user, account wire.NewAccount) error {
	if _, err := c.PutAccount(ctx, u.name, account); err != nil {
		return err
	}
	_, err := c.AddCredential(ctx, u.name, u.describeToken())
	return err
}
