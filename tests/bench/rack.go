package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"strongroom.internal/api/wire"
	firmwaresim "strongroom.internal/firmware-sim"
)

const benchTenant = "bench"

// newRack makes nodes that are off. The first one's state is grown by fillers. Close the rack unless it is nil.
func newRack(ctx context.Context, c firmwaresim.Config, fillers int) (*firmwaresim.Rack, error) {
	c.TrustDomain = benchDomain
	rack, err := firmwaresim.Create(ctx, c)
	if err != nil {
		return nil, err
	}
	if err = rack.AllowGuesses(); err == nil && fillers > 0 {
		fmt.Printf("\nGrowing a state by %d accounts\n", fillers)
		if err = rack.Init(ctx, rack.Chassis[0]); err == nil {
			err = fill(ctx, rack.Chassis[0], fillers)
		}
	}
	if err != nil {
		return nil, errors.Join(err, rack.Close())
	}
	return rack, nil
}

// startRack powers a rack up, and gives it a tenant.
func startRack(ctx context.Context, name string, rack *firmwaresim.Rack) (*product, error) {
	if err := rack.Up(ctx); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	operator, err := rack.Client(rack.Operator())
	if err != nil {
		return nil, err
	}
	defer operator.Close()
	if err := rack.Approved(ctx)(operator.PutPolicy(ctx, benchTenant, wire.Policy{AllowImport: true})); err != nil {
		return nil, fmt.Errorf("setting the policy: %w", err)
	}
	frontend, err := rack.IssueClient(ctx, firmwaresim.Frontend, benchTenant, "bench")
	if err != nil {
		return nil, err
	}
	p := &product{name: name, processes: cpuClocks{}, enrol: strongroomEnrol(), verify: strongroomVerify}
	for _, c := range rack.Chassis {
		p.nodes = append(p.nodes, c.APIAddr())
		p.processes[c.PID()] = process{kind: "nodes", server: c.APIAddr()}
		p.processes[c.ModulePID()] = process{kind: "modules", server: c.APIAddr()}
	}
	p.tls, err = frontend.TLS()
	return p, err
}

// strongroomEnrol creates an account with its token in one request. Earlier versions need two.
func strongroomEnrol() func(c *conn, account, uri string) error {
	var earlier atomic.Bool
	return func(c *conn, account, uri string) error {
		path, token := "/v1/accounts/"+account, `"authenticator":{"uri":"`+uri+`"}`
		if !earlier.Load() {
			_, err := c.do("POST", path+"/credentials", `{"create_account":true,`+token+`}`)
			if err == nil || !strings.Contains(err.Error(), "create_account") {
				return err
			}
			earlier.Store(true)
		}
		if _, err := c.do("PUT", path, ""); err != nil {
			return err
		}
		_, err := c.do("POST", path+"/credentials", `{`+token+`}`)
		return err
	}
}

func strongroomVerify(c *conn, account, code string) (bool, error) {
	answer, err := c.do("POST", "/v1/accounts/"+account+"/verifications", `{"code":"`+code+`"}`)
	return bytes.Contains(answer, []byte(`"outcome":"accepted"`)), err
}

// await asks until it gets no error, for five minutes at most.
func await(ctx context.Context, every time.Duration, ask func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	for {
		err := ask()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%w: %w", ctx.Err(), err)
		case <-time.After(every):
		}
	}
}
