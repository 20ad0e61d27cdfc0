package supervisor

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"strongroom.internal/appliance/internal/base/httpserver"
	"strongroom.internal/appliance/internal/node/datadir"
	"strongroom.internal/appliance/internal/node/nodereport"
	"strongroom.internal/cluster/text"
)

// lastNodeRestore runs `strongroom restore` on the only node that is left. Operators have no shell here, so it offers
// the text on the API's port, and takes their signatures there.
//
// That needs no TLS and no login. The text has no secret, operators compare its hash with the console's, and the
// command checks each signature.
type lastNodeRestore struct {
	*job
	progress atomic.Pointer[string] // for the console

	text string // that operators sign; it doesn't change once the port is open

	mu        sync.Mutex // lets one command run at a time, and guards the rest
	approvals []string   // a flag for each good signature
	isDone    bool
}

const (
	restorePort      = "7300"
	maxSignatureSize = 16 << 10
)

// tooFewApprovals matches the command's refusal if all signatures are good, and more are needed.
var tooFewApprovals = text.NewPattern(`(?m)^strongroom: (\d+) of (\d+) operators have approved it`)

// askRestore begins a restore at the console. Without the operators' signatures, it only stops the node.
func (c *console) askRestore() error {
	if !c.machine.shown.Load().isMember {
		return errors.New("this node has no cluster's data to restore from. To restore a backup, " +
			"see disaster-recovery.md")
	}
	if report := nodereport.Read(); report != nil && report.Failing["quorum"] == "" {
		return errors.New("this node has a quorum, so the cluster needs no restore. Replace the nodes that are lost")
	}

	checkpoint, err := c.ask("URL of the auditors' newest checkpoint (default: none)")
	if err != nil {
		return err
	}
	const consequence = "This stops the node. Once operators have signed, it becomes a cluster of one.\n" +
		"All other nodes must be off for good."
	return c.confirm(consequence, "yes", func() error { return c.machine.startRestore(checkpoint) })
}

func (s *supervisor) startRestore(checkpointURL string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.restore != nil && !s.restore.hasEnded() {
		return errors.New("a restore is under way. To cancel it, type restart")
	}

	log.Print("restoring the cluster from this node, as asked at the console")
	r := &lastNodeRestore{}
	r.progress.Store(new("reading the disk"))
	r.job = startJob(func(ctx context.Context) error { return r.run(ctx, checkpointURL) })
	s.restore = r
	return nil
}

// superviseRestore shows how a restore stands, and reports whether the node has to stay stopped.
func (s *supervisor) superviseRestore(view *screen, report *nodereport.Report) (isRunning bool) {
	switch r := s.restore; {
	case r == nil:
	case !r.hasEnded():
		view.state = "restoring: " + *r.progress.Load()
		return true
	case r.err == nil || report.IsReady():
		s.restore = nil
	default:
		view.addProblem(fmt.Errorf("the restore has stopped: %w. To try again, type restore", r.err))
	}
	return false
}

func runRestoreCommand(ctx context.Context, flags ...string) (string, error) {
	output, err := exec.CommandContext(ctx, "strongroom", append([]string{"restore"}, flags...)...).CombinedOutput()
	log.Printf("%s", output)
	return string(output), err
}

// run returns nil when the node can start in its new epoch.
func (r *lastNodeRestore) run(ctx context.Context, checkpointURL string) error {
	var flags []string
	if checkpointURL != "" {
		path := filepath.Join(configDir, "checkpoint")
		if err := fetchSmallFile(ctx, checkpointURL, path); err != nil {
			return fmt.Errorf("fetching the checkpoint: %w", err)
		}
		flags = append(flags, "--checkpoint="+path)
	}
	if err := run("systemctl", "stop", "strongroom", "strongroom-module"); err != nil {
		return err
	}

	output, err := runRestoreCommand(ctx, flags...)
	if err == nil { // it has finished a restore that was interrupted
		return nil
	}

	// The node's user owns that folder, so only a text that the command has printed too is offered.
	r.text = readOrEmpty(filepath.Join(nodeDir, datadir.EpochText))
	count := tooFewApprovals.FindStringSubmatch(output)
	if count == nil || r.text == "" || !strings.Contains(output, r.text) {
		return errors.New(findLastMessage(output))
	}

	socket, err := net.Listen("tcp", ":"+restorePort)
	if err != nil {
		return err
	}
	r.showCount(count)
	return r.collectSignatures(ctx, socket)
}

// collectSignatures serves the text, and takes signatures until the restore is done.
func (r *lastNodeRestore) collectSignatures(ctx context.Context, socket net.Listener) error {
	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()

	routes := http.NewServeMux()
	routes.HandleFunc("GET /"+datadir.EpochText, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, r.text) })
	routes.HandleFunc("PUT /{name}", func(w http.ResponseWriter, request *http.Request) {
		signature, _ := io.ReadAll(request.Body) // the server has read it already

		// An operator who hangs up mustn't interrupt the restore, so this isn't the request's context.
		answer, isDone, err := r.addSignature(ctx, string(signature))
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		fmt.Fprint(w, answer)
		if isDone {
			stopServing()
		}
	})

	server := httpserver.Server{Handler: routes, Limits: httpserver.MonitoringLimits()}
	server.Limits.BodyBytes, server.Limits.AnswerTime = maxSignatureSize, programTimeout
	return errors.Join(server.Serve(serving, socket), ctx.Err())
}

// addSignature runs the command with one more signature, which it keeps only if that is from one more operator.
func (r *lastNodeRestore) addSignature(ctx context.Context, signature string) (answer string, isDone bool, _ error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isDone {
		return "The restore is done already.\n", true, nil
	}

	path := filepath.Join(configDir, fmt.Sprintf("approval-%d.sig", len(r.approvals)+1))
	if _, err := writeIfChanged(path, signature); err != nil {
		return "", false, err
	}
	approvals := append(slices.Clone(r.approvals), "--approval="+path)

	output, err := runRestoreCommand(ctx, approvals...)
	if r.isDone = err == nil; r.isDone {
		return output + "On the image, the node starts by itself.\n", true, nil
	}
	count := tooFewApprovals.FindStringSubmatch(output)
	if count == nil {
		return "", false, errors.New(findLastMessage(output))
	}

	if count[1] == strconv.Itoa(len(approvals)) {
		r.approvals = approvals
	}
	r.showCount(count)
	return fmt.Sprintf("%s of %s operators have signed.\n", count[1], count[2]), false, nil
}

// showCount takes a match of tooFewApprovals.
func (r *lastNodeRestore) showCount(count []string) {
	const format = "%s of %s operators have signed %s, which has the SHA-256 %x. " +
		"See disaster-recovery.md. To cancel, type restart"
	r.progress.Store(new(fmt.Sprintf(format, count[1], count[2], datadir.EpochText, sha256.Sum256([]byte(r.text)))))
}

// findLastMessage returns the error with which a command's output ends.
func findLastMessage(output string) string {
	messages := strings.Split("\n"+output, "\nstrongroom: ")
	return strings.TrimSpace(messages[len(messages)-1])
}
