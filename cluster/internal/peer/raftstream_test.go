package peer

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
)

// Raft would keep a message in memory, however long it is.
func TestMessagesOfRaftHaveABound(t *testing.T) {
	var snapshot bytes.Buffer
	snapshot.WriteByte(raftSnapshot)
	const size = 3 * maxRaftMessage
	if err := codec.NewEncoder(&snapshot, &codec.MsgpackHandle{}).Encode(&raft.InstallSnapshotRequest{Size: size}); err != nil {
		t.Fatal(err)
	}
	endless := "\x81\xa7Entries\x91\x81\xa4Data\xc6\x7f\xff\xff\xff" // 2 GB follow
	for name, x := range map[string]struct {
		head        string
		least, most int64
	}{
		"entries":                   {"\x00" + endless, 0, maxRaftMessage},
		"the members of a snapshot": {string(rune(raftSnapshot)) + endless, 0, maxSnapshotHead},
		"a snapshot":                {snapshot.String(), size, size + maxSnapshotHead},
	} {
		here, there := net.Pipe()
		go func() {
			_, err := there.Write([]byte(x.head))
			for zeros := make([]byte, 1<<20); err == nil; {
				_, err = there.Write(zeros)
			}
		}()
		n, err := io.Copy(io.Discard, &boundedConn{Conn: here})
		here.Close()
		if err == nil || n < x.least || n > x.most {
			t.Errorf("%s: %d bytes were read, %v", name, n, err)
		}
	}
}
