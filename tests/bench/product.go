package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/tls"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"golang.org/x/sync/errgroup"
)

// product is a running cluster, of Strongroom or of Vault, with accounts whose seeds the bench knows.
type product struct {
	name      string
	nodes     []string // addresses of the APIs that are asked
	tls       *tls.Config
	header    string // that each request has besides, with the end of its line
	processes cpuClocks
	metrics   metricsAddresses // of the nodes whose allocations are counted
	enrol     func(c *conn, account, uri string) error
	verify    func(c *conn, account, code string) (accepted bool, err error)

	accounts []benchAccount
	counter  int64 // the next one of all authenticators that count
}

type benchAccount struct {
	name string
	seed []byte
	node int // that is asked about it: its seed stays loaded there
}

// How the URIs of the two kinds of authenticators begin.
const (
	timed    = "otpauth://totp/bench:a?issuer=bench"
	counting = "otpauth://hotp/bench:a?issuer=bench&counter=0"
)

// create enrols n more accounts through the API, by importing seeds: the bench has to know them.
func (p *product) create(ctx context.Context, callers, n int, kind string) (*measurement, error) {
	first := len(p.accounts)
	for i := range n {
		// Fillers are f0000000 and so on: names between theirs, so that the state is read all over.
		name := fmt.Sprintf("f%07d-%d", rand.N(1_000_000), first+i)
		p.accounts = append(p.accounts, benchAccount{name: name, seed: random(20), node: i % len(p.nodes)})
	}
	return p.each(ctx, callers, p.accounts[first:], func(c *conn, a benchAccount) (string, error) {
		return "", p.enrol(c, a.name, kind+"&secret="+base32.StdEncoding.EncodeToString(a.seed))
	})
}

// rightCodes sends the code that each owner sees now. A rate of refusals would say nothing, so they are an error.
func (p *product) rightCodes(ctx context.Context, callers int, accounts []benchAccount) (*measurement, error) {
	m, err := p.send(ctx, callers, accounts, func() int64 { return time.Now().Unix() / 30 })
	if err == nil && m.outcomes[accepted] < len(accounts)*995/1000 { // a code can be the same in two steps
		err = fmt.Errorf("%s: right codes were not accepted: %v", p.name, m.outcomes)
	}
	return m, err
}

const accepted = "accepted"

// send sends the code of a step for each account.
func (p *product) send(ctx context.Context, callers int, accounts []benchAccount, step func() int64) (*measurement, error) {
	return p.each(ctx, callers, accounts, func(c *conn, a benchAccount) (string, error) {
		switch right, err := p.verify(c, a.name, code(a.seed, step())); {
		case errors.Is(err, errNoAnswer): // an election, on a machine that has other work
			return "no answer", nil
		case right:
			return accepted, nil
		default:
			return "refused", err
		}
	})
}

// each measures one request for each account, on connections that were opened before.
func (p *product) each(
	ctx context.Context, callers int, accounts []benchAccount, do func(*conn, benchAccount) (outcome string, err error),
) (*measurement, error) {
	conns := make([]*conn, callers*len(p.nodes))
	var dialling errgroup.Group
	dialling.SetLimit(8)
	for i := range conns {
		dialling.Go(func() (err error) {
			conns[i], err = dial(p.nodes[i%len(p.nodes)], p.tls, p.header)
			return err
		})
	}
	defer func() {
		for _, c := range conns {
			if c != nil {
				_ = c.Close()
			}
		}
	}()
	if err := dialling.Wait(); err != nil {
		return nil, err
	}

	ask := func(_ context.Context, caller, request int) (string, error) {
		a := accounts[request]
		return do(conns[caller*len(p.nodes)+a.node], a)
	}
	return p.metrics.countAllocations(ctx, func() (*measurement, error) {
		return run(ctx, callers, len(accounts), time.Hour, p.processes, ask)
	})
}

// code is RFC 6238's, computed here because the bench is the phone.
func code(seed []byte, step int64) string {
	mac := hmac.New(sha1.New, seed)
	_ = binary.Write(mac, binary.BigEndian, step)
	sum := mac.Sum(nil)
	offset := sum[19] & 15
	return fmt.Sprintf("%06d", binary.BigEndian.Uint32(sum[offset:])&0x7fffffff%1_000_000)
}
