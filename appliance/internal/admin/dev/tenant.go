package dev

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"time"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/node/datadir"
)

// keyLifetime outlasts maxAdvance, so that no key needs a renewal.
const keyLifetime = 365 * 24 * time.Hour

// admitClients admits two front-ends: the agent, and "web" for libraries that need no agent.
func (s *server) admitClients(ctx context.Context) error {
	err := os.WriteFile(s.path("admin/"+datadir.AuthorityFile), s.node.Identity.Authority, 0o644)
	if err != nil {
		return err
	}
	if s.operator, err = s.connect(client.Folder(s.path("admin")).Session(s.operatorKey)); err != nil {
		return err
	}

	if err := errors.Join(s.admitFrontEnd(ctx, "agent"), s.admitFrontEnd(ctx, "web")); err != nil {
		return fmt.Errorf("admitting the front-ends: %w", err)
	}
	s.frontEnd, err = s.connect(client.Folder(s.path("agent")).TLS())
	return err
}

// connect makes a client of the node from the result of reading a key.
func (s *server) connect(key *tls.Config, err error) (*client.Client, error) {
	if err != nil {
		return nil, err
	}
	c, err := client.New(client.Config{Nodes: []string{s.nodeAddress()}, TLS: key})
	if err == nil {
		s.addCleanup(func() error { c.Close(); return nil })
	}
	return c, err
}

func (s *server) admitFrontEnd(ctx context.Context, name string) error {
	folder := client.Folder(s.path(name))
	key, err := folder.NewKey()
	if err != nil {
		return err
	}

	proposal, err := s.operator.AdmitClient(ctx, wire.ClientRequest{
		PublicKey: key, Role: "frontend", Tenant: tenant, Name: name, KeyLifetimeSeconds: int64(keyLifetime.Seconds()),
	})
	if err != nil {
		return err
	}
	if err := s.approveProposal(ctx, proposal); err != nil {
		return err
	}
	return folder.Finish("spiffe://"+trustDomain+"/tenant/"+tenant+"/frontend/"+name, s.node.Identity.Authority)
}

func (s *server) approveProposal(ctx context.Context, proposal *wire.Proposal) error {
	decided, err := s.operator.Approve(ctx, proposal, s.operatorKey)
	if err == nil && decided.State != "done" {
		err = fmt.Errorf("the proposal was not carried out; it is %s: %s", decided.State, decided.Outcome)
	}
	return err
}

// createTenant imports the accounts under a policy that allows it, and then sets the policy that was asked for.
func (s *server) createTenant(ctx context.Context) error {
	importing := s.Policy
	importing.AllowImport = true
	if err := s.setPolicy(ctx, importing); err != nil {
		return err
	}

	for _, account := range s.Accounts {
		_, err := s.frontEnd.AddCredential(ctx, account.Name, wire.NewCredential{
			Name: account.Name, Authenticator: &wire.Authenticator{URI: wire.NewSecret(account.URI)}, CreateAccount: true,
		})
		if err != nil {
			return fmt.Errorf("--account %s: %w", account.Name, err)
		}
	}
	return s.setPolicy(ctx, s.Policy)
}

func (s *server) setPolicy(ctx context.Context, policy wire.Policy) error {
	proposal, err := s.operator.PutPolicy(ctx, tenant, policy)
	if wire.ProblemName(err) == "no-change" {
		return nil
	}
	if err == nil {
		err = s.approveProposal(ctx, proposal)
	}
	if err != nil {
		return fmt.Errorf("setting the policy: %w", err)
	}
	return nil
}
