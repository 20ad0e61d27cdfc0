package health

import (
	"fmt"
	"strings"
	"testing"

	"strongroom.internal/cluster/node"
)

func TestOverloadNamesItsOrigin(t *testing.T) {
	var manySources []node.Overload
	for i := range 50 {
		manySources = append(manySources, node.Overload{Class: node.LinkWork, Client: "portal", Source: fmt.Sprint(i), Refused: 2})
	}
	gateway := node.Overload{Class: node.SignInWork, Client: "radius", Source: "10.0.0.0/8 10.0.0.7", Refused: 30}

	for name, c := range map[string]struct {
		overload []node.Overload
		want     string // the end of the text; empty: no trouble
	}{
		"nothing":       {nil, ""},
		"a short burst": {[]node.Overload{{Class: node.SignInWork, Client: "web", Refused: minOverloadRefusals - 1}}, ""},
		"an import":     {[]node.Overload{{Class: node.BulkWork, Client: "import", Refused: 1000}}, ""},
		"a gateway":     {[]node.Overload{gateway}, `sign-ins from radius (source "10.0.0.7")`},
		"a stranger":    {[]node.Overload{{Class: node.ClientHandshakeWork, Source: "192.0.2.1", Refused: 99}}, "new connections from 192.0.2.1"},

		"a client with many sources": {append([]node.Overload{gateway}, manySources...), "tokens of links from portal"},
	} {
		found := checkModuleOverload(&facts{node: "n1", overload: c.overload})
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) != 1 || !strings.HasSuffix(found[0].Text, c.want)) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestEachClassOfWorkHasAdvice(t *testing.T) {
	for class := node.SignInWork; class <= node.PeerStrangerWork; class++ {
		if _, hasAdvice := overloadAdvice[class]; !hasAdvice && class != node.BulkWork {
			t.Errorf("%v has none", class)
		}
	}
}
