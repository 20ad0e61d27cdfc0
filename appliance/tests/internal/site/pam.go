package site

import (
	"bufio"
	"io"
	"strings"

	"strongroom.internal/api/client"
	"strongroom.internal/appliance/internal/base/term"
	"strongroom.internal/appliance/internal/connect/pam"
)

// PAMRun is one run of the program behind the PAM module, which waits for what the person types.
type PAMRun struct {
	Question string // its first line
	input    io.WriteCloser
	output   *bufio.Reader
}

// RunPAM does as the module does for sudo. textFor is empty, or the id from the line "again".
func (s *Site) RunPAM(name, textFor string) PAMRun {
	s.T.Helper()
	stdin, input := io.Pipe()
	output, stdout := io.Pipe()
	cluster := s.Node.NewClient("tenant/" + Tenant + "/verifier/pam")
	login := &pam.Login{
		Terminal: &term.Terminal{In: stdin, Out: stdout, Err: io.Discard},
		Prompt:   client.Prompt{Account: name, Service: "sudo"},
		Accepts:  []string{"challenge"},
		Explain:  true,
		TextFor:  textFor,
		Connect:  func() (*client.Client, error) { return cluster, nil },
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = stdout.CloseWithError(login.Run(s.T.Context()))
	}()
	s.T.Cleanup(func() {
		_, _ = input.Close(), output.Close()
		<-done
	})
	run := PAMRun{input: input, output: bufio.NewReader(output)}
	run.Question = run.readLine()
	return run
}

// Answer returns the program's verdict.
func (r PAMRun) Answer(typed string) string {
	_, _ = io.WriteString(r.input, typed)
	_ = r.input.Close()
	return r.readLine()
}

func (r PAMRun) readLine() string {
	line, _ := r.output.ReadString('\n')
	return strings.TrimSpace(line)
}
