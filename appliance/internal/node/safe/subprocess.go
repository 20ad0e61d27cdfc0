package safe

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"strongroom.internal/appliance/internal/base/exit"
	"strongroom.internal/cluster/machine"
	"strongroom.internal/hsm"
)

// AskCommand is what this program calls itself with; see askSubprocess.
const AskCommand = "ask-safe"

// request is work for a safe that this process can't open, because it has another module open.
type request struct {
	ClusterID string
	Sign      *machine.Roster // asks for a machine.SafeStatement
	Epoch     uint32

	Rehearse RehearsalRequest // otherwise, it asks for a Rehearsal
}

type response struct {
	Answer  []byte
	Problem string
}

const maxRequest = 1 << 20 // bytes

func (s *Safe) askSubprocess(ctx context.Context, q request, answer any) error {
	c, err := s.newSubprocess(ctx, AskCommand)
	if err != nil {
		return err
	}
	c.Stdin, c.Stderr = bytes.NewReader(machine.Encode(q)), s.Err

	var r response
	out, err := c.Output()
	if err == nil {
		err = machine.Decode(out, &r)
	}
	switch {
	case err != nil:
		return fmt.Errorf("asking the safe %s: %w", s.Path, exit.FromChild(err))
	case r.Problem != "":
		return errors.New(r.Problem)
	}
	return machine.Decode(r.Answer, answer)
}

// AnswerRequest is the process that askSubprocess starts. The safe must be open.
func (s *Safe) AnswerRequest(ctx context.Context) error {
	var q request
	raw, err := io.ReadAll(io.LimitReader(s.In, maxRequest))
	if err == nil {
		err = machine.Decode(raw, &q)
	}
	if err != nil {
		return fmt.Errorf("reading the request: %w", err)
	}

	answer, err := s.carryOut(ctx, q)
	if errors.Is(err, hsm.ErrPIN) {
		return err // the exit code reports it; a Problem is only a text
	}

	r := response{Answer: machine.Encode(answer)}
	if err != nil {
		r.Problem = strings.ToValidUTF8(err.Error(), "?")
	}
	_, err = s.Out.Write(machine.Encode(r))
	return err
}

func (s *Safe) carryOut(ctx context.Context, q request) (any, error) {
	switch {
	case q.Sign != nil:
		return s.signStatement(ctx, q)
	case len(q.Rehearse.Backups) == 0:
		return nil, errors.New("the request is empty")
	}
	return s.rehearse(ctx, q.Rehearse)
}
