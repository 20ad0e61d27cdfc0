package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	firmwaresim "strongroom.internal/firmware-sim"
)

// socketName is the socket in the rack's directory, whose owner alone can reach it.
const socketName = "control.sock"

// verb is something that is done to one chassis.
type verb struct {
	name, short string
	do          action
}

type action func(context.Context, *firmwaresim.Rack, *firmwaresim.Chassis) error

var verbs = []verb{
	{"power-on", "Power a chassis on", withContext((*firmwaresim.Chassis).PowerOn)},
	{"power-off", "Shut a chassis down", onChassis((*firmwaresim.Chassis).PowerOff)},
	{"kill", "Cut the power of a chassis (SIGKILL)", onChassis((*firmwaresim.Chassis).Kill)},
	{"pause", "Freeze a chassis (SIGSTOP)", onChassis((*firmwaresim.Chassis).Pause)},
	{"resume", "Continue a paused chassis", onChassis((*firmwaresim.Chassis).Resume)},
	{"pull-token", "Pull the token out of a chassis", onChassis((*firmwaresim.Chassis).PullToken)},
	{"insert-token", "Put the token back", onChassis((*firmwaresim.Chassis).InsertToken)},
	{"update", "Install the rack's program in a signed image, and start it", withContext((*firmwaresim.Chassis).Update)},
	{"tamper", "Change the program of a chassis that is off", onChassis((*firmwaresim.Chassis).Tamper)},
	{"open", "Open the case of a chassis: its power goes, and its token forgets all keys", withContext((*firmwaresim.Chassis).OpenCase)},
	{"wipe", "Erase the disk of a chassis that is off", onChassis((*firmwaresim.Chassis).WipeDisk)},
	{"ask-to-join", "Have a new chassis ask to join; when the safe has given it the keys, it is powered on", askToJoin},
	{"replace", "Replace a chassis that is off by a new one, which joins as a new node", replaceChassis},
}

func onChassis(do func(*firmwaresim.Chassis) error) action {
	return func(_ context.Context, _ *firmwaresim.Rack, c *firmwaresim.Chassis) error { return do(c) }
}

func withContext(do func(*firmwaresim.Chassis, context.Context) error) action {
	return func(ctx context.Context, _ *firmwaresim.Rack, c *firmwaresim.Chassis) error { return do(c, ctx) }
}

// replaceChassis does what an operator does for a lost machine: remove its node, let a new one join, and start it.
func replaceChassis(ctx context.Context, r *firmwaresim.Rack, c *firmwaresim.Chassis) error {
	if err := r.Replace(ctx, c); err != nil {
		return err
	}
	if err := r.Join(ctx, c); err != nil {
		return err
	}
	return c.PowerOn(ctx)
}

// askToJoin returns when the request is written. The rest goes on after the command that asked.
func askToJoin(ctx context.Context, r *firmwaresim.Rack, c *firmwaresim.Chassis) error {
	ctx = context.WithoutCancel(ctx)
	joined, err := r.AskToJoin(ctx, c)
	if err != nil {
		return err
	}
	go func() {
		err := <-joined
		if err == nil {
			err = c.PowerOn(ctx)
		}
		if err != nil {
			fmt.Fprintf(os.Stderr, "firmware-sim: %v\n", err)
		}
	}()
	return nil
}

// operationTimeout bounds one operation.
const operationTimeout = 90 * time.Second

// controlServer is the server that the other commands ask.
type controlServer struct {
	rack   *firmwaresim.Rack
	server *http.Server
	done   chan struct{}
}

func startControlServer(r *firmwaresim.Rack) (*controlServer, error) {
	path := filepath.Join(r.Dir(), socketName)
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) { // of an up that was killed
		return nil, fmt.Errorf("listening for commands: %w", err)
	}
	listener, err := net.Listen("unix", path)
	if err != nil {
		return nil, fmt.Errorf("listening for commands: %w", err)
	}
	c := &controlServer{rack: r, done: make(chan struct{})}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /status", c.serveStatus)
	mux.HandleFunc("GET /leader", c.serveLeader)
	for _, v := range verbs {
		mux.HandleFunc("POST /chassis/{n}/"+v.name, c.verbHandler(v))
	}
	c.server = &http.Server{Handler: mux, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		defer close(c.done)
		_ = c.server.Serve(listener) // ends with close
	}()
	return c, nil
}

func (c *controlServer) close() {
	_ = c.server.Close()
	<-c.done
}

// rackStatus is the rack as `status` shows it.
type rackStatus struct {
	Chassis []firmwaresim.Status `json:"chassis"`
	Leader  string               `json:"leader,omitempty"`
}

func (c *controlServer) serveStatus(w http.ResponseWriter, request *http.Request) {
	s := rackStatus{Chassis: c.rack.Status(request.Context())}
	if leader, err := c.findLeader(request.Context(), 2*time.Second); err == nil {
		s.Leader = leader.ID()
	}
	writeJSON(w, s)
}

func (c *controlServer) serveLeader(w http.ResponseWriter, request *http.Request) {
	leader, err := c.findLeader(request.Context(), 15*time.Second)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, leader.ID())
}

func (c *controlServer) findLeader(ctx context.Context, timeout time.Duration) (*firmwaresim.Chassis, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.rack.Leader(ctx)
}

func (c *controlServer) verbHandler(v verb) http.HandlerFunc {
	return func(w http.ResponseWriter, request *http.Request) {
		chassis, err := c.rack.Find(request.PathValue("n"))
		if err != nil {
			writeError(w, err)
			return
		}
		ctx, cancel := context.WithTimeout(request.Context(), operationTimeout)
		defer cancel()
		if err := v.do(ctx, c.rack, chassis); err != nil {
			writeError(w, err)
			return
		}
		writeJSON(w, chassis.Status(ctx))
	}
}

func writeJSON(w http.ResponseWriter, data any) {
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(data)
}

func writeError(w http.ResponseWriter, err error) {
	w.WriteHeader(http.StatusConflict)
	_, _ = w.Write([]byte(err.Error()))
}
