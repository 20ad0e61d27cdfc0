package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"

	"golang.org/x/sys/unix"

	"strongroom.internal/hsm"
)

// Server answers a node, in the process that has the module.
type Server struct {
	Pool  *hsm.Pool
	Guard *Guard
	// Lanes, if set, is how many frequent calls are in the module at once; the others queue. That suits a module that is software:
	// with more threads in it than cores, each call is slower, and Go's scheduler wakes another thread for it.
	Lanes int
}

// newsEvery is how often the module's state is sent to the node.
const newsEvery = 500 * time.Millisecond

// linuxSlack is how late Linux lets a sleep end, in nanoseconds, unless a program allows more. Calls outside of the lanes get it back,
// because a vendor's library may sleep while it waits for its hardware.
const linuxSlack = 50_000

// Serve answers until the node hangs up, which is no error. Callers that leave don't end their calls: a call in the
// module can't be ended, and those that wait for it end when it is found dead.
func (s *Server) Serve(conn io.ReadWriter) error {
	out, ended, work := &sender{to: conn}, make(chan struct{}), make(chan *question)
	defer close(ended)
	l := &lanes{queue: make(chan *question, laneQueue), answer: func(q *question) { s.answer(out, q) }, out: out}
	defer close(l.queue)
	for range s.Lanes {
		go l.run()
	}
	go func() {
		tick := time.NewTicker(newsEvery)
		defer tick.Stop()
		for s.tell(out) == nil {
			select {
			case <-ended:
				return
			case <-tick.C:
				l.look()
			}
		}
	}()
	err := receive(conn, func(message []byte) error {
		q := &question{}
		if err := decode(message, q); err != nil {
			return fmt.Errorf("reading a request to the module: %w", err)
		}
		to := work
		if s.Lanes > 0 && frequent[q.Call] {
			to = l.queue
		}
		select {
		case to <- q:
			return nil
		default: // all are busy
		}
		go func() { // and stays, because to grow the stack of a new goroutine costs more than the rest
			for {
				_ = unix.Prctl(unix.PR_SET_TIMERSLACK, linuxSlack, 0, 0, 0)
				s.answer(out, q)
				_ = out.flush(runtime.Gosched)
				select {
				case q = <-work:
				case <-ended:
					return
				}
			}
		}()
		return nil
	})
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// Close closes the module.
func (s *Server) Close() error { return errors.Join(s.Pool.Close(), s.Guard.Close()) }

func (s *Server) tell(out *sender) error {
	return out.send(answer{News: &news{
		State: s.Pool.State(), Info: s.Pool.Info(), Time: s.Guard.now(), User: os.Getuid(),
	}})
}

// answer adds the answer to what is flushed next. A node that is gone needs none, so errors of writing are dropped.
func (s *Server) answer(out *sender, q *question) {
	a := answer{ID: q.ID}
	do, known := rows[q.Call]
	if !known {
		a.fail(fmt.Errorf("the module's process has no call %q", q.Call))
	} else if result, err := do(context.Background(), s, q.Ask); err != nil {
		a.fail(err)
	} else if a.Answer, err = encode(result); err != nil {
		a.fail(err)
	}
	_ = out.add(a)
	clear(q.Ask)
	clear(a.Answer)
}

// Refuse tells a node why the module can't be opened.
func Refuse(conn io.Writer, err error) error {
	var a answer
	a.fail(err)
	return (&sender{to: conn}).send(a)
}
