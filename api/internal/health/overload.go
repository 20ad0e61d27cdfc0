package health

import (
	"cmp"
	"fmt"
	"slices"

	"strongroom.internal/api/wire"
	"strongroom.internal/cluster/node"
)

// minOverloadRefusals is how many recent refusals make a trouble. A short burst is no news: clients ask another node.
const minOverloadRefusals = 20

// overloadAdvice has the name of each class of work for people, and what to do if there is too much of it.
var overloadAdvice = map[node.WorkClass]struct{ name, fix string }{
	node.SignInWork: {
		"sign-ins", "If this is your usual load, add nodes. Otherwise, find out why that client sends so many.",
	},
	node.ChangeWork: {
		"enrolments and other changes", "Spread enrolments over more time, or find out why that client sends so many.",
	},
	node.GuessWork: {
		"attempts after wrong codes", "Look for programs that repeat a saved code, or for an attacker, at that client.",
	},
	node.LinkWork: {
		"tokens of links", "Block that source at the portal's proxy.",
	},
	node.ClientHandshakeWork: {
		"new connections", "Make that address keep its connections open, or block it. For many PAM logins, add nodes.",
	},
	node.MemberHandshakeWork: {
		"connections at the nodes' port", "Look for restarts of that node, or for another program on its machine.",
	},
	node.PeerStrangerWork: {
		"connections at the nodes' port", "Let only nodes through the firewall to that port.",
	},
}

// checkModuleOverload names the origin of most refusals. It leaves out imports, which are meant to wait.
func checkModuleOverload(f *facts) []wire.Trouble {
	counted := slices.DeleteFunc(slices.Clone(f.overload), func(o node.Overload) bool { return o.Class == node.BulkWork })
	var total uint64
	byClient := map[node.Overload]uint64{}
	for _, o := range counted {
		total += o.Refused
		byClient[node.Overload{Class: o.Class, Client: o.Client}] += o.Refused
	}
	if total < minOverloadRefusals {
		return nil
	}

	// The busiest client may have spread its requests over many sources.
	refusedOfClient := func(o node.Overload) uint64 { return byClient[node.Overload{Class: o.Class, Client: o.Client}] }
	busiest := slices.MaxFunc(counted, func(a, b node.Overload) int { return cmp.Compare(refusedOfClient(a), refusedOfClient(b)) })
	if 2*busiest.Refused < refusedOfClient(busiest) {
		busiest.Source = ""
	}

	advice := overloadAdvice[busiest.Class]
	return f.warnOfNodeIf(true, wire.Trouble{
		Text: fmt.Sprintf("the TPM is overloaded: it has refused %d requests within two minutes, mostly %s from %s",
			total, advice.name, busiest.Origin()),
		Fix: advice.fix + ` See "A TPM is overloaded" in troubleshooting.md.`,
	})
}
