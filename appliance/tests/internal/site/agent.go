package site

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

func (s *Site) StartAgent() {
	s.T.Helper()
	s.agent = rig.NewAgentSocket(s.T)
	s.StartConnector(connect.Agent, "verifier", fmt.Sprintf("socket = %q", s.agent))
	rig.Eventually(s.T, func(context.Context) error {
		conn, err := net.Dial("unix", string(s.agent))
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// VerifyThroughAgent returns a problem as the Go client does.
func (s *Site) VerifyThroughAgent(account string, v wire.Verification) (*wire.Answer, error) {
	s.T.Helper()
	request, err := wire.Marshal(v)
	rig.Check(s.T, err)
	reply, err := s.agent.Client().Post("http://agent/v1/accounts/"+url.PathEscape(account)+"/verifications", "application/json", bytes.NewReader(request))
	rig.Check(s.T, err)
	defer reply.Body.Close()
	body, err := io.ReadAll(reply.Body)
	rig.Check(s.T, err)
	if reply.StatusCode != http.StatusOK {
		var problem client.Problem
		rig.Check(s.T, wire.Unmarshal(body, &problem))
		return nil, &problem
	}
	var answer wire.Answer
	rig.Check(s.T, wire.Unmarshal(body, &answer))
	return &answer, nil
}
