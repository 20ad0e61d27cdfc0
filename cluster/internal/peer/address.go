package peer

import (
	"fmt"
	"strings"

	"github.com/hashicorp/raft"
)

// Address returns the name that Raft has for a server: who must answer, and where.
func Address(id, hostPort string) raft.ServerAddress { return raft.ServerAddress(id + "@" + hostPort) }

// SplitAddress is the reverse of Address.
func SplitAddress(a raft.ServerAddress) (id, hostPort string, err error) {
	id, hostPort, ok := strings.Cut(string(a), "@")
	if !ok || !IsNodeID(id) {
		return "", "", fmt.Errorf("%q is not an address of a node", a)
	}
	return id, hostPort, nil
}

// IsNodeID reports whether an id is a DNS label in lower case. It uses no regular expression, because
// a node checks its peers' addresses many times a second.
func IsNodeID(id string) bool {
	return id != "" && len(id) <= 63 && id[0] != '-' && id[len(id)-1] != '-' &&
		strings.Trim(id, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}
