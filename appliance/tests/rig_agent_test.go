package tests

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"

	"strongroom.internal/api/client"
	"strongroom.internal/api/wire"
	"strongroom.internal/appliance/internal/connect"
	"strongroom.internal/tests/rig"
)

func (s *site) startAgent() {
	s.t.Helper()
	s.agent = rig.NewAgentSocket(s.t)
	s.startConnector(connect.Agent, "verifier", fmt.Sprintf("socket = %q", s.agent))
	rig.Eventually(s.t, func(context.Context) error {
		conn, err := net.Dial("unix", string(s.agent))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// verifyThroughAgent returns a problem as the Go client does.
func (s *site) verifyThroughAgent(account string, v wire.Verification) (*wire.Answer, error) {
	s.t.Helper()
	request, err := wire.Marshal(v)
	rig.Check(s.t, err)
	reply, err := s.agent.Client().Post("http://agent/v1/accounts/"+url.PathEscape(account)+"/verifications", "application/json", bytes.NewReader(request))
	rig.Check(s.t, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	rig.Check(s.t, err)
	if reply.StatusCode != http.StatusOK {
		var problem client.Problem
		rig.Check(s.t, wire.Unmarshal(body, &problem))
		return nil, &problem
	}
	var answer wire.Answer
	rig.Check(s.t, wire.Unmarshal(body, &answer))
	return &answer, nil
}
