package client

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// nameServers answers each question for an IPv4 address with 127.0.0.1, as RFC 1035, Section 4.1, has it.
type nameServers struct {
	silentQueries atomic.Int64 // so many of the next queries get no answer
	hasLostName   atomic.Bool
}

func (s *nameServers) dial(context.Context, string, string) (net.Conn, error) {
	ours, theirs := net.Pipe() // a stream, so each message follows its length
	isSilent := s.silentQueries.Add(-1) >= 0
	go func() {
		defer ours.Close()
		var length uint16
		if binary.Read(ours, binary.BigEndian, &length) != nil {
			return
		}
		query := make([]byte, length)
		if _, err := io.ReadFull(ours, query); err == nil && !isSilent {
			answer := s.answer(query)
			_, _ = ours.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(answer))), answer...))
		}
		_, _ = io.Copy(io.Discard, ours)
	}()
	return theirs, nil
}

func (s *nameServers) answer(query []byte) []byte {
	const headerSize, typeA, nameError = 12, 1, 3
	questionEnd := headerSize + strings.IndexByte(string(query[headerSize:]), 0) + 5
	answer := append([]byte{query[0], query[1], 0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerSize:questionEnd]...)

	if s.hasLostName.Load() {
		answer[3] |= nameError
	} else if query[questionEnd-3] == typeA {
		answer[7] = 1
		answer = append(answer, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 60, 0, 4, 127, 0, 0, 1)
	}
	return answer
}

func TestDialerOutlastsNameServers(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	address := strings.Replace(listener.Addr().String(), "127.0.0.1", "n1.strongroom.test.", 1)

	silence := func(queries int64) func(*nameServers) {
		return func(s *nameServers) { s.silentQueries.Store(queries) }
	}
	loseName := func(s *nameServers) { s.hasLostName.Store(true) }
	for name, c := range map[string]struct {
		wasReached bool
		fault      func(*nameServers)
		wantsError bool
	}{
		// Each of the two resolvers asks for IPv4 and for IPv6.
		"the first server is silent":  {fault: silence(4)},
		"all are silent":              {wasReached: true, fault: silence(1000)},
		"the name is gone":            {wasReached: true, fault: loseName},
		"all are silent from the top": {fault: silence(1000), wantsError: true},
		"the name has never existed":  {fault: loseName, wantsError: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			servers := &nameServers{}
			memory := newHostMemory(&net.Resolver{PreferGo: true, Dial: servers.dial}, servers.dial)
			dial := func() error {
				ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second) // less than the system's resolver waits
				defer cancel()
				conn, err := memory.dial(ctx, "tcp", address)
				if err == nil {
					err = conn.Close()
				}
				return err
			}
			if c.wasReached && dial() != nil {
				t.Fatal("it fails without a fault")
			}

			c.fault(servers)
			err := dial()
			_, isDNS := errors.AsType[*net.DNSError](err)
			if (err != nil) != c.wantsError || c.wantsError && (!isDNS || !strings.Contains(err.Error(), "DNS")) {
				t.Errorf("got %v", err)
			}
			if memory.isLookingUp(address) {
				t.Error("a lookup is left")
			}
		})
	}
}
