package audit

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
)

// policyLines is the text of a policy that ParsePolicy has accepted. Editing lines keeps all else that the auditor has written.
type policyLines []string

func splitPolicyLine(line string) []string {
	return strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
}

// findNodeGroup returns the group whose members' keys have this HashSigners, or nil.
func (l policyLines) findNodeGroup(hash string) *nodeGroup {
	for i, line := range l {
		f := splitPolicyLine(line)
		if len(f) == 0 || f[0] != "group" {
			continue
		}
		g := &nodeGroup{line: i, name: f[1], members: f[3:]}
		var keys []string
		for _, name := range g.members {
			keys = append(keys, l.findWitnessKey(name))
		}
		if HashSigners(keys) != hash {
			continue
		}
		g.needsAll = f[2] == "all"
		g.atLeast, _ = strconv.Atoi(l.findComment(commentQuorum))
		if written, _ := strconv.Atoi(f[2]); written > Majority(len(g.members)) {
			g.atLeast = max(g.atLeast, written)
		}
		return g
	}
	return nil
}

// findWitnessKey is empty for the name of a group.
func (l policyLines) findWitnessKey(name string) string {
	for _, line := range l {
		if f := splitPolicyLine(line); len(f) > 0 && f[0] == "witness" && f[1] == name {
			return f[2]
		}
	}
	return ""
}

// hasKeyOfCosigner reports whether a line has a node's key, for the log or as a witness.
func hasKeyOfCosigner(line, vkey string) bool {
	switch f := splitPolicyLine(line); {
	case len(f) == 0:
		return false
	case f[0] == "log":
		return bytes.Equal(decodeVerifierKey(f[1])[1:], decodeVerifierKey(vkey)[1:])
	default:
		return f[0] == "witness" && f[2] == vkey
	}
}

// insertAfterItsKind puts a line after the last one before end that has the same first word.
func (l policyLines) insertAfterItsKind(end int, words []string) policyLines {
	at := 0
	for i, line := range l[:end] {
		if f := splitPolicyLine(line); len(f) > 0 && f[0] == words[0] {
			at = i + 1
		}
	}
	return slices.Insert(l, at, strings.Join(words, " "))
}

func (l policyLines) findComment(prefix string) string {
	for _, line := range l {
		if value, found := strings.CutPrefix(strings.TrimSpace(line), prefix); found {
			return value
		}
	}
	return ""
}

func (l policyLines) setComment(prefix, value string) policyLines {
	return append(slices.DeleteFunc(l, func(line string) bool { return strings.HasPrefix(strings.TrimSpace(line), prefix) }), prefix+value)
}
