package node

import (
	"context"
	"crypto"
	"errors"
	"io"
	"net"
	"net/netip"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"strongroom.internal/cluster/account"
	"strongroom.internal/hsm"
)

func takeTurn(t *testing.T, q *ModuleQueue, w *Work) (leave func()) {
	t.Helper()
	leave, err := q.AwaitTurn(WithWork(t.Context(), w))
	if err != nil {
		t.Fatal(err)
	}
	return leave
}

// occupy takes both turns of a queue, until the result is called.
func occupy(t *testing.T, q *ModuleQueue) (release func()) {
	t.Helper()
	first, second := takeTurn(t, q, &Work{Class: SignInWork}), takeTurn(t, q, &Work{Class: SignInWork})
	return func() { first(); second() }
}

// The module is nil, so a method that bypasses the queue panics.
func TestEachMethodOfAModuleQueuesOrHasAReason(t *testing.T) {
	const (
		sendsNothing = "it sends no command to a TPM"
		isOwnWork    = "only the node's own tasks call it"
	)
	exempt := map[string]string{
		"Info": sendsNothing, "State": sendsNothing, "Close": sendsNothing, "Forget": sendsNothing, "SealUnder": sendsNothing,
		"Signer":             "its key queues each signature",
		"InstallClusterKeys": "a request calls it at most once after a rotation, and may have a turn already",
		"DestroyWrappingKey": isOwnWork, "CreateTransportKey": isOwnWork, "ImportFrom": isOwnWork,
		"CreateDayKey": isOwnWork, "DayKeys": isOwnWork, "DestroyDayKey": isOwnWork,
	}
	module := queuedModule{queue: &ModuleQueue{}}
	defer occupy(t, module.queue)()

	for method := range reflect.TypeFor[Module]().Methods() {
		if exempt[method.Name] != "" {
			continue
		}
		t.Run(method.Name, func(t *testing.T) {
			args := []reflect.Value{reflect.ValueOf(WithWork(t.Context(), &Work{Class: ChangeWork, Deadline: time.Now()}))}
			for i := 1; i < method.Type.NumIn(); i++ {
				args = append(args, reflect.Zero(method.Type.In(i)))
			}
			if method.Name == "Match" {
				args[1] = reflect.ValueOf(&hsm.Attempt{TypedKey: 1, Records: make([]hsm.RecordWindow, 1)})
			}

			results := reflect.ValueOf(module).MethodByName(method.Name).Call(args)
			if err, _ := results[len(results)-1].Interface().(error); !errors.Is(err, ErrOverloaded) {
				t.Errorf("got %v, want ErrOverloaded", err)
			}
		})
	}
}

func TestOnlyARequestsFirstTurnIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, begun := &ModuleQueue{}, &Work{Class: GuessWork, Deadline: time.Now().Add(time.Second)}
		takeTurn(t, q, begun)()
		time.AfterFunc(time.Minute, occupy(t, q))

		fresh := &Work{Class: GuessWork, Deadline: time.Now().Add(time.Second)}
		if _, err := q.AwaitTurn(WithWork(t.Context(), fresh)); !errors.Is(err, ErrOverloaded) {
			t.Errorf("a new request gets %v, want ErrOverloaded", err)
		}
		takeTurn(t, q, begun)()
	})
}

// slowPepper takes a second for each MAC, and returns early if its context ends, as the module's client does.
type slowPepper struct{ Module }

func (slowPepper) Pepper(ctx context.Context, _ [][]byte) ([][]byte, error) {
	select {
	case <-time.After(time.Second):
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func TestBegunCallEndsWithItsDeadlineButNotWithItsCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		module := queuedModule{slowPepper{}, &ModuleQueue{}}
		timeCall := func(ctx context.Context) time.Duration {
			began := time.Now()
			_, _ = module.Pepper(WithWork(ctx, &Work{Class: LinkWork}), nil)
			return time.Since(began)
		}

		leaving, hangUp := context.WithCancel(t.Context())
		time.AfterFunc(time.Millisecond, hangUp)
		if took := timeCall(leaving); took != time.Second {
			t.Errorf("a caller that hangs up keeps its turn for %v of the TPM's second", took)
		}
		if took := timeCall(leaving); took != 0 {
			t.Errorf("a caller that has left makes the TPM work for %v", took)
		}

		bounded, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if took := timeCall(bounded); took != time.Millisecond {
			t.Errorf("a deadline of 1 ms ends the call after %v", took)
		}
	})
}

func TestNodesOwnWorkDoesntQueue(t *testing.T) {
	q := &ModuleQueue{}
	defer occupy(t, q)()

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := q.AwaitTurn(ended); err != nil {
		t.Error(err)
	}
}

func TestSignInsGetTheLargestShare(t *testing.T) {
	for class, c := range workClasses {
		isEqual := WorkClass(class) == SignInWork || WorkClass(class) == MemberHandshakeWork
		if c.Name == "" || !isEqual && c.Cost < 3*workClasses[SignInWork].Cost {
			t.Errorf("class %d: %+v", class, c)
		}
	}
}

func TestCodeByPhoneWaitsAsASignIn(t *testing.T) {
	for kind, want := range map[account.NoticeKind]WorkClass{
		account.NoticeSend: SignInWork, account.NoticeBegun: SignInWork, account.NoticeTell: ChangeWork,
	} {
		if w := describeDelivery("acme", kind); w.Class != want || !w.Deadline.IsZero() || w.MaxBacklog != 0 {
			t.Errorf("notice %v waits as %v, until %v; want %v without a limit", kind, w.Class, w.Deadline, want)
		}
	}
}

// countingKey counts its signatures.
type countingKey struct {
	crypto.Signer
	signatures int
}

func (k *countingKey) Sign(io.Reader, []byte, crypto.SignerOpts) ([]byte, error) {
	k.signatures++
	return nil, nil
}

func TestHandshakeIsSignedOnlyForAClientThatWaits(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	client, errDial := net.Dial("tcp", listener.Addr().String())
	server, errAccept := listener.Accept()
	if err := errors.Join(errDial, errAccept); err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	key := &countingKey{}
	sign := func() error {
		_, err := (&ModuleQueue{}).QueueHandshake(server, key, &Work{Class: ClientHandshakeWork}).Sign(nil, nil, nil)
		return err
	}
	if err := sign(); err != nil || key.signatures != 1 {
		t.Fatalf("for a client that waits: %v, %d signatures", err, key.signatures)
	}

	_ = client.Close()
	_, _ = io.ReadAll(server) // returns when the end has arrived
	if err := sign(); err == nil || key.signatures != 1 {
		t.Errorf("for a client that has left: %v, %d signatures", err, key.signatures-1)
	}
}

func TestAddressesOfOneSiteShareALane(t *testing.T) {
	for address, want := range map[string]string{
		"192.0.2.7":         "192.0.2.7",
		"::ffff:192.0.2.7":  "192.0.2.7",
		"2001:db8:1:2:3::4": "2001:db8:1::/48 2001:db8:1:2::/64",
	} {
		if got := describeNetworks(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s is %q, want %q", address, got, want)
		}
	}
}

func TestRefusalsAreLoggedOnceAMinuteAndThenForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, lines, logged := &ModuleQueue{}, 0, uint64(0)
		for second := range 300 {
			if second < 150 {
				q.refusals.count(&Work{Class: SignInWork, Client: "vpn"}, time.Now())
			}
			for _, o := range q.refusals.takeUnlogged(time.Now()) {
				lines++
				logged += o.Refused
			}
			<-time.After(time.Second)
		}

		if lines != 4 || logged != 150 {
			t.Errorf("%d lines have %d refusals, want 4 with 150", lines, logged)
		}
		if recent := q.RecentOverload(); len(recent) > 0 {
			t.Errorf("the status still has %+v", recent)
		}
	})
}
