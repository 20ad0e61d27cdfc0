package company

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"strongroom.internal/appliance/internal/base/textfile"
	"strongroom.internal/cluster/text"
)

// server is where a connector runs: thisMachine, or a destination of ssh.
type server string

// thisMachine is the server on which the operator runs the command.
const thisMachine = "local"

// InstallCommand is the hidden command below `strongroom connect` that calls Serve.
const InstallCommand = "setup-install"

// What ssh runs. Nothing that a user has typed is in these: the request goes through stdin, where no process list shows it.
const (
	installAsUser = "strongroom connect " + InstallCommand
	installAsRoot = `if [ "$(id -u)" = 0 ]; then ` + installAsUser + "; else sudo -n " + installAsUser + "; fi"
)

// maxMessage bounds a request, and all that a server prints, in bytes.
const maxMessage = 8 * textfile.Small

// Serve answers one request of a run on another machine.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	var r request
	decoder := json.NewDecoder(io.LimitReader(in, maxMessage))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return errors.New("stdin doesn't contain a request from `strongroom connect apply`; " +
			"both machines need the same version of Strongroom")
	}
	if r.Writer != byApply { // its sender wouldn't expect that a step starts the service
		return errors.New("this server takes requests only from `strongroom connect plan` and `apply`")
	}

	fmt.Fprintln(out) // a login script may have left a line open
	return json.NewEncoder(out).Encode(answerRequest(ctx, &r, systemd))
}

// stepTimeout bounds one step on a server, such as reading a large directory.
const stepTimeout = 10 * time.Minute

// send returns an error if the server hasn't answered. Its answer can have one too.
func (s server) send(ctx context.Context, r *request) (answer reply, err error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	if s == thisMachine {
		return answerRequest(ctx, r, systemd), nil
	}
	input, err := json.Marshal(r)
	if err != nil {
		return answer, err
	}
	defer clear(input)
	command := installAsRoot
	if r.Folder != "" {
		command = installAsUser
	}
	var output, complaints limitedBuffer
	// -a forwards no agent, which may have the operator's key.
	ssh := exec.CommandContext(ctx, "ssh", "-a", "-T", "-oConnectTimeout=20", "-oServerAliveInterval=15", "--", string(s), command)
	ssh.Stdin, ssh.Stdout, ssh.Stderr = bytes.NewReader(input), &output, &complaints
	ssh.WaitDelay = time.Second // a connection that ssh keeps for later may hold the pipes
	if err := ssh.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return answer, fmt.Errorf("ssh: %w. The server must be up. It needs this version of the package, and a user who is root, or may use sudo "+
			"without a password:\n%s", err, strings.TrimSpace(string(complaints.kept)))
	}
	printed := bytes.TrimSpace(output.kept)
	if json.Unmarshal(printed[bytes.LastIndexByte(printed, '\n')+1:], &answer) != nil {
		return answer, errors.New("the server's answer can't be read; both machines need the same version of Strongroom")
	}
	return answer, nil
}

// limitedBuffer refuses more than maxMessage bytes.
type limitedBuffer struct{ kept []byte }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	if len(b.kept)+len(p) > maxMessage {
		return 0, fmt.Errorf("the command that ran on the server over SSH printed more than %d bytes; "+
			"check what the login scripts of that user print", maxMessage)
	}
	b.kept = append(b.kept, p...)
	return len(p), nil
}

// commandAsUser is what an operator types to run a command on the server.
func (s server) commandAsUser(command string) string {
	if s == thisMachine {
		return command
	}
	return "ssh " + string(s) + " " + command
}

// commandAsRoot is commandAsUser for a command that needs root.
func (s server) commandAsRoot(command string) string {
	if s != thisMachine && !strings.HasPrefix(string(s), "root@") {
		command = "sudo " + command
	}
	return s.commandAsUser(command)
}

var plainPath = text.NewPattern(`^[A-Za-z0-9_./-]+$`)

// quotePath protects a path from the operator's shell, and from the server's.
func (s server) quotePath(path string) string {
	if plainPath.MatchString(path) {
		return path
	}
	quoteOnce := func(text string) string { return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'" }
	if s == thisMachine {
		return quoteOnce(path)
	}
	return quoteOnce(quoteOnce(path))
}

// host is the destination without its user.
func (s server) host() string { return string(s[strings.LastIndexByte(string(s), '@')+1:]) }

func (s server) String() string {
	if s == thisMachine {
		return "this machine"
	}
	return string(s)
}
